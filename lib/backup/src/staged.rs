//! Recognizes a data directory whose ledger has not arrived yet. It must not be taken for that of a new node.

use std::path::{Path, PathBuf};

/// The work of a restore, import, migration, `--refound` or join from a copy that is running or was interrupted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Staged {
    /// The operation, as in "the restore".
    pub operation: &'static str,
    /// Where it builds the data directory.
    pub dir: PathBuf,
}

impl Staged {
    /// The staging area inside a data directory that already exists. Otherwise it is beside it, with a suffix.
    pub const INSIDE: &str = ".staging";
    /// Inside the data directory: collects the old files during a `--refound`.
    pub const REFOUND_OLD: &str = ".refound-old";
    /// Inside the data directory: has the new files during a `--refound`, once the old ones are out of their way.
    pub const REFOUND_READY: &str = ".refound-ready";

    /// Returns `None` once the data directory is complete, whatever is left over.
    pub fn find(data_dir: &Path) -> Option<Self> {
        let name = data_dir.file_name().filter(|_| Self::lacks_ledger(data_dir))?;
        if Self::is_refound_unfinished(data_dir) {
            return Some(Self { operation: "--refound", dir: data_dir.to_owned() });
        }
        let beside = |suffix: &str| data_dir.with_file_name([name, suffix.as_ref()].join(".".as_ref()));
        let areas = [
            ("restore", beside("restoring")),
            ("import", beside("importing")),
            ("migration", beside("migrating")),
            ("join", beside("joining")),
            ("restore, import, migration or join", data_dir.join(Self::INSIDE)),
        ];
        areas.into_iter().find(|(_, dir)| dir.is_dir()).map(|(operation, dir)| Self { operation, dir })
    }

    /// Whether a `--refound` has begun to move the files of a data directory, and has not finished.
    pub fn is_refound_unfinished(data_dir: &Path) -> bool {
        data_dir.join(Self::REFOUND_OLD).join("meta").exists() || data_dir.join(Self::REFOUND_READY).exists()
    }

    /// Whether a data directory is absent, empty or incomplete. False if this user cannot tell.
    pub fn lacks_ledger(data_dir: &Path) -> bool {
        data_dir.join("meta").try_exists().is_ok_and(|exists| !exists) || data_dir.join("creating").exists()
    }
}
