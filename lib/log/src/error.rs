//! Store errors, classified by how the process must react.

use std::io;
use std::path::{Path, PathBuf};

use crate::format::{FORMAT, FORMAT_MIN};

/// The remedy that every corruption error gives.
const REJOIN_ADVICE: &str = "keep the directory as evidence. If the other members still have a quorum, rebuild this node, \
     starting with `bankctl cluster add` on one of them. Otherwise run \
     `bankctl cluster recover` on a member that is intact, or restore a backup if none is (runbook.md, Lost or corrupt \
     disk)";

/// An error of the store. The variants differ in what the process must do, see [`StoreError::exit_code`].
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A read, write or sync failed (full disk, device error, read-only mount). Fatal: the disk's contents are unknown
    /// after a failed fsync, so this process never retries it.
    #[error("{what}: {source}")]
    Io {
        /// The operation and its path.
        what: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// Stored data is inconsistent, or acknowledged data is missing.
    #[error("corruption: {what}; {advice}")]
    Corrupt {
        /// The inconsistency, with its log index or path.
        what: String,
        /// The remedy.
        advice: String,
    },
    /// The data directory has an unsupported format. It was not modified.
    #[error(
        "the data directory {} has format {found}, but this program reads formats {FORMAT_MIN} to {FORMAT}: it was \
         written by {} version of raftbank. Run that version, or move the directory aside and re-add this node \
         (`bankctl cluster add` with its name); the directory was not modified",
        dir.display(), if *found > FORMAT { "a newer" } else { "an older" }
    )]
    Format {
        /// The data directory.
        dir: PathBuf,
        /// The format recorded in `meta`.
        found: u32,
    },
    /// An intact record uses a verb or a feature level that this build does not know.
    #[error("record {index} in the data directory {} was {why}. Run the version that wrote it", dir.display())]
    Newer {
        /// The data directory.
        dir: PathBuf,
        /// The record's log index.
        index: u64,
        /// The unsupported feature.
        why: String,
    },
    /// The data directory belongs to another cluster or node.
    #[error(
        "the data directory {} has {what} {found}, but this node expects {expected}; check data_dir, id and genesis \
         in the configuration",
        dir.display()
    )]
    Mismatch {
        /// The data directory.
        dir: PathBuf,
        /// Which property differs: `cluster id` or `node id`.
        what: &'static str,
        /// The configured value.
        expected: String,
        /// The stored value.
        found: String,
    },
    /// Another process, or another handle in this one, has the data directory open.
    #[error(
        "the data directory {} is in use by another process; stop it first, since two nodes cannot share a directory",
        dir.display()
    )]
    InUse {
        /// The data directory.
        dir: PathBuf,
    },
    /// The data directory does not exist, or its creation did not finish.
    #[error(
        "no data directory found at {}; check that its disk is mounted. If this member has run before, rebuild it \
         (runbook.md, Lost or corrupt disk). To set up a node that has never run, see installation.md",
        dir.display()
    )]
    Missing {
        /// The data directory.
        dir: PathBuf,
    },
    /// A data directory cannot be created, because the path is not empty.
    #[error(
        "{} already contains data and was not modified; to start over, move it aside first",
        dir.display()
    )]
    AlreadyThere {
        /// The data directory.
        dir: PathBuf,
    },
}

impl StoreError {
    /// Returns the daemon's exit code: 7 for I/O, 6 for corruption, 2 for usage errors, 1 for transient ones.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            StoreError::Io { .. } => 7,
            StoreError::Corrupt { .. } => 6,
            // A killed process holds the lock until its hung I/O returns, so a supervisor should retry.
            StoreError::InUse { .. } => 1,
            StoreError::Format { .. }
            | StoreError::Newer { .. }
            | StoreError::Mismatch { .. }
            | StoreError::Missing { .. }
            | StoreError::AlreadyThere { .. } => 2,
        }
    }

    /// Creates a corruption error with the standard remedy.
    pub fn corrupt(what: impl Into<String>) -> StoreError {
        StoreError::Corrupt { what: what.into(), advice: REJOIN_ADVICE.to_owned() }
    }

    /// Creates an I/O error for `operation` on `path`.
    pub fn io(operation: &str, path: &Path, source: io::Error) -> StoreError {
        StoreError::Io { what: format!("{operation} {}", path.display()), source }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_exit_codes_and_name_the_directory() {
        let dir = PathBuf::from("/some/dir");
        let mismatch = StoreError::Mismatch {
            dir: dir.clone(),
            what: "node id",
            expected: "n1".to_owned(),
            found: "n2".to_owned(),
        };
        let text = mismatch.to_string();
        assert!(text.contains("n1"));
        assert!(text.contains("n2"));
        assert!(text.contains("/some/dir"));
        assert_eq!(mismatch.exit_code(), 2);
        for (error, exit_code) in [
            (StoreError::InUse { dir: dir.clone() }, 1),
            (StoreError::Missing { dir: dir.clone() }, 2),
            (StoreError::AlreadyThere { dir: dir.clone() }, 2),
        ] {
            assert_eq!(error.exit_code(), exit_code);
            assert!(error.to_string().contains("/some/dir"));
        }
        let full = io::Error::from(io::ErrorKind::StorageFull);
        assert_eq!(StoreError::io("writing", &dir, full).exit_code(), 7);
        let corrupt = StoreError::corrupt("record 3 is unreadable");
        assert_eq!(corrupt.exit_code(), 6);
        assert!(corrupt.to_string().contains("bankctl cluster add"));
    }
}
