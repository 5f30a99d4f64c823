//! Admission control: the member list and the fault set, as a quorum of the members reports them.
//!
//! The relay has no configured member list. Each connecting node reports the members and the faults that it knows. A
//! single node may lie or be stale, so a report takes effect only when a quorum of voters agrees. After a restart the
//! relay forwards nothing until a quorum has reported, because an operator may have set faults on another relay
//! meanwhile.

use std::collections::BTreeMap;

use raftbank_api::relay_problem::{Reason, RelayProblem, RelayRefusal};
use raftbank_wire::admission::{ClusterInfo, Hello, Roster, RosterEntry};
use raftbank_wire::faults::Faults;

/// A connected node's latest report.
#[derive(Clone, Debug)]
struct NodeReport {
    cluster: ClusterInfo,
    faults: Faults,
}

/// The changes that a quorum has newly agreed on.
#[derive(Debug, Default, PartialEq)]
pub struct Agreed {
    /// The new member list.
    pub cluster: Option<ClusterInfo>,
    /// The new fault set.
    pub faults: Option<Faults>,
}

/// The admission state of the cluster that this relay serves.
#[derive(Debug, Default)]
pub struct Admission {
    cluster: Option<ClusterInfo>,
    /// Reports by member number.
    reports: BTreeMap<u16, NodeReport>,
    /// The version of the fault set in effect here.
    faults: u64,
    /// Whether a quorum has reported since the relay started.
    is_open: bool,
}

impl Admission {
    /// Starts with the stored cluster, if there is one.
    pub fn new(cluster: Option<ClusterInfo>) -> Self {
        Self { cluster, ..Self::default() }
    }

    /// Returns the cluster that the relay serves, once it is known.
    pub fn cluster(&self) -> Option<&ClusterInfo> {
        self.cluster.as_ref()
    }

    /// Whether the relay may forward frames.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Returns the member entry of a node that has proven that it holds `key`.
    ///
    /// # Errors
    /// The node belongs to another cluster, or is not a member of this one.
    pub fn check(&self, hello: &Hello, key: &[u8; 32]) -> Result<RosterEntry, RelayRefusal> {
        if self.cluster.as_ref().is_some_and(|cluster| cluster.cluster_id != hello.cluster_id) {
            let detail = "one of the two comes from a restore or --refound, or genesis.toml or relay.addresses differ between the nodes";
            return Err(RelayProblem::OtherCluster.refusal(detail));
        }
        // Until a cluster is known, a node is checked against its own list. That list takes effect only with a quorum.
        let roster = self.cluster.as_ref().map_or(&hello.roster, |cluster| &cluster.roster);
        let member = roster.members.iter().find(|member| member.number == hello.number && member.key == *key);
        member.cloned().ok_or_else(|| {
            let known = roster.version;
            let reported = hello.roster.version;
            if known < reported {
                RelayProblem::StaleMembers.refusal(&format!(
                    "its member list (version {known}) is older than this node's (version {reported}) and does not include this node"
                ))
            } else {
                let message = "this node's key is not in the member list: the node was removed or its key has changed. Run \
                               `bankctl member` on a current member to see the list";
                RelayRefusal::new(Reason::Delisted, message)
            }
        })
    }

    /// Records the members and faults in a connecting member's hello. Returns the resulting changes.
    pub fn report_hello(&mut self, number: u16, hello: &Hello) -> Agreed {
        let cluster = ClusterInfo { cluster_id: hello.cluster_id, roster: hello.roster.clone() };
        self.reports.insert(number, NodeReport { cluster, faults: hello.faults.clone() });
        self.agree()
    }

    /// Records a member's new member list.
    pub fn report_members(&mut self, number: u16, roster: Roster) -> Agreed {
        if let Some(report) = self.reports.get_mut(&number) {
            report.cluster.roster = roster;
        }
        self.agree()
    }

    /// Records a member's new fault set.
    pub fn report_faults(&mut self, number: u16, faults: Faults) -> Agreed {
        if let Some(report) = self.reports.get_mut(&number) {
            report.faults = faults;
        }
        self.agree()
    }

