//! Runs `raftbankd` for the commands that work on a data directory.

use std::ffi::OsStr;
use std::process::{Command, ExitStatus, Stdio};

use raftbank_api::FailKind;

use crate::failure::Failure;
use crate::local::command;
use crate::output::{Out, bytes};

/// Runs `raftbankd`, which prints its own results. `code` is the error code for a failure that it reports only as text.
pub fn run(out: Out, arguments: &[&OsStr], code: &str) -> Result<(), Failure> {
    let program = command::binary("raftbankd")?;
    let spawn_error = |error: std::io::Error| Failure::internal(format!("cannot start {}: {error}", program.display()));
    let mut command = Command::new(&program);
    command.args(arguments).stdin(Stdio::inherit()).env("BANKCTL_PID", std::process::id().to_string());
    if !out.is_json() {
        return exit_result(command.args(["--output", "table"]).status().map_err(spawn_error)?);
    }
    let output = command.args(["--output", "json"]).output().map_err(spawn_error)?;
    let done = exit_result(output.status);
    if let Err(failure) = &done
        && failure.is_printed()
        && output.stdout.is_empty()
    {
        let text = String::from_utf8_lossy(&output.stderr);
        // Progress lines may come first.
        let reason = text.split_once("raftbankd: ").map_or(&*text, |(_, reason)| reason);
        return Err(Failure::new(failure.kind, code, reason.trim()));
    }
    bytes(&output.stdout);
    done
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
