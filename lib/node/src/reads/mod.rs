//! Reads that the node serves from its in-memory state. History, search and proofs read the store, and are served by
//! the daemon.
//!
//! # Invariants
//!
//! - A linearizable read (Raft thesis §6.4) is served by the leader, from a state at least as new as its commit index
//!   after the read arrived, and only once a quorum has confirmed that it was still the leader then.
//! - The one exception is `Account`, which the daemon completes from this node's index. A follower serves it itself,
//!   once it has applied the height of the leader's response.
//! - Local reads, queries by id and dry runs use this node's applied state, which may be stale.
//! - No read changes the ledger, and the work of each is bounded, because it blocks the node's thread.

mod by_id;
mod dry_run;
mod holds;
pub(crate) mod read_index;
pub(crate) mod refusals;
mod serve;
mod settings;
