//! Output of a daemon's one-off commands. Unlike `println!`, these functions do not panic on a closed pipe: a reader
//! that exits early, like `head`, does not mean that the command failed.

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
    let _ = io::stderr().write_all(text.to_string().as_bytes());
}
