//! What can end a daemon, and with which exit code.

use std::io;
use std::path::Path;
use std::process::ExitCode;

use raftbank_codec::excerpt;
use thiserror::Error;

use crate::disk::{self, Fault};
use crate::journal;

/// Exit code: internal error, or something that may pass by itself. A supervisor tries again.
pub const EXIT_INTERNAL: u8 = 1;
/// Exit code: wrong usage or configuration. A supervisor must not try again.
pub const EXIT_USAGE: u8 = 2;
/// Exit code: corruption found. A supervisor must not try again.
pub const EXIT_CORRUPT: u8 = 6;
/// Exit code: the disk is full, read-only or failed. It may be mended while a supervisor tries again.
pub const EXIT_DISK: u8 = 7;

/// Longest reason that a daemon ends with. A reason may quote a setting of any length.
pub(crate) const REASON_CHARS_MAX: usize = 4_000;

/// Why a daemon ends other than as asked. Each message is a whole sentence for the operator.
#[derive(Debug, Error)]
pub enum Failure {
    /// Wrong usage or configuration.
    #[error("{0}")]
    Usage(String),
    /// What is stored is damaged.
    #[error("{0}")]
    Corrupt(String),
    /// Anything else that is known.
    #[error("{text}")]
    Other {
        /// One of those in docs/reference/exit-codes.md.
        exit_code: u8,
        /// The sentence.
        text: String,
    },
    /// The operating system refused something.
    #[error("{what}: {source}{}", disk::advice(source))]
    Io {
        /// What was attempted.
        what: String,
        /// Why it failed.
        source: io::Error,
        /// The exit code, unless the error itself says that the disk is to blame, or somebody's rights.
        otherwise: u8,
    },
}

impl Failure {
    /// An [`Failure::Io`] that has nothing to do with a disk, as far as is known.
    pub fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |source| Self::Io { what, source, otherwise: EXIT_INTERNAL }
    }

    /// The path that the setting `key` names cannot be used. That is wrong configuration, unless it may pass by itself.
    pub fn of_setting(key: &str, path: &Path, source: io::Error) -> Self {
        let what = format!("{key} = \"{}\" cannot be used", path.display());
        match Fault::of(&source) {
            None => Self::Usage(format!("{what}: {source}")),
            Some(_) => Self::io(what)(source).at(key, path),
        }
    }

    /// A file cannot be read. `usage` words that as a configuration error, unless the disk is to blame.
    pub fn unreadable(path: &Path, source: io::Error, usage: impl FnOnce(String) -> Self) -> Self {
        match Fault::of(&source) {
            None => usage(format!("cannot be read: {source}")),
            Some(_) => Self::io(format!("{} cannot be read", path.display()))(source),
        }
    }

    /// This failure after a look at the path that the setting `key` names. An error of the system can have a cause that is
    /// no fault of the disk.
    pub fn at(self, key: &str, path: &Path) -> Self {
        match &self {
            Self::Io { what, source, .. } => disk::cause(key, path, what, source).unwrap_or(self),
            _ => self,
        }
    }

    /// The exit code. The same cause has the same code wherever it is met.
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

/// The end of a daemon's `main`: says why it failed before there was a log.
pub fn exit(name: &str, result: Result<u8, Failure>) -> ExitCode {
    result
        .unwrap_or_else(|failure| {
            let reason = escaped(&excerpt(&failure.to_string(), REASON_CHARS_MAX));
            crate::output::note(format_args!("{}{name}: {reason}", journal::error_prefix()));
            failure.exit_code()
        })
        .into()
}

/// A reason may quote a file, whose control and bidirectional characters must not reach a terminal.
fn escaped(reason: &str) -> String {
    let is_unsafe = |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let escape =
        |c: char| if is_unsafe(c) && !matches!(c, '\n' | '\t') { c.escape_unicode().to_string() } else { c.into() };
    reason.chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::path::Path;

    use super::Failure;

    #[test]
    fn a_cause_has_its_exit_code_wherever_it_is_met() {
        for (number, code, of_setting, word) in [
            (28, 7, 7, "the disk is full"),
            (30, 7, 7, "read-only"),
            (5, 7, 7, "dmesg"),
            (24, 1, 1, "LimitNOFILE"),
            (13, 2, 2, "denied"),
            // What nobody mends by waiting is configuration.
            (2, 1, 2, "No such file"),
        ] {
            let error = || io::Error::from_raw_os_error(number);
            let failures = [
                (Failure::io("/run/n1.sock cannot be made")(error()), code),
                (Failure::of_setting("node.socket", Path::new("/run/n1.sock"), error()), of_setting),
            ];
            for (failure, code) in failures {
                let text = failure.to_string();
                assert!(failure.exit_code() == code && text.contains(word) && text.contains("/run/n1.sock"), "{text}");
            }
        }
    }
}