    /// Whether a connected quorum knows no newer faults than this relay, so that a command here builds on all earlier
    /// ones.
    pub fn has_current_faults(&self) -> bool {
        self.cluster
            .as_ref()
            .is_some_and(|cluster| self.has_quorum(&cluster.roster, |report| report.faults.version <= self.faults))
    }

    /// The names of the connected voters, if the relay serves this cluster and they are a quorum of it.
    pub fn connected_quorum(&self, cluster_id: [u8; 32]) -> Vec<String> {
        let Some(cluster) = self.cluster.as_ref().filter(|cluster| cluster.cluster_id == cluster_id) else {
            return Vec::new();
        };
        if !self.has_quorum(&cluster.roster, |_| true) {
            return Vec::new();
        }
        let voters = cluster.roster.members.iter().filter(|member| member.votes);
        voters.filter(|voter| self.reports.contains_key(&voter.number)).map(|voter| voter.name.clone()).collect()
    }

    /// Records the version of the faults that an operator has set here.
    pub fn set_faults_version(&mut self, version: u64) {
        self.faults = version;
    }

    /// Forgets the report of a disconnected member.
    pub fn forget(&mut self, number: u16) {
        self.reports.remove(&number);
    }

    fn agree(&mut self) -> Agreed {
        let mut agreed = Agreed::default();
        let version = self.cluster.as_ref().map_or(0, |cluster| cluster.roster.version);
        let newer = self.reports.values().map(|report| &report.cluster).find(|cluster| {
            let deciding = self.cluster.as_ref().map_or(&cluster.roster, |known| &known.roster);
            cluster.roster.version > version && self.has_quorum(deciding, |report| report.cluster == **cluster)
        });
        if let Some(cluster) = newer.cloned() {
            self.cluster = Some(cluster.clone());
            agreed.cluster = Some(cluster);
        }
        let Some(cluster) = &self.cluster else { return agreed };
        let newer = self.reports.values().map(|report| &report.faults).find(|faults| {
            faults.version > self.faults && self.has_quorum(&cluster.roster, |report| report.faults.is_same(faults))
        });
        if let Some(faults) = newer.cloned() {
            self.faults = faults.version;
            agreed.faults = Some(faults);
        }
        self.is_open |= self.has_quorum(&cluster.roster, |_| true);
        agreed
    }

