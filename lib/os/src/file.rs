//! Bounded reads and directory syncs. A path from a user may name a huge or endless file, such as `/dev/zero`.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// Reads the first `bytes_max` bytes of a file, and ignores the rest. To detect a file that is too long, ask for one
/// byte more than is allowed.
///
/// # Errors
/// The file cannot be opened or read.
pub fn read_prefix(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    read_prefix_from(&mut File::open(path)?, bytes_max)
}

/// Like [`read_prefix`], for an input that is already open.
///
/// # Errors
/// The input cannot be read.
pub fn read_prefix_from(input: &mut dyn Read, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a whole text file, or returns `None` if it is longer than `bytes_max`.
///
/// # Errors
/// The file cannot be opened or read, or what was read is not UTF-8.
pub fn read_text(path: &Path, bytes_max: u64) -> io::Result<Option<String>> {
    read_text_from(&mut File::open(path)?, bytes_max)
}

/// Like [`read_text`], for a file that is invalid if it is too long.
///
/// # Errors
/// As [`read_text`], or the file is longer than `bytes_max`.
pub fn read_short_text(path: &Path, bytes_max: u64) -> io::Result<String> {
    read_text(path, bytes_max)?.ok_or_else(|| too_long(bytes_max))
}

/// Like [`read_short_text`], for any bytes.
///
/// # Errors
/// The file cannot be opened or read, or is longer than `bytes_max`.
pub fn read_short(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let bytes = read_prefix(path, bytes_max.saturating_add(1))?;
    if bytes.len() as u64 > bytes_max { Err(too_long(bytes_max)) } else { Ok(bytes) }
}

fn too_long(bytes_max: u64) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the file is longer than {bytes_max} bytes"))
}

/// Like [`read_text`], for an input that is already open.
///
/// # Errors
/// The input cannot be read, or what was read is not UTF-8.
pub fn read_text_from(input: &mut dyn Read, bytes_max: u64) -> io::Result<Option<String>> {
    let mut text = String::new();
    input.take(bytes_max.saturating_add(1)).read_to_string(&mut text)?;
    Ok((text.len() as u64 <= bytes_max).then_some(text))
}

/// Makes the names in a directory durable. A new or renamed file survives a power cut only after this.
///
/// # Errors
/// The directory cannot be opened or synced.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// The directory that holds `path`. Unlike [`Path::parent`], it can be opened for a bare name too.
pub fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The directory for temporary files of any size: `$TMPDIR`, or else `/var/tmp`, because `/tmp` is often in memory.
pub fn scratch_dir() -> PathBuf {
    if let Some(dir) = std::env::var_os("TMPDIR").filter(|dir| !dir.is_empty()) {
        return dir.into();
    }
    // A container with a read-only root may have only `/tmp`.
    if rustix::fs::access("/var/tmp", rustix::fs::Access::WRITE_OK).is_ok() { "/var/tmp" } else { "/tmp" }.into()
}

/// Tells this process's temporary directories from those of all others.
pub fn scratch_id() -> u64 {
    // Containers may share the directory, and repeat a process id. Such an id has at most 22 bits.
    static ID: LazyLock<u64> = LazyLock::new(|| (crate::time::now_ms() << 22) | u64::from(std::process::id()));
    *ID
}

/// How the names of the directories begin that the process with this [`scratch_id`] creates in [`scratch_dir`].
pub fn scratch_prefix(id: u64) -> String {
    format!("raftbank-{id:016x}-")
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::fs;
    use std::io::ErrorKind;

    use super::*;

    #[test]
    fn reads_stop_at_the_limit() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        fs::write(&path, "abcd").unwrap();
        for bytes_max in [4, 5, u64::MAX] {
            assert_eq!(read_prefix(&path, bytes_max).unwrap(), b"abcd");
            assert_eq!(read_text(&path, bytes_max).unwrap().as_deref(), Some("abcd"));
        }
        assert_eq!(read_prefix(&path, 3).unwrap(), b"abc");
        assert_eq!(read_text(&path, 3).unwrap(), None);
    }

    #[test]
    fn endless_file_is_read_only_to_the_limit() {
        let zero = Path::new("/dev/zero");
        assert_eq!(read_prefix(zero, 100_000).unwrap().len(), 100_000);
        assert_eq!(read_text(zero, 100_000).unwrap(), None);
    }

    #[test]
    fn errors_keep_their_kind() {
        let dir = tempfile::tempdir().unwrap();
        let missing = dir.path().join("missing");
        assert_eq!(read_prefix(&missing, 1).unwrap_err().kind(), ErrorKind::NotFound);
        assert_eq!(read_text(dir.path(), 1).unwrap_err().kind(), ErrorKind::IsADirectory);
        assert_eq!(read_text_from(&mut &b"\xff"[..], 1).unwrap_err().kind(), ErrorKind::InvalidData);
        assert_eq!(sync_dir(&missing).unwrap_err().kind(), ErrorKind::NotFound);
        sync_dir(dir.path()).unwrap();
    }

    #[test]
    fn bare_name_is_in_the_current_directory() {
        for (path, parent) in [("key", "."), ("etc/key", "etc"), ("/key", "/")] {
            assert_eq!(parent_dir(Path::new(path)), Path::new(parent));
        }
    }
}
