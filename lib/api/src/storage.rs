//! The contents of a node's data directory.

use serde::{Deserialize, Serialize};

/// The response to `NodeRequest::Storage`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageReply {
    /// How many sealed log ranges there are.
    pub ranges: u64,
    /// Disk space of the log, sealed and active.
    pub log_bytes: u64,
    /// How many index segments there are.
    pub segments: u64,
    /// Disk space of the index and the snapshots.
    pub index_bytes: u64,
    /// The height of the newest state snapshot.
    pub snapshot_height: Option<u64>,
    /// The last complete scrub. Corruption of anything but snapshots would have stopped the node.
    pub last_scrub: Option<Scrub>,
    /// The configured time between two scrubs, in milliseconds.
    pub scrub_interval_ms: u64,
    /// Bytes read so far by the scrub that is running.
    pub scrubbing_bytes: Option<u64>,
    /// The last backup that was taken through this node and signed by a quorum.
    pub last_backup: Option<LastBackup>,
}

/// A finished backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastBackup {
    /// When it ended, in Unix milliseconds.
    pub finished_ms: u64,
    /// The height of its last block.
    pub height: u64,
}

/// When the backups that are taken through a node were last verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupVerification {
    /// When the last verification ended or, before the first, when the first backup did. In Unix milliseconds.
    pub time_ms: u64,
    /// Whether the backup was intact. `None` before the first verification.
    pub passed: Option<bool>,
}

/// A complete pass over all sealed files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scrub {
    /// When it ended, in Unix milliseconds.
    pub finished_ms: u64,
    /// How much it read.
    pub bytes: u64,
    /// How many snapshots it removed because they were corrupt.
    pub corrupt_snapshots: u64,
}

impl Scrub {
    /// A description of its findings.
    pub fn verdict(&self) -> String {
        match self.corrupt_snapshots {
            0 => "no corruption".to_owned(),
            count => format!("corrupt snapshots removed: {count}"),
        }
    }
}
