//! The one record of progress while a machine becomes a member.
//!
//! It lies in the data directory's staging area. A ledger's new identity and the record of it are therefore on the same
//! disk, and are present or unmounted together. `raftbankd` removes its own record when the data directory is complete.
//! `bankctl` writes its record first, and removes it once the rest of the machine is set up.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use raftbank_os::file::sync_dir;
use raftbank_os::write::{Owner, replace};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::data_dir::{self, STAGING};

/// Where a new data directory gets its chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// A genesis file.
    Genesis,
    /// A join file, perhaps with a copy of another member's files.
    Invitation,
    /// This member's own data.
    OwnData,
    /// A backup, perhaps with such a copy.
    Backup,
    /// An export.
    Export,
    /// A data directory or an export of format 3.
    Format3,
}

/// The making of a member, from its first change until its last.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Job {
    /// Where the chain comes from.
    pub source: Source,
    /// How far it has come.
    pub stage: Stage,
    /// Set if `bankctl` runs it.
    pub task: Option<Task>,
}

/// How far a [`Job`] has come.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Stage {
    /// The data directory is unchanged, so the job can start over or be given up.
    Building,
    /// The new files are complete, and are moving into place. The job can only be finished.
    Swapping(Made),
    /// The data directory is complete.
    Made(Made),
}

/// What `bankctl` does around the data directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Task {
    /// The command line that finishes it.
    pub command: String,
    /// Whether an old member's data may be set aside.
    pub replaces: bool,
    /// What it is.
    pub kind: TaskKind,
}

/// The commands of `bankctl` that make a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskKind {
    /// `cluster install`, of the bundle with this public key.
    Install([u8; 32]),
    /// `cluster recover`, with its own notes.
    Recover(Value),
}

/// The result of a job.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Made {
    /// The report for people.
    pub text: String,
    /// The report for programs.
    pub json: Value,
    /// Set if the ledger has a new identity.
    pub recovery: Option<Recovery>,
    /// The suffix under which the old data is kept, if there was any.
    pub old_suffix: Option<String>,
    /// Where that is, once it has moved.
    pub old_data: Option<PathBuf>,
}

/// A ledger's change of identity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recovery {
    /// The new cluster's id.
    pub cluster: String,
    /// The old cluster's id.
    pub previous_cluster: String,
    /// The last block that was kept.
    pub height: u64,
    /// Its time in Unix milliseconds.
    pub time_ms: u64,
}

impl Job {
    /// Reads the record in a data directory.
    ///
    /// # Errors
    /// It exists, and is unreadable or damaged.
    pub fn read(dir: &Path) -> io::Result<Option<Self>> {
        match fs::read(Self::path(dir)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Where the record is.
    pub fn path(dir: &Path) -> PathBuf {
        dir.join(STAGING).join("job")
    }

    /// Writes the record durably, and creates the data directory for it.
    ///
    /// # Errors
    /// The file system's.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        data_dir::create(&dir.join(STAGING))?;
        replace(&Self::path(dir), &serde_json::to_vec(self)?, Some(0o644), Owner::Writer)
    }

    /// Removes the staging area with the record. That must not happen while files are [moving](Stage::Swapping).
    ///
    /// # Errors
    /// The file system's.
    pub fn remove(dir: &Path) -> io::Result<()> {
        match fs::remove_dir_all(dir.join(STAGING)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| sync_dir(dir)),
        }
    }

    /// Whether it can only be finished.
    pub fn is_swapping(&self) -> bool {
        matches!(self.stage, Stage::Swapping(_))
    }

    /// Whether the directory waits for its ledger, so that no node may start on it.
    pub fn blocks(&self, dir: &Path) -> bool {
        self.is_swapping() || data_dir::lacks_ledger(dir)
    }

    /// Whether a job with another `source` must not take its place. An empty ledger must never stand in for one that is
    /// on its way.
    pub fn excludes(&self, source: Source, dir: &Path) -> bool {
        source != self.source && (self.is_swapping() || source == Source::Genesis && self.blocks(dir))
    }

    /// Says that it has not finished.
    pub fn problem(&self) -> String {
        let command = match (self.task.as_ref().map(|task| &task.kind), self.source) {
            (Some(TaskKind::Install(_)), _) => "bankctl cluster install",
            (Some(TaskKind::Recover(_)), _) => "bankctl cluster recover",
            (None, Source::Genesis | Source::Invitation) => "raftbankd --init",
            (None, Source::OwnData) => "raftbankd --refound",
            (None, Source::Backup) => "bankctl restore",
            (None, Source::Export) => "bankctl import",
            (None, Source::Format3) => "raftbankd --migrate",
        };
        format!("{command} has not finished on this machine")
    }

    /// Says how to finish it.
    pub fn remedy(&self, dir: &Path) -> String {
        let repeat = match &self.task {
            Some(task) => format!("unless it is still running, run as root: {}", task.command),
            None => "unless it is still running, repeat it with the same options".to_owned(),
        };
        let staging = dir.join(STAGING);
        match self.stage {
            Stage::Building => format!("{repeat}. To give it up instead: rm -r {}", staging.display()),
            Stage::Swapping(_) => repeat,
            Stage::Made(_) => format!("{repeat}. If you have finished it by hand: rm -r {}", staging.display()),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_ledger_is_kept_from_replacing_a_job_that_has_changed_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let restore = |stage| Job { source: Source::Backup, stage, task: None };
        let excluded =
            |job: Job| [Source::Genesis, Source::Invitation, Source::Backup].map(|it| job.excludes(it, dir.path()));
        assert_eq!(excluded(restore(Stage::Building)), [true, false, false]);
        assert_eq!(excluded(restore(Stage::Swapping(Made::default()))), [true, true, false]);
    }

    #[test]
    fn job_that_holds_old_data_is_never_to_be_removed() {
        let job = Job { source: Source::OwnData, stage: Stage::Swapping(Made::default()), task: None };
        assert!(!job.remedy(Path::new("data")).contains("rm "));
    }
}
