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
    let mut voters = Vec::new();
    let mut learners = left.map(NodeId).collect::<Vec<_>>();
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

#[cfg(test)]
mod tests {
    use raftbank_consensus::{PeerStatus, Role, Status};

    use super::{NodeId, is_caught_up};

    #[test]
    fn allowed_lag_grows_with_the_blocks_in_flight() {
        let lag_max = |in_flight: u64| {
            let last_index = 1_000;
            let committed = 1_000 - in_flight;
            let leader = Status {
                role: Role::Leader,
                leader: Some(NodeId(1)),
                term: 1,
                last_index,
                committed,
                decided: committed,
                can_propose: true,
                disputes: None,
                peers: Vec::new(),
            };
            let peer = |lag| PeerStatus { id: NodeId(2), matched: last_index - lag, active: true, disputes: None };
            (0..last_index).take_while(|lag| is_caught_up(&peer(*lag), &leader)).last()
        };
        assert_eq!([0, 1, 2, 32].map(lag_max), [16, 16, 19, 109].map(Some));
    }
}
