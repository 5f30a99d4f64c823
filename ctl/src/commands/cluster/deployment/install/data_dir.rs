//! Recognizes a node's data directory, and sets one aside.

use std::fs::{self, DirBuilder};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown};
use std::path::{Path, PathBuf};

use raftbank_os::time::{now_ms, utc_seconds};

use raftbank_os::file::{parent_dir, sync_dir};

/// Follows the name of whatever is set aside, and precedes the time.
pub const ASIDE: &str = ".old-";
/// What a refound or an interrupted join leaves beside a data directory.
const RETIRED_SUFFIXES: [&str; 3] = [".before-refounding", ".refounding", ".joining"];

/// Whether an entry of the state directory could be a node's. An empty directory may be a mount point, and one with
/// only `ranges` and `index` is a copy for `--from`.
pub fn is_data(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_retired = name.contains(ASIDE) || RETIRED_SUFFIXES.iter().any(|suffix| name.ends_with(suffix));
    let is_more_than_a_copy = |file: &Path| is_node_file(file) && !file.ends_with("ranges") && !file.ends_with("index");
    // The state directory may itself be a data directory.
    !is_retired && (is_more_than_a_copy(path) || entries(path).any(|entry| is_more_than_a_copy(&entry)))
}

/// Any file may have been lost, but a directory with none of these is not a node's.
pub fn is_node_file(path: &Path) -> bool {
    ["meta", "mark", "sled", "ranges", "index", "corrupt", "join"].iter().any(|name| path.ends_with(name))
}

/// The entries of a directory, except for the one that a new file system has.
pub fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let paths = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter(|path| !path.ends_with("lost+found"))
}

pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// The suffix for files that are set aside now.
pub fn aside_suffix() -> String {
    format!("{ASIDE}{}", utc_seconds(now_ms()).replace(['-', ':'], ""))
}

/// Moves a data directory within its file system, which takes no time and no space. Returns its new place.
pub fn set_aside(configured: &Path, suffix: &str) -> io::Result<PathBuf> {
    let dir = configured.canonicalize()?;
    let old = dir.metadata()?;
    let aside = with_suffix(&dir, suffix);
    match fs::rename(&dir, &aside) {
        Err(error) if error.kind() == ErrorKind::ResourceBusy => return empty_mount_point(&dir, suffix),
        moved => moved?,
    }
    // The service could not create the directory there.
    if configured.is_symlink() || parent_dir(&dir).metadata()?.uid() != old.uid() {
        DirBuilder::new().mode(0o750).create(&dir)?;
        chown(&dir, Some(old.uid()), Some(old.gid()))?;
    }
    sync_dir(parent_dir(&dir)).map(|()| aside)
}

/// A mount point cannot be renamed. `lost+found` is the one entry that a new data directory may have.
fn empty_mount_point(dir: &Path, suffix: &str) -> io::Result<PathBuf> {
    let aside = dir.join(format!("lost+found/data{suffix}"));
    DirBuilder::new().recursive(true).mode(0o700).create(&aside)?;
    let mut paths: Vec<_> = entries(dir).collect();
    // Last, so that a repeated run still recognizes the directory.
    paths.sort_by_key(|path| path.ends_with("meta"));
    for path in &paths {
        fs::rename(path, aside.join(path.file_name().unwrap_or_default()))?;
    }
    [&aside, parent_dir(&aside), dir].into_iter().try_for_each(sync_dir)?;
    Ok(aside)
}
