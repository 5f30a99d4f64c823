//! The life of a block. The leader batches requests (`batcher`) and executes them (`propose`). Every node validates the
//! block (`chain`), persists it (`log_writer`) and applies it once it commits (`commit`).
//!
//! # Invariants
//!
//! - The leader has at most one block in flight. The next may be executed early, but is proposed only after that one
//!   commits.
//! - A record is validated before it is written, and synced before it is acknowledged.
//! - Clients get an outcome only after the commit.
//! - The requests of a proposed block are routed again only once another record has committed at its index, or if
//!   consensus never took the block.

mod attestations;
pub(crate) mod batcher;
pub(crate) mod chain;
mod commit;
pub(crate) mod group_commit;
pub(crate) mod log_writer;
mod member_checks;
mod propose;
