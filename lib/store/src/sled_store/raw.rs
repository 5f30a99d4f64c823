//! Read access to the rows of a data directory in a format that the store does not interpret, for a migration.

use std::fs::{self, File, TryLockError};
use std::path::Path;

use raftbank_log::StoreError;

use super::layout::Layout;
use crate::sled_db::SledDb;

/// A key and its value.
type Row = (Vec<u8>, Vec<u8>);

/// A copy of a directory's sled database: opening sled writes to it. The original stays locked against its node.
pub struct RawRows {
    db: SledDb,
    _lock: File,
}

impl RawRows {
    /// Copies the database of `dir` to `scratch`, which must not exist, and opens it. The caller removes the copy.
    ///
    /// # Errors
    /// `InUse` while a node runs on it, `Corrupt`, `Io`.
    pub fn open(dir: &Path, scratch: &Path) -> Result<Self, StoreError> {
        let layout = Layout::new(dir);
        layout.check_sled()?;
        let path = layout.sled().join("db");
        let lock = File::open(&path).map_err(|error| StoreError::io("opening", &path, error))?;
        // Shared: it conflicts with sled's own lock, but not with another reader's.
        lock.try_lock_shared().map_err(|error| match error {
            TryLockError::WouldBlock => StoreError::InUse { dir: dir.to_owned() },
            TryLockError::Error(error) => StoreError::io("locking", &path, error),
        })?;
        crate::crashsafe::copy_tree(&layout.sled(), scratch)?;
        // The original may be an archive without write permissions.
        for (file, _) in crate::crashsafe::list(scratch)?.into_iter().filter(|(_, is_dir)| !is_dir) {
            fs::set_permissions(&file, std::os::unix::fs::PermissionsExt::from_mode(0o600))
                .map_err(|error| StoreError::io("setting the mode of", &file, error))?;
        }
        Ok(Self { db: SledDb::open_scratch(scratch, dir)?, _lock: lock })
    }

    /// Iterates over the rows from `first` to `last` inclusive, in key order.
    ///
    /// # Errors
    /// `Corrupt`, `Io`.
    pub fn scan(
        &self,
        first: &[u8],
        last: &[u8],
    ) -> Result<impl Iterator<Item = Result<Row, StoreError>> + use<>, StoreError> {
        let rows = self.db.tree().scan(first..=last)?;
        Ok(rows.map(|row| row.map(|(key, value)| (key.to_vec(), value.to_vec()))))
    }
}
