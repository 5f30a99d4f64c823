//! The ledger: accounts, requests, outcomes and the chain of blocks. Deterministic, with no clock, I/O or threads.
//!
//! [`State`] executes requests and validates blocks, [`Block`] is the unit of replication, [`Genesis`] starts a chain,
//! and [`Verifier`] checks a whole one. `docs/reference/formats.md` specifies every hashed byte.
//!
//! `money/` has the rules of money, `chain/` the blocks and their validation, and `trees/` the Merkle trees. The files
//! beside them hold the basic types that all three use.
#![forbid(unsafe_code)]
// Every node must compute the same result, so the bans in `clippy.toml` are errors.
#![deny(clippy::disallowed_methods, clippy::disallowed_types, clippy::float_arithmetic)]

mod bytes;
mod chain;
mod collections;
pub mod counts;
mod day;
mod hash;
mod money;
mod names;
mod private;
mod trees;

pub use bytes::DecodeError;
pub use chain::archive::{Archived, Fetched};
pub use chain::block::{
    BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX, Block, Entry, HEADER_VERSION, HEADER_VERSION_BLINDED, Header,
    VERSION_PLAUSIBLE_MAX, entry_leaf, header_hash_of, transaction_root,
};
pub use chain::books::Books;
pub use chain::genesis::{
    Engine, GENESIS_KEY, Genesis, GenesisAccount, GenesisError, GenesisInfo, GenesisTransfer, Number,
};
pub use chain::level::{LEVEL_KEY, LEVEL_MAX, LEVEL_MIN, level_raised_by};
pub use chain::members::{
    LEARNERS_MAX, MEMBERS_KEY, Member, MemberChange, MemberKey, MemberKeyError, MemberNumber, MemberRole, Members,
    NOTE_BYTES_MAX, VOTERS_MAX,
};
pub use chain::outline::{EntryOutline, Outline};
pub use chain::pow;
pub use chain::settings::{LEVEL_SETTINGS, SETTINGS_PREFIX, TIME_ZONE_KEY, is_setting};
pub use chain::state::{Delta, Replay, State, Tip};
pub use chain::verify::Verifier;
pub use chain::violation::Violation;
#[cfg(feature = "testing")]
pub use collections::index::unsalted_hash;
pub use day::Day;
pub use hash::{Hash, HashError, HashingFault, check_hashing};
pub use money::account_state::{AccountState, OVERDRAFT_UNLIMITED};
pub use money::accounts::AccountSnapshot;
pub use money::amount::{Amount, AmountError, BALANCE_MAX, Balance};
pub use money::asset::{ASSETS_KEY, ASSETS_MAX, Asset, AssetError, Assets, Money};
pub use money::controls::{FROZEN, FROZEN_PREFIX, PERIOD_KEY, closed_through, frozen_key};
pub use money::hold_lists::HoldList;
pub use money::holds::{EXPIRED_PER_BLOCK, Pending, PendingStatus, Pendings, pending_key};
pub use money::ids::{IdRecord, Ids};
pub use money::ledger::{
    Adjustments, BACKFILL_PER_BLOCK, Blame, BookedLine, Changes, Decision, Executed, NamedAccount, value_key,
};
pub use money::lines::{EntryLine, HoldRef, LineKind, RelatedHold, StepSummary};
pub use money::local_date::LocalDate;
pub use money::movement::{accounts_named, movements, postings};
pub use money::outcome::{Outcome, Refusal};
pub use money::payers::{HoldPart, Payers, Shares};
pub use money::refunds::{Covered, Drawn, Returned, returned_key};
pub use money::registry::account_key;
pub use money::remainder::Remainder;
pub use money::request::{
    AmountLimit, Effect, Failure, Form, HoldShare, KEY_BYTES_MAX, LEGS_MAX, LEGS_MIN, Leg, MEMO_BYTES_MAX,
    METADATA_KEY_BYTES_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_BYTES_MAX, Metadata, Operation, Original, RefundBalance,
    RefundCap, Refundable, RefundedParts, Request, SOURCES_MAX, STEPS_MAX, SingleRefund, Step, TIMEOUT_MS_MAX,
    TRANSACTION_BYTES_MAX, Transaction, Unrefundable, VALUE_BYTES_MAX,
};
pub use money::totals::{Attestation, Prefix, Total, Totals};
pub use money::verb::{Privilege, SOURCES_LEVEL, Verb, WALLET_LEVEL};
pub use names::{Account, Author, NameError, NodeName, RequestId};
pub use private::{Private, without_private};
pub use trees::blinding::{Blinding, LEVEL_BLINDED, Salt, Seed};
pub use trees::log_tree::{LogNode, LogTree};
pub use trees::merkle::MerkleError;
pub use trees::movement_tree::{
    LEVEL_MOVEMENTS, MovementLeaf, MovementPath, MovementPaths, MovementRecord, MovementTree, Subject,
};
pub use trees::smt::{Leaf, LeafKind, PlaceInTree, Smt, StateProof, StateProofError, TreeUpdate};
pub use trees::{log_tree, merkle};
