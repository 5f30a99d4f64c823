//! Translates between the ledger's member list and that of consensus.

use raftbank_api::MemberPart;
use raftbank_consensus::{self as consensus, NodeId};
use raftbank_ledger::{Member, MemberRole, Members};

/// Returns the member list for consensus. A removed voter stays a learner until the change is signed, because its
/// signature may be needed.
pub fn roster(members: &Members) -> consensus::Members {
    let before = members.unsigned().map(|height| members.voters_before(height)).unwrap_or_default();
    let left = before.into_iter().map(|(number, _)| number).filter(|number| members.get(*number).is_none());
    let mut voters = Vec::new();
    let mut learners = left.map(NodeId).collect::<Vec<_>>();
    for (number, member) in members.iter() {
        if member.role == MemberRole::Voter { &mut voters } else { &mut learners }.push(NodeId(number));
    }
    learners.sort_unstable();
    consensus::Members { voters, learners }
}

pub(crate) fn member_part(member: &Member) -> MemberPart {
    match member.role {
        MemberRole::Voter => MemberPart::Voter,
        MemberRole::Joining => MemberPart::Joining,
        MemberRole::Learner => MemberPart::Learner,
    }
}
