//! The record of a recovery, from its confirmation until its report is printed.
//!
//! It does not say whether the identity has changed, because a kill could come between that change and the record. The
//! data directory itself is the evidence.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftbank_api::survivor::LogEnd;
use raftbank_os::file::sync_dir;
use raftbank_os::write::{Owner, replace_private};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::RecoverArgs;
use super::comparison::{Comparison, Condition, Place, Source};
use super::local_node::{LocalNode, NodeState};
use crate::commands::cluster::deployment::address::Placement;
use crate::commands::cluster::deployment::bundle::{Bundle, unwritable};
use crate::commands::cluster::deployment::config::ETC;
use crate::failure::Failure;
use crate::local::files::{self, FileError};
use crate::local::recovery::JOURNAL_FILE;

/// Only root can read it, because a bundle holds a private key. It has no `Debug` for the same reason.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Journal {
    /// The command that finishes the recovery.
    pub command: String,
    /// Where the keys file and the bundles go.
    pub dir: PathBuf,
    /// As the operator has named them.
    pub members: Vec<Placement>,
    /// The cluster that is recovered.
    pub previous_cluster: String,
    /// The last block that is kept.
    pub height: u64,
    pub time_ms: Option<u64>,
    /// The cluster of the data that this machine had at the confirmation.
    replaced_cluster: Option<String>,
    /// The directory of `--from-backup`, without symbolic links.
    from_backup: Option<PathBuf>,
    /// The member that a restore replaces. If the restore fails, the next backup must be compared with it too.
    replaced_member: Option<ReplacedMember>,
    /// The members that were confirmed to be lost.
    lost: Option<Vec<String>>,
    /// The new cluster, once its node has started.
    pub cluster: Option<String>,
    /// This machine's bundle, for a restore.
    pub bundle: Option<Bundle>,
    /// Where the old data directory is kept.
    pub old_data: Option<PathBuf>,
    /// The JSON report of this run's restore. It can be large, so it is not stored.
    #[serde(skip)]
    pub restore_report: Option<Value>,
}

#[derive(Clone, Serialize, Deserialize)]
struct ReplacedMember {
    name: String,
    cluster_id: [u8; 32],
    end: LogEnd,
}

impl ReplacedMember {
    fn of(source: &Source) -> Option<Self> {
        match (&source.place, &source.condition) {
            (Place::Own(name) | Place::SetAside(name), Condition::Usable) => {
                Some(Self { name: name.clone(), cluster_id: source.cluster_id?, end: source.end? })
            }
            _ => None,
        }
    }
}

fn resolved(dir: &Path) -> PathBuf {
    dir.canonicalize().unwrap_or_else(|_| dir.to_owned())
}

impl Journal {
    pub fn new(
        args: &RecoverArgs,
        node: &LocalNode,
        comparison: &Comparison,
        state: &NodeState,
    ) -> Result<Self, Failure> {
        let dir = std::env::current_dir().map_err(|error| unwritable(Path::new("."), &error))?;
        Ok(Self {
            command: args.command(node),
            dir,
            members: args.members.clone(),
            from_backup: args.from_backup.as_deref().map(resolved),
            replaced_member: comparison.others.iter().find_map(ReplacedMember::of),
            previous_cluster: hex::encode(comparison.cluster_id),
            height: comparison.end.height,
            time_ms: comparison.end.time_ms,
            replaced_cluster: state.cluster(),
            lost: Some(comparison.silent.clone()),
            ..Self::default()
        })
    }

    pub fn read() -> Result<Option<Self>, Failure> {
        Self::read_in(Path::new(ETC)).map_err(|why| {
            Failure::usage("bad_config", why).hint("if bankctl status shows the new cluster, delete that file")
        })
    }

