//! The plan of `member replace`, as pure functions of the members. `bankctl` and the simulator both follow it.
//!
//! The voters change one at a time, and the order decides whom the quorum depends on in between:
//!
//! - An old voter that does not work leaves first. The working voters are a quorum before and after each step, whatever
//!   happens to the successor.
//! - An old voter that works leaves last, so that it stays if the successor fails to take over.
//!
//! The plan keeps no state, so repeating an interrupted command continues it. The leader checks each step again.

use raftbank_client::api::member_health::LeaderReport;
use raftbank_client::api::{MemberPart, StatusReply};
use raftbank_client::ledger::VOTERS_MAX;

/// A member, as far as a plan depends on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seat {
    /// Its name.
    pub name: String,
    /// Its member number.
    pub number: u16,
    /// Its membership role.
    pub part: MemberPart,
    /// Whether the leader can count on it.
    pub is_working: bool,
}

/// Returns the members in a status. A leader before 0.9.0 has no report, and knows only whom it reaches.
pub fn seats(status: &StatusReply, report: Option<&LeaderReport>) -> Vec<Seat> {
    let mut seats = Vec::new();
    for member in &status.members {
        let is_working = match report {
            Some(report) => report.member(member.number).is_some_and(|health| health.is_working()),
            None => member.reachable,
        };
        seats.push(Seat { name: member.id.clone(), number: member.number, part: member.part, is_working });
    }
    seats
}

/// Returns the voters that are down while `leaving` is a voter that works. The operator probably meant one of those.
pub fn overlooked_voters<'a>(seats: &'a [Seat], leaving: &str) -> Vec<&'a str> {
    if !voters(seats).any(|seat| seat.name == leaving && seat.is_working) {
        return Vec::new();
    }
    voters(seats).filter(|seat| !seat.is_working).map(|seat| seat.name.as_str()).collect()
}

/// One member is to take the role of another.
#[derive(Clone, Copy, Debug)]
pub struct Replacement<'a> {
    /// The member that leaves. It may have left already.
    pub old: &'a str,
    /// Its successor, which may not be a member yet.
    pub new: &'a str,
    /// Whether the role is a voter's.
    pub votes: bool,
}

/// What is known about a successor that is a member already.
#[derive(Clone, Copy, Debug, Default)]
pub struct Successor {
    /// It has been a voter since block 0.
    pub is_founder: bool,
    /// The operator has given its key, which rules out a mistyped name.
    pub is_named_by_key: bool,
    /// The chain has the first step of this very replacement, under the id from [`Replacement::marker`].
    pub has_begun: bool,
}

/// Why a replacement is not even begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Objection {
    /// The successor has a vote of its own, so the cluster would merely shrink.
    VotesAlready,
    /// The old voter was removed earlier and has left no vacancy, so the cluster would merely grow.
    NoVacancy,
}

/// The next thing to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Add the successor.
    Add,
    /// Wait until the successor has caught up. The leader promotes a joining member by itself.
    AwaitSuccessor,
    /// Promote the successor, which has this member number.
    Promote(u16),
    /// Remove the old member.
    Remove,
    /// Nothing is left to do.
    Done,
}

impl Replacement<'_> {
    /// Tells a mistaken command from a new or an interrupted one.
    pub fn objection(&self, seats: &[Seat], successor: Successor) -> Option<Objection> {
        let new = find(seats, self.new)?;
        // A replacement in an odd number of voters leaves an even number halfway, whichever release has begun it.
        let is_halfway = successor.has_begun || voters(seats).count().is_multiple_of(2);
        if find(seats, self.old).is_none() {
            let would_grow = self.votes && new.part == MemberPart::Learner && !is_halfway;
            return would_grow.then_some(Objection::NoVacancy);
        }
        let is_suitable = match new.part {
            MemberPart::Learner => true,
            MemberPart::Joining => self.votes,
            MemberPart::Voter => {
                let is_newest = voters(seats).all(|voter| voter.number <= new.number);
                let is_meant = is_halfway || is_newest && successor.is_named_by_key;
                self.votes && !successor.is_founder && is_meant
            }
        };
        if is_suitable { None } else { Some(Objection::VotesAlready) }
    }

    /// Chooses the next step.
    pub fn next_step(&self, seats: &[Seat]) -> Step {
        let old = find(seats, self.old);
        let leaves_first = old.is_some_and(|old| !old.is_working);
        let Some(new) = find(seats, self.new) else {
            return if leaves_first { Step::Remove } else { Step::Add };
        };
        match new.part {
            // The leader may promote a joining member at any moment.
            MemberPart::Joining | MemberPart::Voter if leaves_first => Step::Remove,
            MemberPart::Joining => Step::AwaitSuccessor,
            MemberPart::Learner if !self.votes && leaves_first => Step::Remove,
            // No member leaves in favour of one that cannot take over.
            _ if !new.is_working && (old.is_some() || new.part == MemberPart::Learner) => Step::AwaitSuccessor,
            MemberPart::Learner if self.votes => {
                let has_room = voters(seats).count() < VOTERS_MAX;
                if leaves_first || old.is_some() && !has_room { Step::Remove } else { Step::Promote(new.number) }
            }
            _ if old.is_some() => Step::Remove,
            _ => Step::Done,
        }
    }

    /// The request id of the first change in a standby's takeover. With an even number of voters, nothing else shows
    /// that a takeover is halfway done. `old` and `new` are the two members' numbers; a removed member has none.
    pub fn marker(&self, old: Option<u16>, new: u16) -> String {
        match old {
            Some(old) => format!("members-promote-{new}-for-{old}"),
            None => format!("members-remove-for-{new}-{}", self.old),
        }
    }
}

