//! The state of a key rotation that waits for its member's proof. See `rekey.rs`.

use raftbank_consensus::NodeId;
use raftbank_ledger::{Member, MemberKey};

use crate::context::Context;
use crate::inquiries::response_timeout_ms;

/// Returns how long a leader waits for a proof.
pub(crate) fn key_check_timeout_ms(cx: &Context) -> u64 {
    2 * response_timeout_ms(cx)
}

#[derive(Debug)]
pub(crate) struct KeyCheck {
    pub id: NodeId,
    /// The member as it would be after the change.
    pub rekeyed: Member,
    /// The key in the current member list.
    pub listed: MemberKey,
    /// The size of the last challenge's head, until it is signed with the listed key.
    pub unanswered: Option<u64>,
    pub misses: u32,
    pub is_proven: bool,
}
