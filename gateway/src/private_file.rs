//! Writes the files that only the gateway's user may read.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;

use atomic_write_file::AtomicWriteFile;
use atomic_write_file::unix::OpenOptionsExt as _;

/// Replaces a file atomically and durably. If root writes it, it is handed to the directory's owner, so that the
/// gateway's user can still read it.
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // By default the crate copies mode and owner from the old file, which a restore may have left wrong.
    let mut file = AtomicWriteFile::options().mode(0o600).preserve_mode(false).preserve_owner(false).open(path)?;
    let (owner, created) = (fs::metadata(directory)?, file.metadata()?);
    if (owner.uid(), owner.gid()) != (created.uid(), created.gid()) && created.uid() == 0 {
        fchown(file.as_file(), Some(owner.uid()), Some(owner.gid()))?;
    }
    file.write_all(text.as_bytes())?;
    file.commit()
}
