//! A node's log, index and scrub.

use raftbank_api::{LastBackup, Scrub, StorageReply};

bodies! {
    /// What a node's data directory holds.
    struct StorageBody {
        /// Number of sealed log ranges.
        ranges: u64,
        /// Disk space of the log, sealed and active.
        log_bytes: u64,
        /// Number of index segments.
        segments: u64,
        /// Disk space of the index and the snapshots.
        index_bytes: u64,
        /// Height of the newest state snapshot, if there is one.
        snapshot_height: Option<u64>,
        /// The last complete scrub, if there was one.
        last_scrub: Option<ScrubBody>,
        /// Configured time between two scrubs, in milliseconds.
        scrub_interval_ms: u64,
        /// Bytes read so far, while a scrub is running.
        scrubbing_bytes: Option<u64>,
        /// The last backup through this node that a quorum signed, if there was one.
        last_backup: Option<BackupBody>,
    }

    /// A finished backup.
    struct BackupBody {
        /// When it ended, in Unix milliseconds.
        finished_ms: u64,
        /// Height of its last block.
        height: u64,
    }

    /// A complete scrub.
    struct ScrubBody {
        /// When it ended, in Unix milliseconds.
        finished_ms: u64,
        /// Bytes read.
        bytes: u64,
        /// Snapshots that it removed because they were corrupt.
        corrupt_snapshots: u64,
    }
}

impl From<&StorageReply> for StorageBody {
    fn from(storage: &StorageReply) -> Self {
        Self {
            ranges: storage.ranges,
            log_bytes: storage.log_bytes,
            segments: storage.segments,
            index_bytes: storage.index_bytes,
            snapshot_height: storage.snapshot_height,
            last_scrub: storage.last_scrub.map(|Scrub { finished_ms, bytes, corrupt_snapshots }| ScrubBody {
                finished_ms,
                bytes,
                corrupt_snapshots,
            }),
            scrub_interval_ms: storage.scrub_interval_ms,
            scrubbing_bytes: storage.scrubbing_bytes,
            last_backup: storage
                .last_backup
                .map(|LastBackup { finished_ms, height }| BackupBody { finished_ms, height }),
        }
    }
}
