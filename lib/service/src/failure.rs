//! Fatal errors of a daemon and their exit codes.

use std::io;
use std::path::Path;

use thiserror::Error;

use crate::disk::{self, Diagnosis, Fault};

/// Exit code: an internal or transient error. A supervisor should restart the daemon.
pub const EXIT_INTERNAL: u8 = 1;
/// Exit code: invalid usage or configuration. A supervisor must not restart the daemon.
pub const EXIT_USAGE: u8 = 2;
/// Exit code: corrupt data. A supervisor must not restart the daemon.
pub const EXIT_CORRUPT: u8 = 6;
/// Exit code: the disk is full, read-only or has failed. It may be repaired while a supervisor retries.
pub const EXIT_DISK: u8 = 7;

/// Maximum length of an exit message, which may quote a setting of any length.
pub(crate) const REASON_CHARS_MAX: usize = 4_000;

/// A fatal error. Each message is a complete sentence for the operator.
#[derive(Debug, Error)]
pub enum Failure {
    /// Invalid usage or configuration.
    #[error("{0}")]
    Usage(String),
    /// Stored data is corrupt.
    #[error("{0}")]
    Corrupt(String),
    /// Any other known failure.
    #[error("{text}")]
    Other {
        /// A code from docs/reference/exit-codes.md.
        exit_code: u8,
        /// The message.
        text: String,
    },
    /// An operating system error.
    #[error("{what}: {source}{}", disk::advice(source))]
    Io {
        /// The operation that failed.
        what: String,
        /// The cause.
        source: io::Error,
        /// The exit code, unless the cause is a disk fault or a permission error.
        otherwise: u8,
    },
}

impl Failure {
    /// Returns a function that wraps an I/O error in [`Failure::Io`], by default as an internal error.
    pub fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |source| Self::Io { what, source, otherwise: EXIT_INTERNAL }
    }

    /// The failure for an unusable path in the setting `key`: a configuration error, unless the cause is a disk fault.
    pub fn of_setting(key: &str, path: &Path, source: io::Error) -> Self {
        let what = format!("{key} = \"{}\" cannot be used", path.display());
        match Fault::of(&source) {
            None => Self::Usage(format!("{what}: {source}")),
            Some(_) => Self::io(what)(source).at(key, path),
        }
    }

    /// The failure for an unreadable file. `usage` builds the configuration error, unless the cause is a disk fault.
    pub fn unreadable(path: &Path, source: io::Error, usage: impl FnOnce(String) -> Self) -> Self {
        match Fault::of(&source) {
            None => usage(format!("cannot be read: {source}")),
            Some(_) => Self::io(format!("{} cannot be read", path.display()))(source),
        }
    }

    /// Refines an I/O failure by inspecting the path in the setting `key`: the cause may not be the disk.
    pub fn at(self, key: &str, path: &Path) -> Self {
        let Self::Io { what, source, .. } = &self else { return self };
        match disk::diagnose(key, path, what, source) {
            Some(Diagnosis::Misconfigured(text)) => Self::Usage(text),
            Some(Diagnosis::NoInodes(text)) => Self::Other { exit_code: EXIT_DISK, text },
            None => self,
        }
    }

    /// Returns the exit code. The same cause has the same code wherever it occurs.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) => EXIT_USAGE,
            Self::Corrupt(_) => EXIT_CORRUPT,
            Self::Other { exit_code, .. } => *exit_code,
            Self::Io { source, .. } if source.kind() == io::ErrorKind::PermissionDenied => EXIT_USAGE,
            Self::Io { source, otherwise, .. } => match Fault::of(source) {
                Some(Fault::Descriptors) => EXIT_INTERNAL,
                Some(_) => EXIT_DISK,
                None => *otherwise,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::path::Path;

    use super::Failure;

    #[test]
    fn the_exit_code_depends_on_the_cause() {
        for (number, code, of_setting, word) in [
            (28, 7, 7, "the disk is full"),
            (30, 7, 7, "read-only"),
            (5, 7, 7, "dmesg"),
            (24, 1, 1, "LimitNOFILE"),
            (13, 2, 2, "denied"),
            // An error that a retry cannot fix is a configuration error.
            (2, 1, 2, "No such file"),
        ] {
            let error = || io::Error::from_raw_os_error(number);
            let failures = [
                (Failure::io("/run/n1.sock cannot be made")(error()), code),
                (Failure::of_setting("node.socket", Path::new("/run/n1.sock"), error()), of_setting),
            ];
            for (failure, code) in failures {
                let text = failure.to_string();
                assert!(failure.exit_code() == code, "{text}");
                assert!(text.contains(word), "{text}");
                assert!(text.contains("/run/n1.sock"), "{text}");
            }
        }
    }
}
