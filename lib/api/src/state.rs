//! Reads of the current ledger state: balances and the key-value store.

use serde::{Deserialize, Serialize};

/// Most keys of an answer.
pub const KEYS_ROWS_MAX: usize = 1_000;

/// An account's balance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceReply {
    /// Its name.
    pub account: String,
    /// The ledger's canonical bytes of its state: balance, asset and overdraft.
    #[serde(with = "serde_bytes")]
    pub state: Vec<u8>,
    /// What it holds of its balance for pending transfers, in the smallest unit.
    pub held: i128,
    /// Net effect of the writes that are in flight at the node that answers.
    pub pending: i128,
    /// Height of the last block in the balance.
    pub height: u64,
    /// Answered from this node's state at once.
    pub local: bool,
}

/// All accounts, `world` included; the sum for each asset is 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountsReply {
    /// Height of the last block in the balances.
    pub height: u64,
    /// Names, and the ledger's canonical bytes of their states, in order of names.
    pub accounts: Vec<(String, Vec<u8>)>,
}

/// The value under a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueReply {
    /// The key.
    #[serde(with = "serde_bytes")]
    pub key: Vec<u8>,
    /// The value.
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
    /// Height of the last block in the state that was read.
    pub height: u64,
}

/// Keys of the key-value store, at most [`KEYS_ROWS_MAX`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysReply {
    /// Height of the last block in the state that was read.
    pub height: u64,
    /// Each with the number of bytes of its value.
    pub keys: Vec<(Vec<u8>, u64)>,
    /// There are more behind this one.
    pub next: Option<Vec<u8>>,
}