    /// Whether the reports of a quorum of the voters in `roster` satisfy `matches`.
    fn has_quorum(&self, roster: &Roster, matches: impl Fn(&NodeReport) -> bool) -> bool {
        let voters = || roster.members.iter().filter(|member| member.votes);
        let agree = voters().filter(|member| self.reports.get(&member.number).is_some_and(&matches)).count();
        2 * agree > voters().count()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    /// A member list of voters with these numbers. Each key is derived from the number.
    fn roster(version: u64, numbers: &[u16]) -> Roster {
        let member =
            |number: &u16| RosterEntry { number: *number, name: format!("n{number}"), key: key(*number), votes: true };
        Roster { version, members: numbers.iter().map(member).collect() }
    }

    fn key(number: u16) -> [u8; 32] {
        [u8::try_from(number).unwrap(); 32]
    }

    fn hello(number: u16, roster: Roster, faults: u64) -> Hello {
        Hello {
            fenced: None,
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
    fn the_first_quorum_establishes_the_cluster() {
        let mut admission = Admission::default();
        let first = hello(1, roster(1, &[1, 2, 3]), 0);
        assert_eq!(admission.check(&first, &key(1)).unwrap().name, "n1");
        assert_eq!(admission.check(&first, &key(2)).unwrap_err().code(), "not_a_member");
        assert_eq!(admission.report_hello(1, &first), Agreed::default());
        // A node with a made-up member list.
        assert_eq!(admission.report_hello(9, &hello(9, roster(7, &[7, 8, 9]), 0)), Agreed::default());
        assert!(!admission.is_open());
        let agreed = admission.report_hello(2, &hello(2, roster(1, &[1, 2, 3]), 0));
        assert_eq!(agreed.cluster.unwrap().roster, roster(1, &[1, 2, 3]));
        assert!(admission.is_open());
        let other = Hello { cluster_id: [2; 32], ..hello(3, roster(1, &[1, 2, 3]), 0) };
        assert_eq!(admission.check(&other, &key(3)).unwrap_err().code(), "other_cluster");
        assert_eq!(
            admission.check(&hello(4, roster(2, &[1, 2, 3, 4]), 0), &key(4)).unwrap_err().code(),
            "not_a_member"
        );
    }

    #[test]
    fn a_roll_call_names_only_a_quorum_of_the_cluster_in_question() {
        let members = roster(5, &[1, 2, 3]);
        let mut admission = Admission::new(Some(ClusterInfo { cluster_id: [1; 32], roster: members.clone() }));
        admission.report_hello(2, &hello(2, members.clone(), 0));
        assert_eq!(admission.connected_quorum([1; 32]), [""; 0]);
        admission.report_hello(3, &hello(3, members, 0));
        assert_eq!(admission.connected_quorum([1; 32]), ["n2", "n3"]);
        assert_eq!(admission.connected_quorum([2; 32]), [""; 0]);
        admission.forget(2);
        assert_eq!(admission.connected_quorum([1; 32]), [""; 0]);
    }

    #[test]
    fn a_quorum_of_the_old_members_changes_the_list() {
        let cluster = ClusterInfo { cluster_id: [1; 32], roster: roster(5, &[1, 2, 3]) };
        let mut admission = Admission::new(Some(cluster));
        // A faulty member claims to be the only one.
        assert_eq!(admission.report_hello(1, &hello(1, roster(9, &[1]), 0)), Agreed::default());
        admission.report_hello(2, &hello(2, roster(5, &[1, 2, 3]), 0));
        assert!(admission.is_open());
        admission.report_hello(3, &hello(3, roster(5, &[1, 2, 3]), 0));
        assert_eq!(admission.report_members(2, roster(6, &[2, 3, 4])), Agreed::default());
        let agreed = admission.report_members(3, roster(6, &[2, 3, 4]));
        assert_eq!(agreed.cluster.unwrap().roster.version, 6);
        assert!(admission.check(&hello(4, roster(6, &[2, 3, 4]), 0), &key(4)).is_ok());
        assert!(admission.check(&hello(1, roster(6, &[2, 3, 4]), 0), &key(1)).is_err());
        // A stale report changes nothing.
        assert_eq!(admission.report_members(2, roster(5, &[1, 2, 3])), Agreed::default());
    }

    #[test]
    fn a_stale_list_is_distinguished_from_a_removed_member() {
        let admission = Admission::new(Some(ClusterInfo { cluster_id: [1; 32], roster: roster(5, &[1, 2, 3]) }));
        let problem = |version| {
            let refusal = admission.check(&hello(4, roster(version, &[1, 2, 4]), 0), &key(4)).unwrap_err();
            refusal.problem()
        };
        assert_eq!([problem(6), problem(4)], [Some(RelayProblem::StaleMembers), None]);
    }

    #[test]
    fn a_restarted_relay_adopts_the_faults_before_it_opens() {
        let members = [1, 2, 3, 4, 5];
        let mut admission = Admission::new(Some(ClusterInfo { cluster_id: [1; 32], roster: roster(1, &members) }));
        for number in [1, 2] {
            assert_eq!(admission.report_hello(number, &hello(number, roster(1, &members), 8)), Agreed::default());
            assert!(!admission.is_open());
        }
        let agreed = admission.report_hello(3, &hello(3, roster(1, &members), 8));
        assert_eq!(agreed.faults.unwrap().version, 8);
        assert!(admission.is_open());
        // A single member cannot set faults.
        let lie = Faults { version: 99, set: Vec::new() };
        assert_eq!(admission.report_faults(1, lie), Agreed::default());
    }
}
