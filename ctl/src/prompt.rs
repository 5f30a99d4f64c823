//! Asks a person for a yes. Having nobody to ask means no.

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::os::fd::AsFd;

use raftbank_api::FailKind;
use raftbank_os::stream::Blocking;

use crate::failure::Failure;
use crate::output::visible_lines;

const ANSWER_BYTES_MAX: u64 = 4096;

/// Shows `doubt`, asks `question`, and fails with `not_confirmed` unless a person says yes. Do not call it if an option
/// has given the answer. `remedy` tells a script which option that is, as in "to proceed, add --yes".
pub fn confirm(doubt: &str, question: &str, remedy: &str) -> Result<(), Failure> {
    match ask(&format!("warning: {}.\n{question} [y/N] ", visible_lines(doubt))) {
        Ok(answer) if ["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()) => Ok(()),
        Ok(_) => Err(Failure::new(FailKind::NotExecuted, "not_confirmed", "cancelled; nothing was executed")),
        Err(_) => Err(unanswered(doubt, remedy)),
    }
}

/// The failure of a command that needs an answer and cannot ask for it.
pub fn unanswered(doubt: &str, remedy: &str) -> Failure {
    Failure::new(FailKind::NotExecuted, "not_confirmed", format!("{doubt}. Nothing was executed; {remedy}"))
}

/// Asks on the terminal that standard input or standard error leads to, so that a pipe on either does not matter.
///
/// A background job reads too, and the shell stops it until it is in the foreground. sudo starts a piped command in
/// the background of a terminal of its own, and connects the person's terminal only when the command tries to read.
fn ask(text: &str) -> io::Result<String> {
    let stdin = io::stdin();
    let stderr = io::stderr();
    let (keyboard, screen) = match (stdin.is_terminal(), stderr.is_terminal()) {
        (true, true) => (stdin.as_fd(), stderr.as_fd()),
        (true, false) => (stdin.as_fd(), stdin.as_fd()),
        (false, true) => (stderr.as_fd(), stderr.as_fd()),
        (false, false) => return Err(io::ErrorKind::NotConnected.into()),
    };
    Blocking(File::from(screen.try_clone_to_owned()?)).write_all(text.as_bytes())?;
    let mut answer = String::new();
    let keyboard = Blocking(File::from(keyboard.try_clone_to_owned()?));
    BufReader::new(keyboard.take(ANSWER_BYTES_MAX)).read_line(&mut answer)?;
    Ok(answer)
}
