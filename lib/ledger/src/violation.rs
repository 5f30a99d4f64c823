//! Why a block does not belong into the chain.

use crate::bytes::DecodeError;
use crate::hash::Hash;
use crate::private::Private;

/// What is wrong with a block, or with stored state.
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
        /// This cluster.
        expected: Hash,
        /// The block's.
        found: Hash,
    },
    /// The difficulty is not that of the genesis file.
    #[error("difficulty is {found}, expected {expected}")]
    Difficulty {
        /// The genesis file's.
        expected: u8,
        /// The block's.
        found: u8,
    },
    /// The hash has too few leading zero bits.
    #[error("the hash {hash} does not meet difficulty {difficulty}")]
    ProofOfWork {
        /// The block's hash.
        hash: Hash,
        /// What it has to meet.
        difficulty: u8,
    },
    /// The number of entries is not that of the header, or is out of bounds.
    #[error("the block has {found} requests, but its header declares {expected}")]
    Count {
        /// The header's.
        expected: u32,
        /// Those there are.
        found: usize,
    },
    /// The entries are not those that the header speaks of.
    #[error("transaction root is {found}, expected {expected}")]
    TransactionRoot {
        /// Of the entries.
        expected: Hash,
        /// The header's.
        found: Hash,
    },
    /// It is not the next block.
    #[error("height is {found}, expected {expected}")]
    Height {
        /// The next.
        expected: u64,
        /// The block's.
        found: u64,
    },
    /// It extends another chain.
    #[error("the block extends {found}, but the chain head is {expected}")]
    Previous {
        /// The head.
        expected: Hash,
        /// What the block extends.
        found: Hash,
    },
    /// The term is not that of the record that carries it.
    #[error("the block has term {found}, but its log record has term {expected}")]
    Term {
        /// The record's.
        expected: u64,
        /// The block's.
        found: u64,
    },
    /// Terms never fall along the chain.
    #[error("term {found} is lower than the previous block's term {previous}")]
    TermFell {
        /// Of the block before.
        previous: u64,
        /// The block's.
        found: u64,
    },
    /// It is older than the block before.
    #[error("time {found} ms is earlier than the previous block's ({previous} ms)")]
    Time {
        /// Of the block before.
        previous: u64,
        /// The block's.
        found: u64,
    },
    /// The same id twice.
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
        /// Of our execution.
        expected: &'static str,
        /// The block's.
        found: &'static str,
    },
    /// Executing the block gives another state.
    #[error("state root is {found}, but execution gives {expected}")]
    StateRoot {
        /// Of our execution.
        expected: Hash,
        /// The block's.
        found: Hash,
    },
    /// The postings of a block do not add up to zero.
    #[error(
        "the block's postings sum to {} instead of 0: a balance does not match the chain",
        Private(.0)
    )]
    Unbalanced(i128),
    /// What an account holds for pending transfers is not the sum of those.
    #[error(
        "{} has {} on hold, but its open holds sum to {}",
        Private(.account), Private(.held), Private(.expected)
    )]
    Held {
        /// The account.
        account: String,
        /// What it holds.
        held: i128,
        /// The sum of its open pending transfers.
        expected: i128,
    },
    /// A payment has taken an account below what it may owe.
    #[error("{} has a balance of {} with {} on hold, which exceeds its overdraft limit", Private(.account), Private(.balance), Private(.held))]
    Overdrawn {
        /// The account.
        account: String,
        /// Its balance.
        balance: i128,
        /// What it holds.
        held: i128,
    },
    /// A change of the members that no honest leader puts into a block.
    #[error("invalid membership change: {0}")]
    Members(&'static str),
    /// A block that does nothing.
    #[error("the block has no requests, expires no holds and backfills no leaves")]
    Empty,
    /// Block 0 is not one that a genesis file makes.
    #[error("block 0 is not a valid genesis block: {0}")]
    Genesis(String),
    /// All balances of an asset do not add up to zero.
    #[error("the balances of an asset sum to {} instead of 0", Private(.0))]
    Sum(i128),
}

impl Violation {
    /// The block may be valid for a later version, so it is no evidence of corruption.
    pub fn is_newer(&self) -> bool {
        matches!(self, Self::Decode(error) if error.is_newer())
    }
}
