//! Output of a daemon's one-off commands. Unlike `println!`, these functions do not panic on a closed pipe: a reader
//! that exits early, like `head`, does not mean that the command failed.

use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::process::ExitCode;

use raftbank_codec::excerpt;
use raftbank_os::stream::Blocking;

use crate::failure::{EXIT_INTERNAL, Failure, REASON_CHARS_MAX};
use crate::journal;

/// Writes to standard output.
///
/// # Errors
/// As [`written`].
pub fn text(text: impl Display) -> Result<(), Failure> {
    let mut out = Blocking(io::stdout().lock());
    written(write!(out, "{text}").and_then(|()| out.flush()))
}

/// Writes a line to standard output.
///
/// # Errors
/// As [`written`].
pub fn line(line: impl Display) -> Result<(), Failure> {
    text(format_args!("{line}\n"))
}

/// Converts the result of a write to standard output, ignoring a closed pipe.
///
/// # Errors
/// Output was lost for any other reason, such as a full disk.
pub fn written(result: io::Result<()>) -> Result<(), Failure> {
    match result {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::Other { exit_code: EXIT_INTERNAL, text: format!("cannot write to standard output: {error}") })
        }
        _ => Ok(()),
    }
}

/// Writes a line to standard error, ignoring errors.
pub fn note(line: impl Display) {
    status(format_args!("{line}\n"));
}

/// Like [`note`], without the line break.
pub fn status(text: impl Display) {
    let _ = Blocking(io::stderr()).write_all(text.to_string().as_bytes());
}

/// Converts the result of a daemon's `main` to an exit code, and prints a failure that occurred before logging started.
pub fn exit(name: &str, result: Result<u8, Failure>) -> ExitCode {
    result
        .unwrap_or_else(|failure| {
            let reason = escaped(&excerpt(&failure.to_string(), REASON_CHARS_MAX));
            note(format_args!("{}{name}: {reason}", journal::error_prefix()));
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
