//! Runs `raftbankd` for the commands that work on a data directory.

use std::ffi::OsStr;
use std::process::{Command, Stdio};

use raftbank_api::FailKind;
use serde::Deserialize;

use crate::failure::Failure;
use crate::local::command;
use crate::output::{Out, bytes};

/// What `raftbankd --json-failure` prints.
#[derive(Deserialize)]
struct Reported {
    failure: String,
}

/// Runs `raftbankd`, which prints its own results. `code` is the error code of its failure.
pub fn run(out: Out, arguments: &[&OsStr], code: &str) -> Result<(), Failure> {
    let mut command = Command::new(command::binary("raftbankd")?);
    command.args(arguments).stdin(Stdio::inherit());
    if out.is_json() {
        command.args(["--output=json", "--json-failure"]);
    } else {
        command.stdout(Stdio::inherit());
    }
    let (json, result) = wait(out, command, code);
    bytes(&json);
    result
}

/// Runs a command without a time limit, and lets it show its progress. Returns its standard output.
pub fn wait(out: Out, mut command: Command, code: &str) -> (Vec<u8>, Result<(), Failure>) {
    command.stderr(if out.is_json() { Stdio::null() } else { Stdio::inherit() });
    match command.env("BANKCTL_PID", std::process::id().to_string()).output() {
        Ok(output) => match (failure(output.status.code(), &output.stdout, code), output.stdout) {
            (Some(failure), _) if !failure.is_printed() => (Vec::new(), Err(failure)),
            (failure, stdout) => (stdout, failure.map_or(Ok(()), Err)),
        },
        Err(error) => (Vec::new(), Err(Failure::internal(format!("cannot start raftbankd: {error}")))),
    }
}

/// Maps the exit code as in docs/reference/exit-codes.md: the daemon's disk failure becomes an internal error.
pub fn failure(exit_code: Option<i32>, stdout: &[u8], code: &str) -> Option<Failure> {
    let kind = match exit_code {
        Some(0) => return None,
        Some(2) => FailKind::Usage,
        Some(6) => FailKind::Corruption,
        Some(_) => FailKind::Internal,
        None => return Some(Failure::internal("a signal has ended raftbankd; run the command again")),
    };
    let reported = serde_json::from_slice::<Reported>(stdout);
    Some(reported.map_or_else(|_| Failure::printed(kind), |reported| Failure::new(kind, code, reported.failure)))
}
