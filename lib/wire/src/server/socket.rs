//! Binding the Unix socket.

use std::io;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};

use thiserror::Error;
use tokio::net::{UnixListener, UnixStream};

/// Maximum length of a Unix socket path in bytes (`sockaddr_un` without the terminating zero).
pub const SOCKET_PATH_BYTES_MAX: usize = 107;

/// The reason why a socket cannot be bound.
#[derive(Debug, Error)]
pub enum BindError {
    /// Another process is listening on the socket.
    #[error("socket {} is in use by another process; stop that process or choose another path", path.display())]
    InUse {
        /// The socket.
        path: PathBuf,
    },
    /// The path exists and is not a socket. It is left untouched.
    #[error("{} exists and is not a socket; choose another path", path.display())]
    NotASocket {
        /// The path.
        path: PathBuf,
    },
    /// The path does not fit into a socket address.
    #[error("socket path {} is {bytes} bytes long; the limit is {SOCKET_PATH_BYTES_MAX}", path.display())]
    TooLong {
        /// The path.
        path: PathBuf,
        /// Its length.
        bytes: usize,
    },
    /// An operating system error.
    #[error("cannot create socket {}: {source}", path.display())]
    Io {
        /// The socket.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
}

/// A socket that is bound but not served yet.
#[derive(Debug)]
pub struct Bound {
    pub(super) listener: UnixListener,
    pub(super) path: PathBuf,
}

/// Checks what is wrong with the path whether or not a daemon is running. Returns whether a socket is there.
///
/// # Errors
/// The path is too long or not a socket, or cannot be examined.
pub fn check_path(path: &Path) -> Result<bool, BindError> {
    let bytes = path.as_os_str().len();
    if bytes > SOCKET_PATH_BYTES_MAX {
        return Err(BindError::TooLong { path: path.to_owned(), bytes });
    }
    match std::fs::symlink_metadata(path) {
        Ok(metadata) if metadata.file_type().is_socket() => Ok(true),
        Ok(_) => Err(BindError::NotASocket { path: path.to_owned() }),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(source) => Err(BindError::Io { path: path.to_owned(), source }),
    }
}

/// Binds the socket with mode 0660, replacing a stale one.
///
/// # Errors
/// The socket is in use, the path is too long or not a socket, or a system call fails.
pub async fn bind(path: &Path) -> Result<Bound, BindError> {
    let error = |source| BindError::Io { path: path.to_owned(), source };
    if check_path(path)? {
        match UnixStream::connect(path).await {
            // A stale socket, left by a killed process.
            Err(cause) if cause.kind() == io::ErrorKind::ConnectionRefused => {
                std::fs::remove_file(path).map_err(error)?;
            }
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => {}
            Err(cause) if cause.kind() == io::ErrorKind::PermissionDenied => return Err(error(cause)),
            // Accepted, or the backlog is full: another process is listening.
            Ok(_) | Err(_) => return Err(BindError::InUse { path: path.to_owned() }),
        }
    }
    let listener = UnixListener::bind(path).map_err(error)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o660)).map_err(error)?;
    Ok(Bound { listener, path: path.to_owned() })
}
