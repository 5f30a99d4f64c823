//! The ledger: accounts, requests, outcomes and the chain of blocks. Deterministic, with no clock, I/O or threads.
//!
//! [`State`] executes requests and validates blocks, [`Block`] is the unit of replication, [`Genesis`] starts a chain,
//! and [`Verifier`] checks a whole one. `docs/reference/formats.md` specifies every hashed byte.
#![forbid(unsafe_code)]
// Every node must compute the same result, so the bans in `clippy.toml` are errors.
#![deny(clippy::disallowed_methods, clippy::disallowed_types, clippy::float_arithmetic)]

mod account_state;
mod accounts;
mod amount;
mod archive;
mod asset;
mod blinding;
mod block;
mod books;
mod bytes;
mod controls;
pub mod counts;
mod day;
mod effects;
mod genesis;
mod hash;
mod holds;
mod ids;
mod index;
mod ledger;
mod level;
mod lines;
mod local_date;
pub mod log_tree;
mod members;
pub mod merkle;
mod movement;
mod movement_tree;
mod names;
mod outcome;
mod outline;
pub mod pow;
mod prefetch;
mod private;
mod refunds;
mod registry;
mod remainder;
mod request;
mod rules;
mod settings;
mod slab;
mod smt;
mod state;
mod table;
mod totals;
mod verb;
mod verify;
mod violation;

pub use account_state::{AccountState, OVERDRAFT_UNLIMITED};
pub use accounts::AccountSnapshot;
pub use amount::{Amount, AmountError, BALANCE_MAX, Balance};
pub use archive::{Archived, Fetched};
pub use asset::{ASSETS_KEY, ASSETS_MAX, Asset, AssetError, Assets, Money};
pub use blinding::{Blinding, LEVEL_BLINDED, Salt, Seed};
pub use block::{
    BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX, Block, Entry, HEADER_VERSION, HEADER_VERSION_BLINDED, Header,
    VERSION_PLAUSIBLE_MAX, entry_leaf, header_hash_of, transaction_root,
};
pub use books::Books;
pub use bytes::DecodeError;
pub use controls::{FROZEN, FROZEN_PREFIX, PERIOD_KEY, closed_through, frozen_key};
pub use day::Day;
pub use genesis::{Engine, GENESIS_KEY, Genesis, GenesisAccount, GenesisError, GenesisInfo, GenesisTransfer, Number};
pub use hash::{Hash, HashError, HashingFault, check_hashing};
pub use holds::{EXPIRED_PER_BLOCK, Pending, PendingStatus, Pendings, pending_key};
pub use ids::{IdRecord, Ids};
#[cfg(feature = "testing")]
pub use index::unsalted_hash;
pub use ledger::{
    Adjustments, BACKFILL_PER_BLOCK, Blame, BookedLine, Changes, Decision, Executed, NamedAccount, value_key,
};
pub use level::{LEVEL_KEY, LEVEL_MAX, LEVEL_MIN, level_raised_by};
pub use lines::{EntryLine, HoldRef, LineKind, RelatedHold, StepSummary};
pub use local_date::LocalDate;
pub use log_tree::{LogNode, LogTree};
pub use members::{
    LEARNERS_MAX, MEMBERS_KEY, Member, MemberChange, MemberKey, MemberKeyError, MemberNumber, MemberRole, Members,
    NOTE_BYTES_MAX, VOTERS_MAX,
};
pub use merkle::MerkleError;
pub use movement::{Movement, accounts_named, movements, postings};
pub use movement_tree::{
    LEVEL_MOVEMENTS, MovementLeaf, MovementPath, MovementPaths, MovementRecord, MovementTree, Subject,
};
pub use names::{Account, Author, NameError, NodeName, RequestId};
pub use outcome::{Outcome, Refusal};
pub use outline::{EntryOutline, Outline};
pub use private::{Private, without_private};
pub use refunds::{Covered, Drawn, Returned, returned_key};
pub use registry::account_key;
pub use remainder::Remainder;
pub use request::{
    AmountLimit, Effect, Failure, HoldShare, KEY_BYTES_MAX, LEGS_MAX, LEGS_MIN, Leg, Line, MEMO_BYTES_MAX,
    METADATA_KEY_BYTES_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_BYTES_MAX, Metadata, Operation, Original, RefundBalance,
    RefundCap, Refundable, RefundedParts, Request, SOURCES_MAX, STEPS_MAX, Step, TIMEOUT_MS_MAX, TRANSACTION_BYTES_MAX,
    Transaction, VALUE_BYTES_MAX,
};
pub use settings::{LEVEL_SETTINGS, SETTINGS_PREFIX, TIME_ZONE_KEY, is_setting};
pub use smt::{Leaf, LeafKind, PlaceInTree, Smt, StateProof, StateProofError, TreeUpdate};
pub use state::{Delta, Replay, State, Tip};
pub use totals::{Attestation, Prefix, Total, Totals};
pub use verb::{Privilege, Verb, WALLET_LEVEL};
pub use verify::Verifier;
pub use violation::Violation;
