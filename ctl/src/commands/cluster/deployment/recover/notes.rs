//! What a recovery keeps in the record of its job, so that a repeated command can finish it.

use std::path::PathBuf;

use raftbank_member::job::{Job, Task, TaskKind};
use serde::{Deserialize, Serialize};

use crate::commands::cluster::deployment::address::Placement;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Notes {
    /// Where the keys file and the bundles go.
    pub dir: PathBuf,
    /// As the operator has named them.
    pub members: Vec<Placement>,
    /// Those whose bundles are written. The operator may have moved these away.
    pub bundled: Vec<Placement>,
    /// Set if the ledger comes from a backup.
    pub restore: Option<Restore>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Restore {
    /// The directory of `--from-backup`, without symbolic links.
    pub backup: PathBuf,
    /// `--to`, as a shell would get it.
    pub to: Option<String>,
    /// This machine's member.
    pub own: Placement,
}

impl Notes {
    /// The notes in a job, if it is a recovery.
    pub fn of(job: &Job) -> Option<Self> {
        let TaskKind::Recover(notes) = &job.task.as_ref()?.kind else { return None };
        Self::deserialize(notes).ok()
    }

    pub fn task(&self, command: String) -> Task {
        Task { command, replaces: true, kind: TaskKind::Recover(serde_json::to_value(self).unwrap_or_default()) }
    }

    /// Clients' retries would repeat the payments that were dropped.
    pub fn keeps_gateway_off(&self) -> bool {
        self.restore.as_ref().is_some_and(|restore| restore.to.is_some())
    }
}
