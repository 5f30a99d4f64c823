//! The state of a key rotation that waits for its member's proof. See `rekey.rs`.

use raftbank_consensus::NodeId;
use raftbank_ledger::{Member, MemberKey};

use crate::context::Context;
use crate::membership::survey::survey_timeout_ms;
use crate::requests::tracked::Ticket;

/// Returns how long a leader waits for a proof.
pub(crate) fn key_check_timeout_ms(cx: &Context) -> u64 {
    2 * survey_timeout_ms(cx)
}

#[derive(Debug)]
pub(crate) struct KeyCheck {
    pub ticket: Ticket,
    pub id: NodeId,
    /// The member as it would be after the change.
    pub rekeyed: Member,
    /// The key in the current member list.
    pub listed: MemberKey,
    pub since_ms: u64,
    /// When the last challenge was sent.
    pub challenged_ms: Option<u64>,
    /// The size of that challenge's head, until it is signed with the listed key.
    pub unanswered: Option<u64>,
    pub misses: u32,
    pub is_proven: bool,
}
