//! Decides whether the chosen source is the right one to recover from. It reads and changes nothing.

use std::path::PathBuf;

use raftbank_api::survivor::LogEnd;
use raftbank_client::when;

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
    Backup(PathBuf),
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
    /// With the evidence.
    HasLeader(String),
    /// The relay at this address has its secret, but another identity. Only a refound brings that about.
    HasSuccessor(String),
    /// The relay at this address has another secret, as after a restore.
    MayHaveSuccessor(String),
    /// It has no leader, but enough of its voters are left to elect one.
    HasQuorum,
    NoLeaderHeard,
    /// This machine's member was removed, so it hears nobody.
    HasRemovedMember,
    /// This machine has no member that could listen.
    Unknown,
}

/// Why a recovery would fork the ledger or lose payments.
#[derive(Debug, PartialEq, Eq)]
pub enum Objection<'a> {
    Leader(&'a str),
    /// With the address of the other cluster's relay.
    Successor(&'a str),
    Fenced,
    Behind(&'a Source),
}

impl Place {
    pub fn name(&self) -> String {
        match self {
            Self::Own(name) | Self::Peer(name) => name.clone(),
            Self::Backup(dir) => format!("the backup {}", dir.display()),
        }
    }
}

impl Comparison {
    pub fn origin(&self) -> Origin {
        if matches!(self.place, Place::Backup(_)) { Origin::Backup } else { Origin::Member }
    }

    pub fn objection(&self) -> Option<Objection<'_>> {
        match &self.old_cluster {
            OldCluster::HasLeader(evidence) => return Some(Objection::Leader(evidence)),
            OldCluster::HasSuccessor(relay) => return Some(Objection::Successor(relay)),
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
        best.map(Objection::Behind)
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
            OldCluster::HasLeader(_) | OldCluster::HasSuccessor(_) | OldCluster::NoLeaderHeard => {}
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
            let time_ms = end.time_ms.filter(|time_ms| Some(*time_ms) > self.end.time_ms)?;
            return Some(format!(
                "{name} belongs to another cluster, and has a later block, made at {}. If this ledger has already \
                 been recovered, that cluster is the current one",
                when::local(time_ms)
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
        Source { place: Place::Backup("b".into()), cluster_id: Some(cluster_id), ..peer("", Condition::Usable, height) }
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
    }

    #[test]
    fn later_blocks_that_no_recovery_can_use_get_a_warning() {
        for (source, words) in [
            (peer("n2", Condition::Unreachable, 12), "had committed block 12"),
            (peer("n2", Condition::Fenced, 12), "is fenced"),
            (peer("n2", Condition::Forked, 9), "other blocks"),
            (peer("n2", Condition::Unreadable("no disk".to_owned()), 0), "no disk"),
            (backup([2; 32], 11), "belongs to another cluster"),
        ] {
            let comparison = beside(&[source]);
            assert_eq!(comparison.objection(), None, "{words}");
            assert!(comparison.warnings().concat().contains(words), "{words}");
        }
    }

    #[test]
    fn longer_backup_from_before_an_earlier_restore_is_ignored() {
        let earlier = Source { end: Some(LogEnd { time_ms: Some(5), ..end(99) }), ..backup([2; 32], 99) };
        let comparison = beside(&[earlier]);
        assert_eq!(comparison.objection(), None);
        assert_eq!(comparison.warnings(), [""; 0]);
    }
}
