//! Asks for a yes on a terminal. A script is never asked.

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::os::fd::AsFd;

use nix::unistd::{getpgrp, tcgetpgrp};
use raftbank_api::FailKind;

use crate::failure::Failure;

const ANSWER_BYTES_MAX: u64 = 4096;

/// Whether a user was asked and did not say yes. `is_piped`: standard input carries the command's data.
pub fn is_declined(question: &str, is_piped: bool) -> bool {
    let Some(terminal) = terminal(is_piped) else { return false };
    let mut answer = String::new();
    let asked = write!(io::stderr(), "{question} [y/N] ")
        .and_then(|()| BufReader::new(terminal.take(ANSWER_BYTES_MAX)).read_line(&mut answer));
    asked.is_err() || !["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str())
}

/// Whether there is a user to ask.
pub fn can_ask() -> bool {
    terminal(false).is_some()
}

/// The failure of a command that the user has declined.
pub fn cancelled() -> Failure {
    Failure::new(FailKind::NotExecuted, "not_confirmed", "cancelled; nothing was executed")
}

/// Returns the terminal to read the confirmation from, if a user can see standard error.
fn terminal(is_piped: bool) -> Option<File> {
    let stdin = io::stdin();
    let stderr = io::stderr();
    let terminal = if !stderr.is_terminal() {
        return None;
    } else if stdin.is_terminal() {
        stdin.as_fd().try_clone_to_owned().map(File::from)
    } else if is_piped {
        // A process without a controlling terminal cannot open /dev/tty.
        File::open("/dev/tty").or_else(|_| stderr.as_fd().try_clone_to_owned().map(File::from))
    } else {
        return None;
    };
    // Reading would stop a background job.
    terminal.ok().filter(|terminal| tcgetpgrp(terminal).ok().is_none_or(|foreground| foreground == getpgrp()))
}
