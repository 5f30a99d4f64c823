//! The leader's decision on which members work.

use serde::{Deserialize, Serialize};

use crate::MemberPart;

/// A member stops working once a record or a disk probe has waited this long for it, or for an election timeout if
/// that is longer. Most clients give up after 5 s.
pub const LAG_MS_MAX: u64 = 3_000;

/// What a leader knows about its cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderReport {
    /// The leader's name.
    pub leader: String,
    /// Its term.
    pub term: u64,
    /// Its monotonic time, which orders the reports of one term.
    pub time_ms: u64,
    /// Whether it cannot commit.
    pub is_stalled: bool,
    /// The number of relays that the cluster is meant to have.
    pub relays_listed: u32,
    /// The number of relays that every working voter is connected to.
    pub relays_working: u32,
    /// Whether each of those relays would fail together with a voter, on whose machine it runs.
    pub are_relays_on_voters: bool,
    /// All members in the order of their numbers, the leader included.
    pub members: Vec<MemberHealth>,
}

impl LeaderReport {
    /// The member with this number.
    pub fn member(&self, number: u16) -> Option<&MemberHealth> {
        self.members.iter().find(|member| member.number == number)
    }

    /// The voters, working or not.
    pub fn voters(&self) -> impl Iterator<Item = &MemberHealth> {
        self.members.iter().filter(|member| member.part == MemberPart::Voter)
    }

    /// The number of voters that a commit needs.
    pub fn quorum(&self) -> usize {
        self.voters().count() / 2 + 1
    }
}

/// A member as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberHealth {
    /// Its name.
    pub name: String,
    /// Its member number.
    pub number: u16,
    /// Its membership role.
    pub part: MemberPart,
    /// Whether it works, or why not.
    pub condition: Condition,
    /// The age of the oldest record that it has not stored. A record from before the leader's election counts from then.
    pub lag_ms: u64,
    /// The numbers of the voters that it does not hear.
    pub unheard: Vec<u16>,
    /// The random id of its data directory, if the leader has met it.
    pub incarnation: Option<u64>,
}

impl MemberHealth {
    /// A member that has no lag, and hears everyone.
    pub fn new(name: String, number: u16, part: MemberPart, condition: Condition) -> Self {
        Self { name, number, part, condition, lag_ms: 0, unheard: Vec::new(), incarnation: None }
    }

    /// Whether the leader can count on it now.
    pub fn is_working(&self) -> bool {
        self.condition == Condition::Working
    }

    /// Whether a lack of disk space is the reason why it does not work.
    pub fn is_out_of_space(&self) -> bool {
        self.condition == Condition::OutOfSpace
    }

    /// Whether it receives the messages of this voter.
    pub fn hears(&self, other: &Self) -> bool {
        !self.unheard.contains(&other.number)
    }
}

/// Whether a member works, or why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// It answers the leader, stores its records in time, and has the disk space to go on.
    Working,
    /// The leader does not hear it, or its binary is too old for the cluster.
    Unreachable,
    /// The leader hears it, but gets no answers from it.
    CutOff,
    /// It has another chain.
    Forked,
    /// It answers, but does not store records in time: it is catching up, or its disk has stalled.
    Behind,
    /// It lacks the disk space to restart. It may still store records, but the next one can be its last.
    OutOfSpace,
}

/// Returns the size of the largest group of these voters in which all hear each other.
///
/// Only such a group is sure to elect a leader. A voter that reaches a quorum is not enough, because under Raft it
/// cannot win if one of the others has a longer log.
pub fn largest_connected_group(voters: &[&MemberHealth]) -> usize {
    let Some((first, rest)) = voters.split_first() else { return 0 };
    let neighbours: Vec<_> = rest.iter().copied().filter(|other| first.hears(other) && other.hears(first)).collect();
    let with_first = 1 + largest_connected_group(&neighbours);
    if neighbours.len() == rest.len() { with_first } else { with_first.max(largest_connected_group(rest)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn largest_of_five(cuts: &[(u16, u16)]) -> usize {
        let voter = |number| {
            let mut voter = MemberHealth::new(String::new(), number, MemberPart::Voter, Condition::Working);
            voter.unheard = cuts.iter().filter(|(_, to)| *to == number).map(|(from, _)| *from).collect();
            voter
        };
        largest_connected_group(&[1, 2, 3, 4, 5].map(voter).each_ref())
    }

    #[test]
    fn link_that_is_cut_in_one_direction_keeps_two_voters_out_of_one_group() {
        assert_eq!(largest_of_five(&[]), 5);
        assert_eq!(largest_of_five(&[(2, 3)]), 4);
        assert_eq!(largest_of_five(&[(1, 2), (3, 1), (1, 4)]), 4);
        assert_eq!(largest_of_five(&[(2, 3), (5, 4)]), 3);
    }
}
