//! What needs the store is done by `raftbankd`, which knows it.

use std::ffi::OsStr;
use std::process::{Command, ExitStatus, Stdio};

use raftbank_api::FailKind;

use crate::failure::Failure;
use crate::local::command;
use crate::output::{Out, bytes};

/// Runs it with these arguments. It prints its results itself; `code` is for a failure of which it only says a sentence.
pub fn run(out: Out, arguments: &[&OsStr], code: &str) -> Result<(), Failure> {
    let program = command::binary("raftbankd")?;
    let trouble = |error: std::io::Error| Failure::internal(format!("cannot start {}: {error}", program.display()));
    let mut command = Command::new(&program);
    command.args(arguments).stdin(Stdio::inherit()).env("BANKCTL_PID", std::process::id().to_string());
    if !out.is_json() {
        return ended(command.args(["--output", "table"]).status().map_err(trouble)?);
    }
    let output = command.args(["--output", "json"]).output().map_err(trouble)?;
    let done = ended(output.status);
    if let Err(failure) = &done
        && failure.is_printed()
        && output.stdout.is_empty()
    {
        let text = String::from_utf8_lossy(&output.stderr);
        // Lines of progress may come first.
        let reason = text.split_once("raftbankd: ").map_or(&*text, |(_, reason)| reason);
        return Err(Failure::new(failure.kind, code, reason.trim()));
    }
    bytes(&output.stdout);
    done
}

/// As docs/reference/exit-codes.md says: what a failed disk is to a daemon is an internal error here.
fn ended(status: ExitStatus) -> Result<(), Failure> {
    Err(Failure::printed(match status.code() {
        Some(0) => return Ok(()),
        Some(2) => FailKind::Usage,
        Some(6) => FailKind::Corruption,
        Some(_) => FailKind::Internal,
        None => return Err(Failure::internal(format!("raftbankd did not finish ({status}); run the command again"))),
    }))
}
