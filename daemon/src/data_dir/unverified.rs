//! The file `unverified`, which marks a data directory whose history was adopted, until a full verification has passed.

use std::io::ErrorKind;
use std::path::Path;

use raftbank_service::Failure;

const NAME: &str = "unverified";

/// Marks the directory durably.
pub fn set(dir: &Path) -> Result<(), Failure> {
    super::write_new(dir, NAME, b"")
}

/// Whether the verification is still due.
pub fn is_set(dir: &Path) -> bool {
    super::exists(&dir.join(NAME))
}

/// Needs no sync: if the file comes back, the node only verifies again.
pub fn clear(dir: &Path) {
    let path = dir.join(NAME);
    match std::fs::remove_file(&path) {
        Ok(()) => tracing::info!("the history that this node has adopted has passed its full verification"),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => tracing::warn!("cannot remove {}, so the next start verifies again: {error}", path.display()),
    }
}
