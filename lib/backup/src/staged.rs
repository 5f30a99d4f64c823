//! Recognizes a data directory whose ledger has not arrived yet. It must not be taken for that of a new node.

use std::path::{Path, PathBuf};

/// The work of a restore, import, migration or join from a copy that is running or was interrupted.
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

    /// Returns `None` once the data directory is complete, whatever is left over.
    pub fn find(data_dir: &Path) -> Option<Self> {
        let name = data_dir.file_name().filter(|_| Self::lacks_ledger(data_dir))?;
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

    /// Whether a data directory is absent, empty or incomplete. False if this user cannot tell.
    pub fn lacks_ledger(data_dir: &Path) -> bool {
        data_dir.join("meta").try_exists().is_ok_and(|exists| !exists) || data_dir.join("creating").exists()
    }
}
