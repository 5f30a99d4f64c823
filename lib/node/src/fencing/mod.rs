//! Keeps copies of a member out of the cluster: a machine that was reverted to a snapshot, or booted from a disk image.
//!
//! A copy has the member's key and incarnation, so it has to find out by itself. Its peers tell it what the member has
//! acknowledged, and the relays whether another process serves as that member.
//!
//! # Invariants
//!
//! - A node takes no consensus message from a peer, and forwards nothing to it, before it has checked itself against
//!   that peer's memory.
//! - That memory holds only what survives every crash, so a member with its own disk always passes.
//! - That memory is not stored. Machines that are reverted together therefore do not accuse each other.
//! - Only the copy is fenced, never its member: the original can return.

mod detect;
mod findings;
pub(crate) mod state;
