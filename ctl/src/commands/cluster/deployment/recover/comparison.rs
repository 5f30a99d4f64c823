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
    /// Everything that applies.
    pub old_cluster: Vec<OldCluster>,
    /// The old cluster's members that do not answer, and may be running without this machine.
    pub silent: Vec<String>,
}

/// Something that this machine knows about the old cluster.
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
    /// There are other members, and none of them is lost. They may elect a leader at any moment.
    AllAnswer,
    /// An earlier recovery on this machine has made the cluster with this id, and `--again` does not name it.
    Repeat(&'a str),
    /// With the address of the other cluster's relay.
    Successor(&'a str),
    /// With the address of the relay that shows it.
    OtherVersion(&'a str),
    Fenced,
    /// This machine's member was removed.
    Removed,
    Behind(&'a Source),
    /// A source of another cluster is both longer and later.
    Outdated(&'a Source),
}

impl Objection<'_> {
    /// `--force` cannot override a repeat, because it would be repeated with the rest of the command.
    pub fn can_be_forced(&self) -> bool {
        !matches!(self, Self::Repeat(_))
    }

    /// Whether it says that another cluster may be running, and not just that another source has more blocks.
    pub fn is_about_a_fork(&self) -> bool {
        !matches!(self, Self::Behind(_) | Self::Outdated(_))
    }
}

impl Place {
    pub fn name(&self) -> String {
        match self {
            Self::Own(name) | Self::Peer(name) => name.clone(),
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

    /// Every objection, the gravest first. `repeated` is the cluster that an earlier recovery has made, if this command
    /// may be a repeat of that one.
    pub fn objections<'a>(&'a self, repeated: Option<&'a str>) -> Vec<Objection<'a>> {
        let mut objections = Vec::new();
        for fact in &self.old_cluster {
            match fact {
                OldCluster::IsLedFromHere => objections.push(Objection::Serving),
                OldCluster::HasLeader(evidence) => objections.push(Objection::Leader(evidence)),
                OldCluster::HasSuccessor(relay) => objections.push(Objection::Successor(relay)),
                OldCluster::HasOtherVersion(relay) => objections.push(Objection::OtherVersion(relay)),
                _ => {}
            }
        }
        objections.extend(repeated.map(Objection::Repeat));
        if self.is_fenced {
            objections.push(Objection::Fenced);
        }
        if self.origin() == Origin::Member && self.old_cluster.contains(&OldCluster::HasRemovedMember) {
            objections.push(Objection::Removed);
        }
        let has_peers = self.others.iter().any(|source| matches!(source.place, Place::Peer(_)));
        if has_peers && self.silent.is_empty() && self.old_cluster.contains(&OldCluster::HasQuorum) {
            objections.push(Objection::AllAnswer);
        }
        objections.extend(self.sources_ahead().into_iter().map(Objection::Behind));
        let outdated =
            self.others.iter().filter(|source| self.is_longer_stranger(source) && self.is_later_stranger(source));
        objections.extend(outdated.map(Objection::Outdated));
        objections
    }

    /// The usable sources with newer blocks. The best comes first, so that the operator is not sent on again from there.
    /// Members are listed before backups, and so win a tie.
    fn sources_ahead(&self) -> Vec<&Source> {
        let mut ahead = Vec::new();
        let mut best_end = self.end;
        for source in self.same_cluster().filter(|source| source.condition == Condition::Usable) {
            let Some(end) = source.end else { continue };
            if end.is_ahead_of(&best_end) {
                best_end = end;
                ahead.insert(0, source);
            } else if end.is_ahead_of(&self.end) {
                ahead.push(source);
            }
        }
        ahead
    }

    /// What is suspicious, but may be intended.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for fact in &self.old_cluster {
            match fact {
                OldCluster::MayHaveSuccessor(relay) => warnings.push(format!(
                    "the relay at {relay} no longer has this cluster's secret. If the ledger was restored there, there \
                     will be two ledgers. Check with bankctl status on that machine"
                )),
                // For a recovery from that member, it is an objection.
                OldCluster::HasRemovedMember if self.origin() == Origin::Backup => warnings.push(
                    "this machine's member was removed. The cluster may be running without it, and may have many more \
                     blocks. Check with bankctl status on another machine"
                        .to_owned(),
                ),
                OldCluster::HasQuorum => warnings.push(
                    "enough voters are left for a quorum, so the old cluster may need no recovery. Start this \
                     machine's node if it is stopped, and run bankctl status"
                        .to_owned(),
                ),
                OldCluster::Unknown => warnings.push(
                    "this machine cannot tell whether the old cluster still runs. If it does, there will be two ledgers"
                        .to_owned(),
                ),
                OldCluster::IsOutOfReach => warnings.push(
                    "this machine reaches no relay, so it cannot tell whether the other members are still running"
                        .to_owned(),
                ),
                _ => {}
            }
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
            old_cluster: Vec::new(),
            silent: Vec::new(),
        }
    }

    #[test]
    fn longest_source_is_accepted_without_a_warning() {
        let others = [peer("n2", Condition::Usable, 10), peer("n3", Condition::Unreachable, 10), backup(OURS, 7)];
        let comparison = beside(&others);
        assert_eq!(comparison.objections(None), []);
        assert_eq!(comparison.warnings(), [""; 0]);
    }

    #[test]
    fn operator_is_sent_to_the_source_with_the_most_blocks() {
        let others = [peer("n2", Condition::Usable, 11), peer("n3", Condition::Usable, 12), backup(OURS, 12)];
        assert_eq!(beside(&others).objections(None)[0], Objection::Behind(&others[1]), "a member needs no replay");
        let others = [peer("n2", Condition::Usable, 11), backup(OURS, 12)];
        assert_eq!(beside(&others).objections(None)[0], Objection::Behind(&others[1]));
    }

    #[test]
    fn no_objection_hides_another() {
        let others = [peer("n2", Condition::Usable, 11), backup(OURS, 12), backup([2; 32], 13), backup([3; 32], 14)];
        let old_cluster = vec![
            OldCluster::HasLeader("n2 leads it".to_owned()),
            OldCluster::HasSuccessor("a:1".to_owned()),
            OldCluster::HasOtherVersion("c:1".to_owned()),
            OldCluster::MayHaveSuccessor("b:1".to_owned()),
            OldCluster::HasRemovedMember,
        ];
        let comparison = Comparison { is_fenced: true, old_cluster, ..beside(&others) };
        let expected = [
            Objection::Leader("n2 leads it"),
            Objection::Successor("a:1"),
            Objection::OtherVersion("c:1"),
            Objection::Repeat("0202"),
            Objection::Fenced,
            Objection::Removed,
            Objection::Behind(&others[1]),
            Objection::Behind(&others[0]),
            Objection::Outdated(&others[2]),
            Objection::Outdated(&others[3]),
        ];
        assert_eq!(comparison.objections(Some("0202")), expected);
        assert!(comparison.warnings().concat().contains("b:1"));
    }

    #[test]
    fn cluster_between_two_leaders_is_not_recovered() {
        let electing = |others: &[Source]| Comparison { old_cluster: vec![OldCluster::HasQuorum], ..beside(others) };
        let peers = [peer("n2", Condition::Usable, 10), peer("n3", Condition::Usable, 10)];
        assert_eq!(electing(&peers).objections(None), [Objection::AllAnswer]);
        assert_eq!(electing(&[]).objections(None), [], "the only member is stopped");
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
            assert_eq!(comparison.objections(None), [], "{words}");
            assert!(comparison.warnings().concat().contains(words), "{words}");
        }
    }

    #[test]
    fn backup_of_another_cluster_matters_only_if_it_goes_further() {
        let earlier = beside(&[backup([2; 32], 9)]);
        assert_eq!(earlier.objections(None), []);
        assert_eq!(earlier.warnings(), [""; 0]);
        let successor = [backup([2; 32], 11)];
        assert_eq!(beside(&successor).objections(None), [Objection::Outdated(&successor[0])]);
    }
}
