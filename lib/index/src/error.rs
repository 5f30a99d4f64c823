//! Errors of the index.

use std::io;
use std::path::Path;

use raftbank_ledger::Violation;

/// The reason that a read or write of the index failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The operating system refused a read or a write.
    #[error("{what}: {source}")]
    Io {
        /// The operation, with its path.
        what: String,
        /// The system's error.
        source: io::Error,
    },
    /// A file is corrupt or contradicts another one.
    #[error("{0}")]
    Corrupt(String),
    /// A block does not follow from the state that the index has.
    #[error("block {height}: {violation}")]
    Chain {
        /// The block.
        height: u64,
        /// The violated rule.
        violation: Violation,
    },
    /// The indexer has not reached this block in time.
    #[error("block {0} is not indexed yet")]
    Behind(u64),
}

impl Error {
    pub(crate) fn io(doing: &str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { what: format!("{doing} {}", path.display()), source }
    }

    pub(crate) fn malformed(what: &str) -> Self {
        Self::Corrupt(format!("the index holds a malformed {what}"))
    }

    /// A second error with the same meaning, for an error that several threads must report.
    pub(crate) fn duplicate(&self) -> Self {
        match self {
            Self::Io { what, source } => {
                let other = || io::Error::new(source.kind(), source.to_string());
                Self::Io {
                    what: what.clone(),
                    source: source.raw_os_error().map_or_else(other, io::Error::from_raw_os_error),
                }
            }
            other => Self::Corrupt(other.to_string()),
        }
    }
}

/// Recovers the system's error from a library's wrapper. The advice to the operator depends on its number, which
/// `tempfile` and sled keep only in the text.
pub fn os_error(error: io::Error) -> io::Error {
    let text = error.to_string();
    let number = |before, after| text.split_once(before)?.1.split_once(after)?.0.parse().ok();
    number("Os { code: ", ',').or_else(|| number("(os error ", ')')).map_or(error, io::Error::from_raw_os_error)
}
