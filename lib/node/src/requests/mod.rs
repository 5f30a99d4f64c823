//! Every request that this node owes a response: those of its own clients and, on the leader, those that followers have
//! forwarded. Start at `routing.rs`.
//!
//! # Invariants
//!
//! - A tracked request gets exactly one response: an outcome, a refusal, "not executed" or "unknown".
//! - "Not executed" means that this attempt had no effect and never will, and that the node holds no other copy.
//! - A request keeps its id through every retry, so it cannot execute twice.
//! - An outcome comes from this node's own ledger, never from a peer's word.
//! - A request that was acknowledged before it arrived is reported as a duplicate.
//! - The number of requests, their bytes and their timeouts are bounded.

pub(crate) mod batch;
mod decode;
pub(crate) mod details;
mod duplicates;
mod forwarding;
mod inclusions;
pub(crate) mod kind;
pub(crate) mod parse;
pub(crate) mod remainders;
pub(crate) mod responses;
mod routing;
mod timeouts;
pub(crate) mod tracked;
pub(crate) mod tracker;
