//! What can go wrong with a data folder, told apart by what must happen next.

use crate::meta::{FORMAT, FORMAT_MIN};
use std::{
    io,
    path::{Path, PathBuf},
};

/// What to do about a damaged folder: the same sentence wherever damage is found.
const REJOIN_ADVICE: &str = "move the directory aside and keep it as evidence, then re-add this node (run `bankctl member add` with its \
     name on another member); the node has made no attempt to repair it";

/// An error of the store. The variants differ in what the process must do, see [`StoreError::exit_code`].
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The operating system refused a read, a write or a sync (disk full, device error, read-only mount).
    /// Fatal: after a failed sync nobody knows what is on the disk, so it is never retried in this process.
    #[error("{what}: {source}")]
    Io {
        /// What was being done, with the path.
        what: String,
        /// The system's own error.
        source: io::Error,
    },
    /// What is stored contradicts itself or falls short of what was promised. Nothing is repaired.
    #[error("corruption: {what}; {advice}")]
    Corrupt {
        /// What was found, with index or path.
        what: String,
        /// How to get a healthy node again.
        advice: String,
    },
    /// The folder is of a format that this program does not know. Nothing in it was touched.
    #[error(
        "the data directory {} has format {found}, but this program reads formats {FORMAT_MIN} to {FORMAT}: it was \
         written by {} version of raftbank. Run that version, or move the directory aside and re-add this node \
         (`bankctl member add` with its name); the directory was not modified",
        dir.display(), if *found > FORMAT { "a newer" } else { "an older" }
    )]
    Format {
        /// The data folder.
        dir: PathBuf,
        /// What its file `meta` says.
        found: u32,
    },
    /// An intact record uses a verb or a feature level that this build does not know.
    #[error("record {index} in the data directory {} was {why}. Run the version that wrote it", dir.display())]
    Newer {
        /// The data directory.
        dir: PathBuf,
        /// The record.
        index: u64,
        /// What is unknown.
        why: String,
    },
    /// The folder belongs to another cluster or node.
    #[error(
        "the data directory {} has {what} {found}, but this node expects {expected}; check data_dir, id and genesis \
         in the configuration",
        dir.display()
    )]
    Mismatch {
        /// The data folder.
        dir: PathBuf,
        /// Which property differs: `cluster id` or `node id`.
        what: &'static str,
        /// What the configuration asks for.
        expected: String,
        /// What the folder says.
        found: String,
    },
    /// Another process (or another handle of this one) has the folder open.
    #[error(
        "the data directory {} is in use by another process; stop it first, since two nodes cannot share a directory",
        dir.display()
    )]
    InUse {
        /// The data folder.
        dir: PathBuf,
    },
    /// There is no data folder here, or its creation never finished.
    #[error(
        "no data directory found at {}; on an initial member, create it once with `raftbankd --init`; on a node \
         that joins later or has lost its disk, get a join file from `bankctl member add` and run `raftbankd --init \
         --join FILE`",
        dir.display()
    )]
    Missing {
        /// The data folder.
        dir: PathBuf,
    },
    /// A folder that is not empty stands where a new one should be made.
    #[error(
        "{} already contains data and was not modified; to start over, move it aside first",
        dir.display()
    )]
    AlreadyThere {
        /// The data folder.
        dir: PathBuf,
    },
}

impl StoreError {
    /// The exit code of the daemon for this error: 7 for the disk, 6 for corruption, 2 for wrong usage, 1 for what passes.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            StoreError::Io { .. } => 7,
            StoreError::Corrupt { .. } => 6,
            // A process that was killed keeps the folder until a hanging disk lets go of it: a supervisor tries again.
            StoreError::InUse { .. } => 1,
            StoreError::Format { .. }
            | StoreError::Newer { .. }
            | StoreError::Mismatch { .. }
            | StoreError::Missing { .. }
            | StoreError::AlreadyThere { .. } => 2,
        }
    }

    /// Corruption with the usual advice.
    pub fn corrupt(what: impl Into<String>) -> StoreError {
        StoreError::Corrupt { what: what.into(), advice: REJOIN_ADVICE.to_owned() }
    }

    /// An error of the operating system on `path`.
    pub fn io(doing: &str, path: &Path, source: io::Error) -> StoreError {
        StoreError::Io { what: format!("{doing} {}", path.display()), source }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_error_has_its_exit_code_and_names_the_folder() {
        let dir = PathBuf::from("/some/folder");
        let mismatch = StoreError::Mismatch {
            dir: dir.clone(),
            what: "node id",
            expected: "n1".to_owned(),
            found: "n2".to_owned(),
        };
        let text = mismatch.to_string();
        assert!(text.contains("n1") && text.contains("n2") && text.contains("/some/folder"));
        assert_eq!(mismatch.exit_code(), 2);
        for (error, exit_code) in [
            (StoreError::InUse { dir: dir.clone() }, 1),
            (StoreError::Missing { dir: dir.clone() }, 2),
            (StoreError::AlreadyThere { dir: dir.clone() }, 2),
        ] {
            assert_eq!(error.exit_code(), exit_code);
            assert!(error.to_string().contains("/some/folder"));
        }
        let full = io::Error::from(io::ErrorKind::StorageFull);
        assert_eq!(StoreError::io("writing", &dir, full).exit_code(), 7);
        let corrupt = StoreError::corrupt("record 3 is unreadable");
        assert_eq!(corrupt.exit_code(), 6);
        assert!(corrupt.to_string().contains("bankctl member add"));
    }
}
