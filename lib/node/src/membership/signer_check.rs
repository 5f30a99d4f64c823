//! The state of a membership change that waits for its signers. See `signers.rs`.

use std::collections::BTreeSet;

use raftbank_api::member_health::LAG_MS_MAX;
use raftbank_consensus::NodeId;

use crate::context::Context;
use crate::member_health::monitor::Probe;
use crate::membership::survey::survey_timeout_ms;
use crate::requests::tracked::Ticket;

/// Returns how long a change waits for a member's signature and for its disk.
pub(crate) fn signer_timeout_ms(cx: &Context) -> u64 {
    survey_timeout_ms(cx).max(LAG_MS_MAX)
}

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
    /// The probe of the members' disks, which begins with the first challenge.
    pub probe: Option<Probe>,
}

impl SignerCheck {
    pub fn new(ticket: Ticket, since_ms: u64, height: u64) -> Self {
        Self { ticket, since_ms, height, challenged_ms: None, confirmed: BTreeSet::new(), probe: None }
    }
}
