//! The errors of writing and reading a backup.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

use rustix::io::Errno;

/// An error in writing or reading a backup.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file is changed, truncated or missing.
    #[error("{}: {why}", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// The problem.
        why: String,
    },
    /// The backup is intact, but the given keys do not vouch for it.
    #[error("{0}")]
    Untrusted(String),
    /// The blocks given to a writer do not continue the backup.
    #[error("{0}")]
    Diverged(String),
    /// A newer version wrote the backup.
    #[error("{}: written by a newer version of raftbank", .0.display())]
    Newer(PathBuf),
    /// The directory cannot be used for this operation.
    #[error("{message}")]
    Refused {
        /// A stable code for programs.
        code: &'static str,
        /// The reason.
        message: String,
    },
    /// An I/O error.
    #[error("{what}: {source}")]
    Io {
        /// The operation and its path.
        what: String,
        /// The operating system's error.
        source: io::Error,
    },
}

impl Error {
    /// Whether a file is at fault, or the disk under it, rather than the caller's rights or version.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Corrupt { .. } => true,
            Self::Io { source, .. } => matches!(Errno::from_io_error(source), Some(Errno::IO | Errno::BADMSG)),
            _ => false,
        }
    }

    pub(crate) fn corrupt(path: &Path, why: impl Display) -> Self {
        Self::Corrupt { path: path.to_owned(), why: why.to_string() }
    }

    pub(crate) fn io(verb: &str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { what: format!("cannot {verb} {}", path.display()), source }
    }

    /// Converts an error in reading a file that the backup must have.
    pub(crate) fn reading(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| match source.kind() {
            io::ErrorKind::NotFound => Self::corrupt(path, "it is missing"),
            io::ErrorKind::NotADirectory | io::ErrorKind::IsADirectory => Self::corrupt(path, source),
            _ => Self::io("read", path)(source),
        }
    }
}
