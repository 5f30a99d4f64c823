//! Decides whether the chosen source is the right one to recover from. It reads and changes nothing.

use std::path::PathBuf;

use raftbank_api::survivor::LogEnd;

/// Where the new cluster's ledger comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    Member,
    Backup,
}

/// A place that has the ledger, or had it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// This machine's member.
    Own(String),
    /// Another member.
    Peer(String),
    /// This machine's member, whose data an unfinished restore has set aside.
    SetAside(String),
    Backup {
        /// The path by which commands find this backup.
        path: PathBuf,
    },
}

/// Whether the new cluster could come from a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    Usable,
    /// An old copy or a clone of a member.
    Fenced,
    /// It has committed other blocks than this machine's member.
    Forked,
    Unreachable,
    /// It cannot be read, for this reason.
    Unreadable(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    pub place: Place,
    pub condition: Condition,
    /// Its cluster's id, if that is known.
    pub cluster_id: Option<[u8; 32]>,
    /// For an unreachable member, as it was last heard.
    pub end: Option<LogEnd>,
}

/// Everything that was found before the recovery.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The place to recover from.
    pub place: Place,
    pub is_fenced: bool,
    pub cluster_id: [u8; 32],
    pub end: LogEnd,
    pub others: Vec<Source>,
    pub old_cluster: OldCluster,
}

/// What this machine knows about the old cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OldCluster {
    /// This machine's member is its only voter, and is serving.
    IsLedFromHere,
    /// With the evidence.
    HasLeader(String),
    /// The relay at this address has its secret, but another identity. Only a refound brings that about.
    HasSuccessor(String),
    /// The relay at this address, or a node that connects to it, runs another release and cannot be asked.
    HasOtherVersion(String),
    /// The relay at this address has another secret, as after a restore.
    MayHaveSuccessor(String),
    /// It has no leader, but enough of its voters are left to elect one.
    HasQuorum,
    NoLeaderHeard,
    /// This machine's member reaches no relay.
    IsOutOfReach,
    /// This machine's member was removed, so the relays no longer connect it to the other members.
    HasRemovedMember,
    /// This machine has no member that could listen.
    Unknown,
}

