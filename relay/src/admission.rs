//! Who may connect, and which faults hold: as a majority of the members tells it.
//!
//! The relay belongs to nobody. It has no list of its own to be kept by hand: each node that comes in tells the members that it
//! knows, and the faults that it has heard of. One node may lie, or may have slept through a change, so a majority of the voters
//! has to say the same. Before that has happened once since the relay began, it carries nothing: an operator may have ordered
//! faults at another relay meanwhile.

use std::collections::BTreeMap;

use raftbank_api::relay_problem::RelayProblem;
use raftbank_wire::admission::{Hello, Place, Roster};
use raftbank_wire::faults::Faults;
use raftbank_wire::hello::Greeting;
use serde::{Deserialize, Serialize};

/// Why a node has to stay out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// For programs.
    pub code: &'static str,
    /// For people: what is wrong and what to do.
    pub message: String,
}

/// A bank and its members: what the relay keeps in its folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bank {
    /// The bank's identity: the hash of its block 0, unless it was founded anew.
    pub cluster_id: [u8; 32],
    /// Who may connect.
    pub roster: Roster,
}

impl Greeting for Bank {
    const MAGIC: [u8; 8] = *b"rbnkbank";
}

/// What a connected node has told.
#[derive(Clone, Debug)]
struct Told {
    bank: Bank,
    faults: Faults,
}

/// What has changed because a majority says so.
#[derive(Debug, Default, PartialEq)]
pub struct Agreed {
    /// These are the members now.
    pub bank: Option<Bank>,
    /// These faults are ordered.
    pub faults: Option<Faults>,
}

/// The bank that this relay serves.
#[derive(Debug, Default)]
pub struct Admission {
    bank: Option<Bank>,
    /// By the number of a connected member.
    told: BTreeMap<u16, Told>,
    /// Version of the faults that hold here.
    faults: u64,
    /// A majority has told both since this relay began.
    is_open: bool,
}

impl Admission {
    /// For the bank that the relay served before, if it knows one.
    pub fn new(bank: Option<Bank>) -> Self {
        Self { bank, ..Self::default() }
    }

    /// The bank that is served.
    pub fn bank(&self) -> Option<&Bank> {
        self.bank.as_ref()
    }

    /// The relay carries frames.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// The place of a node that has proven to have this key.
    ///
    /// # Errors
    /// It belongs to another bank, or is no member of this one.
    pub fn check(&self, hello: &Hello, key: &[u8; 32]) -> Result<Place, Refusal> {
        if self.bank.as_ref().is_some_and(|bank| bank.cluster_id != hello.cluster_id) {
            let detail = "either a new cluster was forced with --refound, or genesis.toml or relay.addresses differ between the nodes";
            return Err(Refusal { code: "other_cluster", message: RelayProblem::OtherCluster.message(detail) });
        }
        // Whoever is the first to come says itself who is a member. That counts only once a majority of those says so.
        let roster = self.bank.as_ref().map_or(&hello.roster, |bank| &bank.roster);
        let place = roster.members.iter().find(|place| place.number == hello.number && place.key == *key);
        place.cloned().ok_or_else(|| {
            let (known, told) = (roster.version, hello.roster.version);
            let message = if known < told {
                RelayProblem::StaleMembers.message(&format!(
                    "its member list (version {known}) is older than this node's (version {told}) and does not include this node"
                ))
            } else {
                "this node's key is not in the member list: the node was removed or its key has changed. Run \
                 `bankctl member` on a current member to see the list"
                    .to_owned()
            };
            Refusal { code: "not_a_member", message }
        })
    }

    /// A connected member tells of members and faults. Returns what that changes.
    pub fn told(&mut self, number: u16, hello: &Hello) -> Agreed {
        let bank = Bank { cluster_id: hello.cluster_id, roster: hello.roster.clone() };
        self.told.insert(number, Told { bank, faults: hello.faults.clone() });
        self.agree()
    }

    /// A connected member has other members now.
    pub fn told_members(&mut self, number: u16, roster: Roster) -> Agreed {
        if let Some(told) = self.told.get_mut(&number) {
            told.bank.roster = roster;
        }
        self.agree()
    }

    /// A connected member has heard of faults.
    pub fn told_faults(&mut self, number: u16, faults: Faults) -> Agreed {
        if let Some(told) = self.told.get_mut(&number) {
            told.faults = faults;
        }
        self.agree()
    }

    /// A quorum is connected and knows of no newer faults than this relay, so an order here builds on all earlier ones.
    pub fn has_current_faults(&self) -> bool {
        self.bank.as_ref().is_some_and(|bank| self.is_majority(&bank.roster, |told| told.faults.version <= self.faults))
    }

    /// An operator has ordered faults here.
    pub fn ordered(&mut self, version: u64) {
        self.faults = version;
    }

    /// A member has gone.
    pub fn gone(&mut self, number: u16) {
        self.told.remove(&number);
    }

