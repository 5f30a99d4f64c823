//! Runs `raftbankd` for the commands that work on a data directory.

use std::ffi::OsStr;
use std::process::{Command, ExitStatus, Stdio};

use raftbank_api::FailKind;

use crate::failure::Failure;
use crate::local::command;
use crate::output::{Out, bytes};

/// Runs `raftbankd`, which prints its own results. `code` is the error code for a failure that it reports only as text.
pub fn run(out: Out, arguments: &[&OsStr], code: &str) -> Result<(), Failure> {
    let mut command = Command::new(command::binary("raftbankd")?);
    command.args(arguments).stdin(Stdio::inherit());
    let (json, done) = finish(out, command, code);
    bytes(&json);
    done
}

/// As [`run`], but returns JSON output instead of printing it.
pub fn finish(out: Out, mut command: Command, code: &str) -> (Vec<u8>, Result<(), Failure>) {
    command.args(["--output", if out.is_json() { "json" } else { "table" }]).stdout(stream(out));
    wait(out, command, code)
}

fn stream(out: Out) -> Stdio {
    if out.is_json() { Stdio::piped() } else { Stdio::inherit() }
}

/// As [`finish`], for a command whose standard output is set up already.
pub fn wait(out: Out, mut command: Command, code: &str) -> (Vec<u8>, Result<(), Failure>) {
    command.stderr(stream(out));
    let output = match command.env("BANKCTL_PID", std::process::id().to_string()).output() {
        Ok(output) => output,
        Err(error) => {
            let message = format!("cannot start {}: {error}", command.get_program().display());
            return (Vec::new(), Err(Failure::internal(message)));
        }
    };
    let done = exit_result(output.status).map_err(|failure| {
        if !out.is_json() || !failure.is_printed() || !output.stdout.is_empty() {
            return failure;
        }
        let text = String::from_utf8_lossy(&output.stderr);
        // Progress lines may come first.
        let reason = text.split_once("raftbankd: ").map_or(&*text, |(_, reason)| reason);
        Failure::new(failure.kind, code, reason.trim())
    });
    (output.stdout, done)
}

/// Maps the exit code as in docs/reference/exit-codes.md: the daemon's disk failure becomes an internal error.
fn exit_result(status: ExitStatus) -> Result<(), Failure> {
    Err(Failure::printed(match status.code() {
        Some(0) => return Ok(()),
        Some(2) => FailKind::Usage,
        Some(6) => FailKind::Corruption,
        Some(_) => FailKind::Internal,
        None => return Err(Failure::internal(format!("raftbankd did not finish ({status}); run the command again"))),
    }))
}
