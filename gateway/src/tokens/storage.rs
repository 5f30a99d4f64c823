//! Reads, locks and replaces the tokens file.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use raftbank_os::file::read_prefix;
use raftbank_os::write::{Owner, replace_private};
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
    match read_prefix(path, limit as u64) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read.map_err(unusable(path)),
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

/// Locks the file against other writers.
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

/// Replaces the file atomically and durably.
pub fn write(path: &Path, text: &str) -> Result<(), Failure> {
    replace_private(path, text.as_bytes(), Owner::Directory).map_err(unusable(path))
}

/// Has running gateways read the file again, and the files beside it. The caller holds the lock.
pub fn touch(path: &Path) -> Result<(), Failure> {
    replace_private(path, &read(path, usize::MAX)?, Owner::Directory).map_err(unusable(path))
}

fn unusable(path: &Path) -> impl FnOnce(io::Error) -> Failure {
    let path = path.to_owned();
    move |error| match error.kind() {
        io::ErrorKind::PermissionDenied => {
            let uid = rustix::process::geteuid().as_raw();
            let path = path.display();
            let user = raftbank_service::user_name(uid).unwrap_or_else(|| uid.to_string());
            Failure::Usage(format!(
                "http.tokens = \"{path}\" cannot be used: {error}; the file and its directory must belong to the gateway's \
                 user, and this process runs as {user}"
            ))
        }
        _ => Failure::of_setting("http.tokens", &path, error),
    }
}
