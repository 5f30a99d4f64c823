//! Finds the peers whose committed chain differs from this node's, and keeps the two ledgers apart.
//!
//! Consensus cannot fork. But a quorum that is reverted to old disks forgets what it has committed, and so does a clone
//! of the whole cluster. Both then commit other blocks at the same heights, and even in the same terms, so that the
//! log's own consistency check no longer tells the two histories apart. The roots of the log tree do.
//!
//! Two nodes therefore compare a root when they connect, and with every beacon. If the roots differ, each finds the last
//! common block by a binary search.
//!
//! What a node has seen of its peers is not stored, because a file from a later moment than its log could make an
//! intact member pass for a clone. So after a restart of all its peers, a clone with its own history is reported as a
//! fork.
//!
//! # Invariants
//!
//! - Two nodes exchange no promises, and so no consensus messages, until both have found one chain to extend the other.
//!   A peer with another chain thus cannot win a vote, count towards a quorum, or get this node fenced.
//! - A fork is stored and stays reported, whatever happens to either chain. Only an operator ends it.
//! - The other chain counts as a clone's only if this node has seen that member on its own chain after the last common
//!   block, and is in service. In any doubt it is a fork, because a member's blocks may be acknowledged payments.

mod detect;
mod findings;
pub(crate) mod state;
