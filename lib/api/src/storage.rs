//! The contents of a node's data directory.

use serde::{Deserialize, Serialize};

/// What a data directory holds, and how it is looked after.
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
    /// The usual time between the recent backups through this node. `None` until there have been several.
    pub backup_interval_ms: Option<u64>,
    /// The last verification of a backup. `None` if the node knows of neither a backup nor a verification.
    pub backup_verification: Option<BackupVerification>,
    /// The sealed ranges that were rewritten since an operator last acknowledged that.
    pub repairs: u64,
    /// The device number of the data directory's file system.
    pub device: u64,
    /// The free space that other files must leave there, so that the node can restart.
    pub reserve_bytes: u64,
}

/// What `bankctl backup` tells the node through which it works.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupEvent {
    /// A backup that is signed by a quorum has just finished.
    Taken {
        /// The height of its last block.
        height: u64,
    },
    /// The verification of a backup has just ended.
    Verified {
        /// Whether the backup was intact.
        passed: bool,
    },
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

/// With less free space, an operator should act.
pub const FREE_BYTES_WARNING: u64 = 1 << 30;
/// The space that a start needs beyond the copy of the active log range.
pub const START_SPARE_BYTES: u64 = 32 << 20;
/// The files and directories that a start creates, at most.
pub const START_INODES: u64 = 32;

impl StorageReply {
    /// The age at which the last backup is overdue: after two missed runs and a quarter of an hour, or 26 hours at most.
    pub fn backup_age_max_ms(&self) -> u64 {
        let by_schedule = |interval_ms: u64| interval_ms.saturating_mul(2).saturating_add(15 * 60_000);
        self.backup_interval_ms.map_or(u64::MAX, by_schedule).min(26 * 3_600_000)
    }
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
