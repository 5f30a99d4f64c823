//! What a daemon's one-off commands print. Unlike `println!`, nothing here panics when a pipe is closed: a reader that
//! has had enough, as `head` does, says nothing about what the command did.

use std::fmt::Display;
use std::io::{self, ErrorKind, Write};

use crate::failure::{EXIT_INTERNAL, Failure};

/// Writes to standard output.
///
/// # Errors
/// As [`written`].
pub fn text(text: impl Display) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    written(write!(out, "{text}").and_then(|()| out.flush()))
}

/// Writes a line to standard output.
///
/// # Errors
/// As [`written`].
pub fn line(line: impl Display) -> Result<(), Failure> {
    text(format_args!("{line}\n"))
}

/// Judges a write to standard output.
///
/// # Errors
/// Output was lost for another reason than a closed pipe, such as a full disk.
pub fn written(result: io::Result<()>) -> Result<(), Failure> {
    match result {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::Other { exit_code: EXIT_INTERNAL, text: format!("cannot write to standard output: {error}") })
        }
        _ => Ok(()),
    }
}

/// Writes a line to standard error, if anyone reads it.
pub fn note(line: impl Display) {
    status(format_args!("{line}\n"));
}

/// As [`note`], without ending the line.
pub fn status(text: impl Display) {
    let _ = io::stderr().write_all(text.to_string().as_bytes());
}
