//! This node's view of its peers: which messages to accept, who is reachable, and what their clocks read. Start at
//! `receive.rs`.
//!
//! # Invariants
//!
//! - No message is trusted. An invalid one is dropped and counted before consensus sees it, so it cannot raise a term,
//!   elect a leader or enter a log.
//! - A peer's messages count only once its incarnation is durable here, and only for that incarnation.
//! - No single member's clock moves ledger time, and no single member's word stops a node that is in service.

pub(crate) mod clock;
pub(crate) mod divergence;
mod receive;
pub(crate) mod relay_reports;
pub(crate) mod table;
