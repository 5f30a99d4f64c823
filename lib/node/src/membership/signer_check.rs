//! The state of a membership change that waits for its signers. See `signers.rs`.

use std::collections::BTreeSet;

use raftbank_api::member_health::LAG_MS_MAX;
use raftbank_consensus::NodeId;

use crate::context::Context;
use crate::inquiries::response_timeout_ms;
use crate::member_health::monitor::Probe;

/// Returns how long a change waits for a member's signature and for its disk.
pub(crate) fn signer_timeout_ms(cx: &Context) -> u64 {
    response_timeout_ms(cx).max(LAG_MS_MAX)
}

#[derive(Debug)]
pub(crate) struct SignerCheck {
    /// The member that the change promotes.
    pub promoted: Option<NodeId>,
    /// The leader's height when the check began. A member that cannot reach it would not reach the change either.
    pub height: u64,
    /// The peers that have since signed a head of at least that height with their listed keys.
    pub confirmed: BTreeSet<NodeId>,
    /// The probe of the members' disks, which begins with the first challenge.
    pub probe: Option<Probe>,
}
