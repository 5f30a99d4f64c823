//! Recognizes a data directory without opening its store.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown};
use std::path::{Path, PathBuf};

use raftbank_os::file::{parent_dir, read_prefix, sync_dir};
use raftbank_os::time::utc_seconds;

/// The store's first file. A directory without it has no ledger.
pub const META: &str = "meta";
/// How that file begins in format 3.
pub const FORMAT3_PREFIX: &[u8] = b"RAFTBANK\0\0\0\x03";
/// The copy of the join file, on a member that was added later.
pub const JOIN: &str = "join";
/// Block 0, on a member that has no genesis file.
pub const BLOCK_0: &str = "block0";
/// Has the files of a [`Job`](crate::job::Job) until it is finished.
pub const STAGING: &str = ".staging";
/// The only entry in the root of a fresh file system. It belongs to the volume, and not to the node.
pub const LOST_AND_FOUND: &str = "lost+found";
/// The suffix of the data that `raftbankd --refound` has replaced.
pub const BEFORE_REFOUNDING: &str = "before-refounding";
/// Begins the suffix of anything else that was replaced.
const OLD: &str = "old-";

/// Whether a data directory is absent or has no ledger. False if this user cannot tell.
pub fn lacks_ledger(dir: &Path) -> bool {
    dir.join(META).try_exists().is_ok_and(|exists| !exists)
}

/// Whether the node has joined, or was restored or migrated, and so needs no genesis file.
pub fn has_block_0(dir: &Path) -> bool {
    [JOIN, BLOCK_0].iter().any(|name| dir.join(name).exists())
}

/// Whether it has format 3, which must be migrated. The checksum tells that from a damaged later format.
pub fn is_format3(dir: &Path) -> bool {
    let meta = read_prefix(&dir.join(META), 4_096).unwrap_or_default();
    let Some((body, crc)) = meta.split_last_chunk() else { return false };
    body.starts_with(FORMAT3_PREFIX) && crc32fast::hash(body) == u32::from_be_bytes(*crc)
}

/// The entries of a directory that are not the volume's, a job's, or old data that is kept inside. [`META`] comes first.
///
/// # Errors
/// The directory exists, and cannot be listed.
pub fn contents(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        entries => entries?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?,
    };
    paths.retain(|path| !path.ends_with(LOST_AND_FOUND) && !path.ends_with(STAGING) && !is_set_aside(path));
    paths.sort_by_key(|path| !path.ends_with(META));
    Ok(paths)
}

/// The suffix for what is set aside at this time.
pub fn old_suffix(time_ms: u64) -> String {
    format!("{OLD}{}", utc_seconds(time_ms).replace(['-', ':'], ""))
}

/// Returns `path.suffix`.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    // Going through the components drops a trailing slash.
    let mut name = path.components().as_path().as_os_str().to_owned();
    name.push(format!(".{suffix}"));
    name.into()
}

/// Whether this is old data that a job has set aside.
pub fn is_set_aside(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let suffix = name.rsplit('.').next().unwrap_or_default();
    suffix == BEFORE_REFOUNDING || suffix.strip_prefix(OLD).is_some_and(|time| time.ends_with('Z'))
}

/// Creates a directory and its missing parents durably. Root gives each to the owner of its parent.
///
/// # Errors
/// The file system's.
pub fn create(dir: &Path) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    let parent = parent_dir(dir);
    create(parent)?;
    DirBuilder::new().recursive(true).mode(0o750).create(dir)?;
    if rustix::process::geteuid().is_root() {
        let parent = fs::metadata(parent)?;
        chown(dir, Some(parent.uid()), Some(parent.gid()))?;
    }
    sync_dir(parent)
}
