//! Reads that the node serves from its in-memory state. History, search and proofs read the store, and are served by
//! the daemon.
//!
//! # Invariants
//!
//! - Every read is answered by the node that was asked, from its own applied state.
//! - A linearizable read first waits until that state has reached a read index (Raft thesis §6.4): the leader's commit
//!   index after the read arrived, once a quorum has confirmed that it was still the leader then.
//! - A local read does not wait, and so may be stale.
//! - No read changes the ledger, and the work of each is bounded, because it blocks the node's thread.

mod by_id;
mod dry_run;
mod holds;
pub(crate) mod read_index;
pub(crate) mod refusals;
mod serve;
mod settings;
