//! The plan of `member replace`, as pure functions of the members. `bankctl` and the simulator both follow it.
//!
//! The voters change one at a time, and the order decides whom the quorum depends on in between:
//!
//! - An old voter that does not work leaves first. The working voters are a quorum before and after each step, whatever
//!   happens to the successor.
//! - An old voter that works leaves last, so that it stays if the successor fails to take over.
//!
//! The only voter also leaves last, because a cluster cannot be without one.
//!
//! The plan keeps no state, so repeating an interrupted command continues it. The leader checks each step again.
//!
//! The members alone do not show whether a replacement is halfway done: four voters may be three and a successor, five
//! less one, or simply four. Its first change therefore gets a request id, the *marker*, that a later run can look up.

use raftbank_api::member_health::LeaderReport;
use raftbank_api::{MemberPart, StatusReply};
use raftbank_ledger::VOTERS_MAX;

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

/// Returns the members in a status. Without the leader's report, a member works if it can be reached.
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
    /// Refuses a command that would change the number of voters, and not replace one. `has_begun` says that the chain
    /// has a marker of this very replacement.
    pub fn objection(&self, seats: &[Seat], has_begun: bool) -> Option<Objection> {
        let new = find(seats, self.new)?;
        if find(seats, self.old).is_none() {
            let would_grow = self.votes && new.part == MemberPart::Learner && !has_begun;
            return would_grow.then_some(Objection::NoVacancy);
        }
        let is_suitable = match new.part {
            MemberPart::Learner => true,
            MemberPart::Joining => self.votes,
            MemberPart::Voter => self.votes && has_begun,
        };
        if is_suitable { None } else { Some(Objection::VotesAlready) }
    }

    /// Chooses the next step.
    pub fn next_step(&self, seats: &[Seat]) -> Step {
        let old = find(seats, self.old);
        let has_other_voter = voters(seats).any(|voter| voter.name != self.old);
        let leaves_first = has_other_voter && old.is_some_and(|old| !old.is_working);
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

    /// The marker of a standby's takeover. `old` and `new` are the two members' numbers; a removed member has none.
    pub fn marker(&self, old: Option<u16>, new: u16) -> String {
        match old {
            Some(old) => format!("members-promote-{new}-for-{old}"),
            None => format!("members-remove-for-{new}-{}", self.old),
        }
    }
}

/// The marker of a replacement that begins by adding the successor, which has a key but no number yet. `old` is the
/// number of the member that leaves.
pub fn addition_marker(old: u16, key: &[u8; 32]) -> String {
    let prefix: String = key[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("members-add-{prefix}-for-{old}")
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
        (1..=voters).map(voter).chain([spare(MemberPart::Learner)]).collect()
    }

    fn spare(part: MemberPart) -> Seat {
        Seat { name: "spare".to_owned(), number: 9, part, is_working: true }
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

    /// Runs the command for at most `steps` steps, with a leader that promotes a joining member once it is awaited.
    /// `has_begun` stands for the markers in the chain.
    fn run(seats: &mut Vec<Seat>, has_begun: &mut bool, steps: usize) -> Result<(), Objection> {
        if let Some(objection) = PLAN.objection(seats, *has_begun) {
            return Err(objection);
        }
        for _ in 0..steps {
            let has_old = find(seats, PLAN.old).is_some();
            let is_takeover = find(seats, PLAN.new).is_some_and(|new| new.part == MemberPart::Learner);
            match advance(seats) {
                Step::Add => {
                    seats.push(spare(MemberPart::Joining));
                    *has_begun |= has_old;
                }
                Step::AwaitSuccessor => seats.last_mut().expect("the successor").part = MemberPart::Voter,
                Step::Promote(_) | Step::Remove => *has_begun |= is_takeover,
                Step::Done => {}
            }
            assert!((1..=VOTERS_MAX).contains(&voters(seats).count()), "{seats:?}");
        }
        Ok(())
    }

    #[test]
    fn replacement_keeps_the_number_of_voters_wherever_it_is_interrupted() {
        for count in 1..=7 {
            for down in [&[][..], &[1]] {
                for is_standby in [true, false] {
                    // The command refuses to add an eighth voter.
                    if count == 7 && down.is_empty() && !is_standby {
                        continue;
                    }
                    for steps in 0..=3 {
                        let mut seats = cluster(count, down);
                        seats.retain(|seat| is_standby || seat.name != PLAN.new);
                        let case = format!("interrupted after {steps} steps from {seats:?}");
                        let mut has_begun = false;
                        assert_eq!(run(&mut seats, &mut has_begun, steps), Ok(()), "{case}");
                        assert_eq!(run(&mut seats, &mut has_begun, 3), Ok(()), "{case}");
                        assert_eq!(PLAN.next_step(&seats), Step::Done, "{case}");
                        let numbers: Vec<_> = voters(&seats).map(|voter| voter.number).collect();
                        assert_eq!(numbers, (2..=count).chain([9]).collect::<Vec<_>>(), "{case}");
                    }
                }
            }
        }
    }

    #[test]
    fn voter_does_not_replace_another_voter() {
        for others in 1..=6 {
            for down in [&[][..], &[1]] {
                let mut seats = cluster(others, down);
                seats.last_mut().expect("the successor").part = MemberPart::Voter;
                assert_eq!(PLAN.objection(&seats, false), Some(Objection::VotesAlready), "{seats:?}");
            }
        }
    }

    #[test]
    fn standby_does_not_replace_a_voter_that_left_without_it() {
        for count in 2..=8 {
            let mut seats = cluster(count, &[]);
            seats.remove(0);
            assert_eq!(PLAN.objection(&seats, false), Some(Objection::NoVacancy), "{seats:?}");
        }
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
