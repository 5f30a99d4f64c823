//! Reads of the current ledger state: balances and the key-value store.

use serde::{Deserialize, Serialize};

/// Maximum number of keys in a response.
pub const KEYS_ROWS_MAX: usize = 1_000;

/// The leader's answer to a request for the read index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadIndexReply {
    /// A height that includes every write acknowledged before the request arrived.
    pub height: u64,
    /// The net effect of the writes in flight at the leader on the requested account.
    pub pending: i128,
}

/// An account's balance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceReply {
    /// The account's name.
    pub account: String,
    /// The canonically encoded account state: balance, asset and overdraft.
    #[serde(with = "serde_bytes")]
    pub state: Vec<u8>,
    /// The amount on hold, in minor units.
    pub held: i128,
    /// Net effect of the writes in flight at the responding node.
    pub pending: i128,
    /// The height at which the balance was read.
    pub height: u64,
    /// Whether this was a local rather than a linearizable read.
    pub local: bool,
}

/// An account at one height.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountReply {
    /// Its balance, with the height.
    pub balance: BalanceReply,
    /// Whether money may not leave it.
    pub is_frozen: bool,
    /// The metadata that it was opened with and its annotations, merged and sorted by key.
    pub metadata: Vec<(String, String)>,
}

/// All accounts, `world` included; the sum for each asset is 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountsReply {
    /// The height at which the balances were read.
    pub height: u64,
    /// Names and canonically encoded states, sorted by name.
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
    /// The height at which the state was read.
    pub height: u64,
}

/// Keys of the key-value store, at most [`KEYS_ROWS_MAX`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysReply {
    /// The height at which the state was read.
    pub height: u64,
    /// Each key with the size of its value in bytes.
    pub keys: Vec<(Vec<u8>, u64)>,
    /// Cursor for the next page, if there is one.
    pub next: Option<Vec<u8>>,
}