fn find<'a>(seats: &'a [Seat], name: &str) -> Option<&'a Seat> {
    seats.iter().find(|seat| seat.name == name)
}

fn voters(seats: &[Seat]) -> impl Iterator<Item = &Seat> {
    seats.iter().filter(|seat| seat.part == MemberPart::Voter)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAN: Replacement<'_> = Replacement { old: "n1", new: "spare", votes: true };

    /// The voters n1, n2, …, of which those in `down` do not work, and a working standby.
    fn cluster(voters: u16, down: &[u16]) -> Vec<Seat> {
        let voter = |number| Seat {
            name: format!("n{number}"),
            number,
            part: MemberPart::Voter,
            is_working: !down.contains(&number),
        };
        let spare = Seat { name: "spare".to_owned(), number: 9, part: MemberPart::Learner, is_working: true };
        (1..=voters).map(voter).chain([spare]).collect()
    }

    /// Takes the next step, and returns it.
    fn advance(seats: &mut Vec<Seat>) -> Step {
        let step = PLAN.next_step(seats);
        match step {
            Step::Remove => seats.retain(|seat| seat.name != "n1"),
            Step::Promote(_) => seats.last_mut().expect("the standby").part = MemberPart::Voter,
            _ => {}
        }
        step
    }

    #[test]
    fn quorum_never_depends_on_the_successor_of_a_dead_voter() {
        for count in 3..=7 {
            let down: Vec<_> = (1..=(count - 1) / 2).collect();
            let mut seats = cluster(count, &down);
            for expected in [Step::Remove, Step::Promote(9), Step::Done] {
                assert_eq!(advance(&mut seats), expected, "{count} voters");
                let without_successor = voters(&seats).filter(|seat| seat.is_working && seat.number != 9).count();
                assert!(2 * without_successor > voters(&seats).count(), "{seats:?}");
            }
        }
    }

    #[test]
    fn working_voter_leaves_last_unless_there_is_no_room() {
        for count in 1..=7 {
            let mut seats = cluster(count, &[]);
            let steps = [advance(&mut seats), advance(&mut seats), advance(&mut seats)];
            let [first, second] =
                if count < 7 { [Step::Promote(9), Step::Remove] } else { [Step::Remove, Step::Promote(9)] };
            assert_eq!(steps, [first, second, Step::Done]);
        }
    }

    #[test]
    fn no_voter_leaves_for_a_successor_that_does_not_work() {
        for (down, part) in [(&[][..], MemberPart::Learner), (&[], MemberPart::Voter), (&[1], MemberPart::Learner)] {
            let mut seats = cluster(3, down);
            seats[3] = Seat { part, is_working: false, ..seats[3].clone() };
            assert_eq!(PLAN.next_step(&seats), Step::AwaitSuccessor);
        }
    }

    #[test]
    fn interrupted_replacement_resumes_with_any_number_of_voters() {
        let begun = Successor { has_begun: true, ..Successor::default() };
        for count in 3..=7 {
            for down in [&[][..], &[1]] {
                let mut seats = cluster(count, down);
                advance(&mut seats);
                assert_eq!(PLAN.objection(&seats, begun), None, "{seats:?}");
            }
        }
    }

    #[test]
    fn command_that_would_only_resize_the_cluster_is_refused() {
        let mut seats = cluster(4, &[]);
        advance(&mut seats);
        assert_eq!(PLAN.objection(&seats, Successor::default()), Some(Objection::VotesAlready));
        seats[0].is_working = false;
        assert_eq!(
            PLAN.objection(&seats, Successor::default()),
            Some(Objection::VotesAlready),
            "even for a dead voter"
        );
        let founder = Successor { is_founder: true, ..Successor::default() };
        assert_eq!(PLAN.objection(&seats, founder), Some(Objection::VotesAlready));

        let mut seats = cluster(4, &[1]);
        advance(&mut seats);
        assert_eq!(PLAN.objection(&seats, Successor::default()), Some(Objection::NoVacancy));
    }

    #[test]
    fn voter_that_is_down_is_named_only_if_a_working_one_would_leave() {
        let seats = cluster(5, &[3, 4]);
        assert_eq!(overlooked_voters(&seats, "n2"), ["n3", "n4"]);
        for leaving in ["n3", "spare", "unknown"] {
            assert_eq!(overlooked_voters(&seats, leaving), [""; 0]);
        }
    }
}
