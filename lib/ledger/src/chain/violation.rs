//! The reasons why a block is invalid.

use crate::bytes::DecodeError;
use crate::hash::Hash;
use crate::private::Private;

/// A defect in a block or in stored state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// Its bytes are not canonical.
    #[error("{}{}", if .0.is_newer() { "" } else { "malformed block: " }, .0)]
    Decode(#[from] DecodeError),
    /// It uses a verb that the chain's feature level does not allow yet.
    #[error("this {verb} request is not allowed at feature level {level}")]
    Level {
        /// The verb's name.
        verb: &'static str,
        /// The chain's level before the block.
        level: u32,
    },
    /// It is blinded below feature level 3, or not blinded from there on.
    #[error("header version {found} is not allowed at feature level {level}")]
    Version {
        /// The header's version.
        found: u32,
        /// The chain's level before the block.
        level: u32,
    },
    /// The seed and cursor are not those that the header commits to.
    #[error("the block's seed and backfill cursor do not match its header")]
    Blinding,
    /// Executing the block takes the backfill to another key.
    #[error("the backfill cursor is not the one that execution gives")]
    Cursor,
    /// It belongs to another cluster.
    #[error("the block belongs to cluster {found}, not {expected}")]
    Cluster {
        /// This cluster's id.
        expected: Hash,
        /// The block's cluster id.
        found: Hash,
    },
    /// The difficulty is not that of the genesis file.
    #[error("difficulty is {found}, expected {expected}")]
    Difficulty {
        /// The difficulty in the genesis file.
        expected: u8,
        /// The block's difficulty.
        found: u8,
    },
    /// The hash has too few leading zero bits.
    #[error("the hash {hash} does not meet difficulty {difficulty}")]
    ProofOfWork {
        /// The block's hash.
        hash: Hash,
        /// The required difficulty.
        difficulty: u8,
    },
    /// The number of entries is not that of the header, or is out of bounds.
    #[error("the block has {found} requests, but its header declares {expected}")]
    Count {
        /// The count in the header.
        expected: u32,
        /// The actual count.
        found: usize,
    },
    /// The entries do not match the header's transaction root.
    #[error("transaction root is {found}, expected {expected}")]
    TransactionRoot {
        /// The root of the entries.
        expected: Hash,
        /// The root in the header.
        found: Hash,
    },
    /// It is not the next block.
    #[error("height is {found}, expected {expected}")]
    Height {
        /// The next height.
        expected: u64,
        /// The block's height.
        found: u64,
    },
    /// It extends another chain.
    #[error("the block extends {found}, but the chain head is {expected}")]
    Previous {
        /// The hash of the tip.
        expected: Hash,
        /// The block's previous hash.
        found: Hash,
    },
    /// The term is not that of the record that carries it.
    #[error("the block has term {found}, but its log record has term {expected}")]
    Term {
        /// The record's term.
        expected: u64,
        /// The block's term.
        found: u64,
    },
    /// Its term is lower than the previous block's.
    #[error("term {found} is lower than the previous block's term {previous}")]
    TermFell {
        /// The previous block's term.
        previous: u64,
        /// The block's term.
        found: u64,
    },
    /// It is older than the previous block.
    #[error("time {found} ms is earlier than the previous block's ({previous} ms)")]
    Time {
        /// The previous block's time.
        previous: u64,
        /// The block's time.
        found: u64,
    },
    /// A request id occurs twice.
    #[error("request id {} is already in the chain", Private(.0))]
    IdTwice(String),
    /// A transaction's recorded effects or failure differ from those of the execution.
    #[error("request {index} ({}): the recorded result of the transaction differs from that of its execution", Private(.id))]
    Effects {
        /// Position in the block.
        index: usize,
        /// The request's id.
        id: String,
    },
    /// An attestation's recorded totals or height differ from those of the execution.
    #[error("request {index} ({}): the attested totals are not those of the state before the block", Private(.id))]
    Totals {
        /// Position in the block.
        index: usize,
        /// The request's id.
        id: String,
    },
    /// A block may have only one attestation.
    #[error("the block has more than one attestation")]
    Attestations,
    /// A recorded outcome differs from that of the execution.
    #[error("request {index} ({}): recorded outcome is {found}, but execution gives {expected}", Private(.id))]
    Outcome {
        /// Position in the block.
        index: usize,
        /// The request's id.
        id: String,
        /// The outcome of execution.
        expected: &'static str,
        /// The recorded outcome.
        found: &'static str,
    },
    /// Executing the block gives another state.
    #[error("state root is {found}, but execution gives {expected}")]
    StateRoot {
        /// The root that execution gives.
        expected: Hash,
        /// The root in the header.
        found: Hash,
    },
    /// The block's movement root is wrong or missing, or it should have none.
    #[error("the movement root is not the one that execution gives")]
    Movements {
        /// The root that execution gives.
        expected: Option<Hash>,
    },
    /// The postings of a block do not add up to zero.
    #[error(
        "the block's postings sum to {} instead of 0: a balance does not match the chain",
        Private(.0)
    )]
    Unbalanced(i128),
    /// An account's held amount is not the sum of its open holds.
    #[error(
        "{} has {} on hold, but its open holds sum to {}",
        Private(.account), Private(.held), Private(.expected)
    )]
    Held {
        /// The account.
        account: String,
        /// Its held amount.
        held: i128,
        /// The sum of its open holds.
        expected: i128,
    },
    /// A payment took an account beyond its overdraft limit.
    #[error("{} has a balance of {} with {} on hold, which exceeds its overdraft limit", Private(.account), Private(.balance), Private(.held))]
    Overdrawn {
        /// The account.
        account: String,
        /// Its balance.
        balance: i128,
        /// Its held amount.
        held: i128,
    },
    /// A membership change that no correct leader proposes.
    #[error("invalid membership change: {0}")]
    Members(&'static str),
    /// A block that does nothing.
    #[error("the block has no requests, expires no holds and backfills no leaves")]
    Empty,
    /// Block 0 is not a valid genesis block.
    #[error("block 0 is not a valid genesis block: {0}")]
    Genesis(String),
    /// All balances of an asset do not add up to zero.
    #[error("the balances of an asset sum to {} instead of 0", Private(.0))]
    Sum(i128),
    /// The changes that a node computed for a block do not fit its indexer's copy of the ledger.
    #[error("the changes that this node computed do not fit its second copy of the ledger: {0}")]
    Changes(&'static str),
}

impl Violation {
    /// The block may be valid for a later version, so it is no evidence of corruption.
    pub fn is_newer(&self) -> bool {
        matches!(self, Self::Decode(error) if error.is_newer())
    }
}