    fn read_in(etc: &Path) -> Result<Option<Self>, String> {
        let path = etc.join(JOURNAL_FILE);
        match files::text(&path) {
            Ok(text) => serde_json::from_str(&text).map_err(|_| format!("{} is damaged", path.display())),
            Err(FileError::Missing(_)) => Ok(None),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Returns once the journal is durable.
    pub fn write(&self) -> Result<(), Failure> {
        let path = Path::new(ETC).join(JOURNAL_FILE);
        let text = serde_json::to_vec(self).map_err(|error| unwritable(&path, &error.into()))?;
        replace_private(&path, &text, Owner::Writer).map_err(|error| unwritable(&path, &error))
    }

    pub fn remove() -> Result<(), Failure> {
        let path = Path::new(ETC).join(JOURNAL_FILE);
        match std::fs::remove_file(&path).and_then(|()| sync_dir(Path::new(ETC))) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(unwritable(&path, &error)),
            _ => Ok(()),
        }
    }

    /// Whether the machine had no member that the recovery could read.
    pub fn is_blank_machine(&self) -> bool {
        self.replaced_cluster.is_none() && self.replaced_member.is_none() && self.old_data.is_none()
    }

    /// The member that this machine had before the restore began.
    pub fn set_aside_member(&self) -> Option<Source> {
        let ReplacedMember { name, cluster_id, end } = self.replaced_member.clone()?;
        let place = Place::SetAside(name);
        Some(Source { place, condition: Condition::Usable, cluster_id: Some(cluster_id), end: Some(end) })
    }

    /// The members that did not answer when this restore of `cluster_id` began, if the member that listened for them is
    /// gone by now. The command that was confirmed then must still finish the restore.
    pub fn silent_members(&self, state: &NodeState, cluster_id: [u8; 32]) -> Option<Vec<String>> {
        let is_same_restore = self.bundle.is_some() && self.previous_cluster == hex::encode(cluster_id);
        self.lost.clone().filter(|_| is_same_restore && !matches!(state, NodeState::Known(_)))
    }

    /// Once the new cluster exists, naming another backup cannot change its ledger.
    pub fn check_source(&self, from_backup: Option<&Path>, unit: &str) -> Result<(), Failure> {
        let Some(named) = from_backup else { return Ok(()) };
        if self.from_backup == Some(resolved(named)) {
            return Ok(());
        }
        let message = format!(
            "nothing was changed: an interrupted recovery has already made a new cluster from another source, with the \
             ledger up to block {}",
            self.height
        );
        Err(Failure::usage("already_recovered", message)
            .hint(format!("finish that recovery: {}", self.command))
            .then(format!("to replace its ledger afterwards, run systemctl stop {unit}, and repeat this command")))
    }

    /// The cluster that this recovery has made, as far as the journal or the node's data shows that.
    pub fn new_cluster(&self, state: &NodeState) -> Option<String> {
        let is_old =
            |cluster: &String| *cluster == self.previous_cluster || self.replaced_cluster.as_ref() == Some(cluster);
        self.cluster.clone().or_else(|| state.cluster().filter(|cluster| !is_old(cluster)))
    }

    /// Whether the node has its new identity, and the new cluster can serve, which the remaining steps need.
    pub fn can_be_finished(&self, state: &NodeState) -> bool {
        let NodeState::Known(report) = state else { return false };
        // This command adds members only after it has recorded the new cluster.
        let can_serve = report.is_sole_voter || self.cluster.is_some() && report.leader.is_some();
        can_serve && self.new_cluster(state) == state.cluster()
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::survivor::SurvivorReport;

    use super::*;

    fn id(cluster: u8) -> String {
        hex::encode([cluster; 32])
    }

    fn node(cluster: u8, is_sole_voter: bool, leader: Option<&str>) -> NodeState {
        let leader = leader.map(str::to_owned);
        NodeState::Known(SurvivorReport { cluster_id: [cluster; 32], is_sole_voter, leader, ..Default::default() })
    }

    #[test]
    fn interrupted_recovery_is_not_continued_with_another_backup() {
        let from_member = Journal::default();
        let from_backup = Journal { from_backup: Some("/no/backup".into()), ..Journal::default() };
        let code = |journal: &Journal, named: Option<&str>| {
            journal.check_source(named.map(Path::new), "raftbankd").err().map(|failure| failure.code)
        };
        assert_eq!(code(&from_member, None), None);
        assert_eq!(code(&from_backup, None), None);
        assert_eq!(code(&from_backup, Some("/no/backup")), None);
        assert_eq!(code(&from_member, Some("/no/backup")).as_deref(), Some("already_recovered"));
        assert_eq!(code(&from_backup, Some("/no/other")).as_deref(), Some("already_recovered"));
    }

    #[test]
    fn recovery_continues_only_with_the_identity_that_it_has_made() {
        // Cluster 1 is restored on a machine with data of cluster 2.
        let confirmed = Journal { previous_cluster: id(1), replaced_cluster: Some(id(2)), ..Journal::default() };
        assert!(!confirmed.can_be_finished(&NodeState::NoData));
        assert!(!confirmed.can_be_finished(&node(1, true, None)));
        assert!(!confirmed.can_be_finished(&node(2, true, None)), "the old data is still in place");
        assert!(confirmed.can_be_finished(&node(3, true, None)));
        assert!(!confirmed.can_be_finished(&node(3, false, None)), "the machine has joined another cluster since");

        let started = Journal { cluster: Some(id(3)), ..confirmed };
        assert!(started.can_be_finished(&node(3, true, None)));
        assert!(started.can_be_finished(&node(3, false, Some("n2 leads it"))), "bundles were installed meanwhile");
        assert!(!started.can_be_finished(&node(3, false, None)), "the new cluster has lost its quorum too");
        assert!(!started.can_be_finished(&node(4, true, None)));
    }
}
