//! The life of a block. The leader batches requests (`batcher`) and executes them (`propose`). Every node validates the
//! block (`chain`), persists it (`log_writer`) and applies it once it commits (`commit`).
//!
//! # Invariants
//!
//! - The leader's blocks in flight are bounded in number and bytes (`pipeline`). Below feature level 3 there is at most
//!   one, and so there is while a membership change or a level record is in flight.
//! - A record is validated before it is written, and synced before it is acknowledged.
//! - Clients get an outcome only after the commit of every block that it depends on.
//! - The requests of a proposed block are routed again only once a record of a later term has committed at or before
//!   its index, or if consensus never took the block.

mod attestations;
pub(crate) mod batcher;
pub(crate) mod chain;
mod commit;
mod group_commit;
pub(crate) mod log_writer;
mod member_checks;
mod pacing;
pub(crate) mod pipeline;
mod propose;
mod queue;
