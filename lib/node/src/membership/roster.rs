//! Translates between the ledger's member list and that of consensus.

use raftbank_api::MemberPart;
use raftbank_consensus::{self as consensus, NodeId};
use raftbank_ledger::{Member, MemberRole, Members};

/// A member within this many records of the leader has caught up. Under load, some are always in flight.
const BEHIND_MAX: u64 = 16;
/// Each pipelined block allows this many more, because a member may be further away than the quorum.
const BEHIND_PER_PIPELINED: u64 = 3;

/// Returns the member list for consensus. A removed voter stays a learner until the change is signed, because its
/// signature may be needed.
pub fn roster(members: &Members) -> consensus::Members {
    let before = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
    let left = before.into_iter().map(|(number, _)| number).filter(|number| members.get(*number).is_none());
    let (mut voters, mut learners) = (Vec::new(), left.map(NodeId).collect::<Vec<_>>());
    for (number, member) in members.iter() {
        if member.role == MemberRole::Voter { &mut voters } else { &mut learners }.push(NodeId(number));
    }
    learners.sort_unstable();
    consensus::Members { voters, learners }
}

pub(crate) fn is_caught_up(peer: &consensus::PeerStatus, leader: &consensus::Status) -> bool {
    let pipelined = (leader.last_index - leader.committed).saturating_sub(1);
    // In a short log, a member that has never connected would otherwise be close enough.
    peer.matched > 0 && peer.matched + BEHIND_MAX + BEHIND_PER_PIPELINED * pipelined >= leader.last_index
}

pub(crate) fn member_part(member: &Member) -> MemberPart {
    match member.role {
        MemberRole::Voter => MemberPart::Voter,
        MemberRole::Joining => MemberPart::Joining,
        MemberRole::Learner => MemberPart::Learner,
    }
}