    fn agree(&mut self) -> Agreed {
        let mut agreed = Agreed::default();
        let version = self.bank.as_ref().map_or(0, |bank| bank.roster.version);
        let newer = self.told.values().map(|told| &told.bank).find(|bank| {
            let judges = self.bank.as_ref().map_or(&bank.roster, |known| &known.roster);
            bank.roster.version > version && self.is_majority(judges, |told| told.bank == **bank)
        });
        if let Some(bank) = newer.cloned() {
            self.bank = Some(bank.clone());
            agreed.bank = Some(bank);
        }
        let Some(bank) = &self.bank else { return agreed };
        let newer = self.told.values().map(|told| &told.faults).find(|faults| {
            faults.version > self.faults && self.is_majority(&bank.roster, |told| told.faults.is_same(faults))
        });
        if let Some(faults) = newer.cloned() {
            self.faults = faults.version;
            agreed.faults = Some(faults);
        }
        self.is_open |= self.is_majority(&bank.roster, |_| true);
        agreed
    }

    /// A majority of the voters of a list has told what is asked.
    fn is_majority(&self, roster: &Roster, says: impl Fn(&Told) -> bool) -> bool {
        let voters = || roster.members.iter().filter(|place| place.votes);
        let agree = voters().filter(|place| self.told.get(&place.number).is_some_and(&says)).count();
        2 * agree > voters().count()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    /// A list with the members of these numbers, all of which vote. Their keys are their numbers.
    fn roster(version: u64, numbers: &[u16]) -> Roster {
        let place =
            |number: &u16| Place { number: *number, name: format!("n{number}"), key: key(*number), votes: true };
        Roster { version, members: numbers.iter().map(place).collect() }
    }

    fn key(number: u16) -> [u8; 32] {
        [u8::try_from(number).unwrap(); 32]
    }

    fn hello(number: u16, roster: Roster, faults: u64) -> Hello {
        Hello {
            cluster_id: [1; 32],
            number,
            node: format!("n{number}"),
            incarnation: 1,
            software: "test/1".into(),
            roster,
            faults: Faults { version: faults, set: Vec::new() },
        }
    }

    #[test]
    fn the_first_majority_brings_the_bank() {
        let mut admission = Admission::default();
        let first = hello(1, roster(1, &[1, 2, 3]), 0);
        assert_eq!(admission.check(&first, &key(1)).unwrap().name, "n1");
        assert_eq!(admission.check(&first, &key(2)).unwrap_err().code, "not_a_member");
        assert_eq!(admission.told(1, &first), Agreed::default());
        // One with a list of its own making.
        assert_eq!(admission.told(9, &hello(9, roster(7, &[7, 8, 9]), 0)), Agreed::default());
        assert!(!admission.is_open());
        let agreed = admission.told(2, &hello(2, roster(1, &[1, 2, 3]), 0));
        assert_eq!(agreed.bank.unwrap().roster, roster(1, &[1, 2, 3]));
        assert!(admission.is_open());
        let other = Hello { cluster_id: [2; 32], ..hello(3, roster(1, &[1, 2, 3]), 0) };
        assert_eq!(admission.check(&other, &key(3)).unwrap_err().code, "other_cluster");
        assert_eq!(admission.check(&hello(4, roster(2, &[1, 2, 3, 4]), 0), &key(4)).unwrap_err().code, "not_a_member");
    }

    #[test]
    fn members_change_when_most_of_the_old_ones_say_so() {
        let bank = Bank { cluster_id: [1; 32], roster: roster(5, &[1, 2, 3]) };
        let mut admission = Admission::new(Some(bank));
        // A member gone bad wants to be alone.
        assert_eq!(admission.told(1, &hello(1, roster(9, &[1]), 0)), Agreed::default());
        admission.told(2, &hello(2, roster(5, &[1, 2, 3]), 0));
        assert!(admission.is_open());
        admission.told(3, &hello(3, roster(5, &[1, 2, 3]), 0));
        assert_eq!(admission.told_members(2, roster(6, &[2, 3, 4])), Agreed::default());
        let agreed = admission.told_members(3, roster(6, &[2, 3, 4]));
        assert_eq!(agreed.bank.unwrap().roster.version, 6);
        assert!(admission.check(&hello(4, roster(6, &[2, 3, 4]), 0), &key(4)).is_ok());
        assert!(admission.check(&hello(1, roster(6, &[2, 3, 4]), 0), &key(1)).is_err());
        // Who lags changes nothing.
        assert_eq!(admission.told_members(2, roster(5, &[1, 2, 3])), Agreed::default());
    }

    #[test]
    fn a_stale_list_is_told_apart_from_a_removed_member() {
        let admission = Admission::new(Some(Bank { cluster_id: [1; 32], roster: roster(5, &[1, 2, 3]) }));
        let problem = |version| {
            let refusal = admission.check(&hello(4, roster(version, &[1, 2, 4]), 0), &key(4)).unwrap_err();
            RelayProblem::of(&refusal.message)
        };
        assert_eq!([problem(6), problem(4)], [Some(RelayProblem::StaleMembers), None]);
    }

    #[test]
    fn a_restarted_relay_takes_the_faults_before_it_opens() {
        let members = [1, 2, 3, 4, 5];
        let mut admission = Admission::new(Some(Bank { cluster_id: [1; 32], roster: roster(1, &members) }));
        for number in [1, 2] {
            assert_eq!(admission.told(number, &hello(number, roster(1, &members), 8)), Agreed::default());
            assert!(!admission.is_open());
        }
        let agreed = admission.told(3, &hello(3, roster(1, &members), 8));
        assert_eq!(agreed.faults.unwrap().version, 8);
        assert!(admission.is_open());
        // One member cannot order any.
        let lie = Faults { version: 99, set: Vec::new() };
        assert_eq!(admission.told_faults(1, lie), Agreed::default());
    }
}
