//! Reads, locks and replaces the tokens file.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;

use atomic_write_file::AtomicWriteFile;
use atomic_write_file::unix::OpenOptionsExt as _;
use raftbank_service::Failure;

/// The size that no command grows the file beyond. Gateways up to 0.3.0 refuse a larger one.
pub const WRITE_BYTES_MAX: usize = 4 << 20;
/// The largest file that is loaded. It is higher because 0.3.0 could write past its own limit.
pub const LOAD_BYTES_MAX: usize = 16 << 20;

/// An error about the file's content.
pub fn invalid(path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::Usage(format!("http.tokens = \"{}\": {why}", path.display()))
}

/// The first `limit` bytes. A missing file is empty.
pub fn read(path: &Path, limit: usize) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| file.take(limit as u64).read_to_end(&mut bytes)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(unusable(path)(error)),
        _ => Ok(bytes),
    }
}

/// The whole file, if a gateway would read it.
pub fn read_text(path: &Path) -> Result<String, Failure> {
    let bytes = read(path, LOAD_BYTES_MAX + 1)?;
    if bytes.len() > LOAD_BYTES_MAX {
        return Err(invalid(path, format!("the file exceeds {LOAD_BYTES_MAX} bytes")));
    }
    String::from_utf8(bytes).map_err(|_| invalid(path, "the file is not UTF-8 text; save it as UTF-8"))
}

/// One writer at a time.
pub fn lock(path: &Path) -> Result<File, Failure> {
    let file = OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o600)
        .open(path.with_extension("lock"))
        .map_err(unusable(path))?;
    file.lock().map_err(unusable(path))?;
    Ok(file)
}

/// Replaces the file atomically and durably. If root writes it, it is handed to the directory's owner, so that the
/// gateway's user can still read it.
pub fn write(path: &Path, text: &str) -> Result<(), Failure> {
    let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let replace = || {
        // By default the crate copies mode and owner from the old file, which a restore may have left wrong.
        let mut file = AtomicWriteFile::options().mode(0o600).preserve_mode(false).preserve_owner(false).open(path)?;
        let (owner, created) = (fs::metadata(directory)?, file.metadata()?);
        if (owner.uid(), owner.gid()) != (created.uid(), created.gid()) && created.uid() == 0 {
            fchown(file.as_file(), Some(owner.uid()), Some(owner.gid()))?;
        }
        file.write_all(text.as_bytes())?;
        file.commit()
    };
    replace().map_err(unusable(path))
}

fn unusable(path: &Path) -> impl FnOnce(io::Error) -> Failure {
    let path = path.to_owned();
    move |error| match error.kind() {
        io::ErrorKind::PermissionDenied => {
            let (uid, path) = (rustix::process::geteuid().as_raw(), path.display());
            let user = raftbank_service::user_name(uid).unwrap_or_else(|| uid.to_string());
            Failure::Usage(format!(
                "http.tokens = \"{path}\" cannot be used: {error}; the file and its directory must belong to the gateway's \
                 user, and this process runs as {user}"
            ))
        }
        _ => Failure::of_setting("http.tokens", &path, error),
    }
}