/// Why a recovery would fork the ledger or lose payments.
#[derive(Debug, PartialEq, Eq)]
pub enum Objection<'a> {
    Serving,
    Leader(&'a str),
    /// With the address of the other cluster's relay.
    Successor(&'a str),
    /// With the address of the relay that shows it.
    OtherVersion(&'a str),
    Fenced,
    Behind(&'a Source),
    /// A source of another cluster is both longer and later.
    Outdated(&'a Source),
}

impl Place {
    pub fn name(&self) -> String {
        match self {
            Self::Own(name) | Self::Peer(name) => name.clone(),
            Self::SetAside(name) => format!("the old data of {name}"),
            Self::Backup { path } => format!("the backup {}", path.display()),
        }
    }
}

impl Source {
    pub fn unreadable(place: Place, why: String) -> Self {
        Self { place, condition: Condition::Unreadable(why), cluster_id: None, end: None }
    }

    pub fn height(&self) -> u64 {
        self.end.map_or(0, |end| end.height)
    }
}

impl Comparison {
    pub fn origin(&self) -> Origin {
        if matches!(self.place, Place::Backup { .. }) { Origin::Backup } else { Origin::Member }
    }

    pub fn objection(&self) -> Option<Objection<'_>> {
        match &self.old_cluster {
            OldCluster::IsLedFromHere => return Some(Objection::Serving),
            OldCluster::HasLeader(evidence) => return Some(Objection::Leader(evidence)),
            OldCluster::HasSuccessor(relay) => return Some(Objection::Successor(relay)),
            OldCluster::HasOtherVersion(relay) => return Some(Objection::OtherVersion(relay)),
            _ => {}
        }
        if self.is_fenced {
            return Some(Objection::Fenced);
        }
        // The best source, so that the operator is not sent on again from there. Members come first and win a tie.
        let mut best = None;
        let mut best_end = self.end;
        for source in self.same_cluster().filter(|source| source.condition == Condition::Usable) {
            if let Some(end) = source.end.filter(|end| end.is_ahead_of(&best_end)) {
                best = Some(source);
                best_end = end;
            }
        }
        let outdated =
            || self.others.iter().find(|source| self.is_longer_stranger(source) && self.is_later_stranger(source));
        best.map(Objection::Behind).or_else(|| outdated().map(Objection::Outdated))
    }

    /// What is suspicious, but may be intended.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        match &self.old_cluster {
            OldCluster::MayHaveSuccessor(relay) => warnings.push(format!(
                "the relay at {relay} no longer has this cluster's secret. If the ledger was restored there, there will \
                 be two ledgers. Check with bankctl status on that machine"
            )),
            OldCluster::HasRemovedMember => warnings.push(
                "this machine's member was removed. The cluster may be running without it, and may have many more \
                 blocks. Check with bankctl status on another machine"
                    .to_owned(),
            ),
            OldCluster::HasQuorum => warnings.push(
                "enough voters are left for a quorum, so the old cluster may need no recovery. Start this machine's \
                 node if it is stopped, and run bankctl status"
                    .to_owned(),
            ),
            OldCluster::Unknown => warnings.push(
                "this machine cannot tell whether the old cluster still runs. If it does, there will be two ledgers"
                    .to_owned(),
            ),
            OldCluster::IsOutOfReach => warnings.push(
                "this machine reaches no relay, so it cannot tell whether the other members are still running".to_owned(),
            ),
            _ => {}
        }
        warnings.extend(self.others.iter().filter_map(|source| self.warning_about(source)));
        warnings
    }

    fn warning_about(&self, source: &Source) -> Option<String> {
        let name = source.place.name();
        if let Condition::Unreadable(why) = &source.condition {
            return Some(format!("{name} was not compared: {why}"));
        }
        let end = source.end?;
        if source.cluster_id != Some(self.cluster_id) {
            let lead = match (self.is_longer_stranger(source), self.is_later_stranger(source)) {
                (true, false) => "more blocks",
                (false, true) => "a later block",
                // Both together are an objection.
                _ => return None,
            };
            return Some(format!(
                "{name} belongs to another cluster, and has {lead}. Make sure that the chosen cluster was production"
            ));
        }
        match source.condition {
            Condition::Forked => Some(format!(
                "{name} has committed other blocks, which the new cluster will lack (runbook.md, Forked ledger)"
            )),
            Condition::Fenced if end.is_ahead_of(&self.end) => {
                Some(format!("{name} is fenced, but has blocks up to {}, which the new cluster will lack", end.height))
            }
            Condition::Unreachable if end.committed > self.end.height => Some(format!(
                "{name} had committed block {} when it was last heard. The payments in the blocks after {} will be lost",
                end.committed, self.end.height
            )),
            _ => None,
        }
    }

    /// The members that may have stored later blocks.
    pub fn unreachable(&self) -> Vec<String> {
        let unreachable = self.others.iter().filter(|source| source.condition == Condition::Unreachable);
        unreachable.map(|source| source.place.name()).collect()
    }

    /// Whether a source of another cluster has more blocks. A restore may have dropped those on purpose.
    fn is_longer_stranger(&self, source: &Source) -> bool {
        source.cluster_id != Some(self.cluster_id) && source.height() > self.end.height
    }

    /// Whether a source of another cluster has a later block. An abandoned cluster may have run on.
    fn is_later_stranger(&self, source: &Source) -> bool {
        let times = source.end.and_then(|end| end.time_ms).zip(self.end.time_ms);
        source.cluster_id != Some(self.cluster_id) && times.is_some_and(|(theirs, ours)| theirs > ours)
    }

    fn same_cluster(&self) -> impl Iterator<Item = &Source> {
        self.others.iter().filter(|source| source.cluster_id == Some(self.cluster_id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: [u8; 32] = [1; 32];

    fn end(height: u64) -> LogEnd {
        LogEnd { height, term: 2, time_ms: Some(height * 1_000), committed: height }
    }

    fn peer(name: &str, condition: Condition, height: u64) -> Source {
        Source { place: Place::Peer(name.to_owned()), condition, cluster_id: Some(OURS), end: Some(end(height)) }
    }

    fn backup(cluster_id: [u8; 32], height: u64) -> Source {
        Source {
            place: Place::Backup { path: "b/1".into() },
            cluster_id: Some(cluster_id),
            ..peer("", Condition::Usable, height)
        }
    }

    /// n1 has ten blocks.
    fn beside(others: &[Source]) -> Comparison {
        Comparison {
            place: Place::Own("n1".to_owned()),
            is_fenced: false,
            cluster_id: OURS,
            end: end(10),
            others: others.to_vec(),
            old_cluster: OldCluster::NoLeaderHeard,
        }
    }

    #[test]
    fn longest_source_is_accepted_without_a_warning() {
        let others = [peer("n2", Condition::Usable, 10), peer("n3", Condition::Unreachable, 10), backup(OURS, 7)];
        let comparison = beside(&others);
        assert_eq!(comparison.objection(), None);
        assert_eq!(comparison.warnings(), [""; 0]);
        assert_eq!(comparison.unreachable(), ["n3"]);
    }

    #[test]
    fn operator_is_sent_to_the_source_with_the_most_blocks() {
        let others = [peer("n2", Condition::Usable, 11), peer("n3", Condition::Usable, 12), backup(OURS, 12)];
        assert_eq!(beside(&others).objection(), Some(Objection::Behind(&others[1])), "a member needs no replay");
        let others = [peer("n2", Condition::Usable, 11), backup(OURS, 12)];
        assert_eq!(beside(&others).objection(), Some(Objection::Behind(&others[1])));
    }

    #[test]
    fn leader_and_fence_come_before_any_comparison() {
        let comparison = Comparison { is_fenced: true, ..beside(&[backup(OURS, 12)]) };
        assert_eq!(comparison.objection(), Some(Objection::Fenced));
        let comparison = Comparison { old_cluster: OldCluster::HasLeader("n2 leads it".to_owned()), ..comparison };
        assert_eq!(comparison.objection(), Some(Objection::Leader("n2 leads it")));
        let comparison = Comparison { old_cluster: OldCluster::HasOtherVersion("relay:7400".to_owned()), ..comparison };
        assert_eq!(comparison.objection(), Some(Objection::OtherVersion("relay:7400")));
    }

    #[test]
    fn later_blocks_that_no_recovery_can_use_get_a_warning() {
        for (source, words) in [
            (peer("n2", Condition::Unreachable, 12), "had committed block 12"),
            (peer("n2", Condition::Fenced, 12), "is fenced"),
            (peer("n2", Condition::Forked, 9), "other blocks"),
            (peer("n2", Condition::Unreadable("no disk".to_owned()), 0), "no disk"),
            (Source { end: Some(LogEnd { height: 9, ..end(11) }), ..backup([2; 32], 9) }, "has a later block"),
            (Source { end: Some(LogEnd { height: 11, ..end(9) }), ..backup([2; 32], 9) }, "has more blocks"),
        ] {
            let comparison = beside(&[source]);
            assert_eq!(comparison.objection(), None, "{words}");
            assert!(comparison.warnings().concat().contains(words), "{words}");
        }
    }

    #[test]
    fn backup_of_another_cluster_matters_only_if_it_goes_further() {
        let earlier = beside(&[backup([2; 32], 9)]);
        assert_eq!(earlier.objection(), None);
        assert_eq!(earlier.warnings(), [""; 0]);
        let successor = [backup([2; 32], 11)];
        assert_eq!(beside(&successor).objection(), Some(Objection::Outdated(&successor[0])));
    }
}
