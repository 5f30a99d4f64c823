//! The state of a membership change that waits for its signers. See `signers.rs`.

use std::collections::BTreeSet;

use raftbank_consensus::NodeId;

use crate::requests::tracked::Ticket;

#[derive(Debug)]
pub(crate) struct SignerCheck {
    pub ticket: Ticket,
    pub since_ms: u64,
    /// The leader's height at that time. A member that cannot reach it would not reach the change either.
    pub height: u64,
    /// When the last challenge was sent.
    pub challenged_ms: Option<u64>,
    /// The peers that have since signed a head of at least that height with their listed keys.
    pub confirmed: BTreeSet<NodeId>,
}

impl SignerCheck {
    pub fn new(ticket: Ticket, since_ms: u64, height: u64) -> Self {
        Self { ticket, since_ms, height, challenged_ms: None, confirmed: BTreeSet::new() }
    }
}
