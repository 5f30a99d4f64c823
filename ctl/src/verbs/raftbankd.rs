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
    command.args(arguments).stdin(Stdio::inherit());
    if !out.is_json() {
        return ended(command.args(["--output", "table"]).status().map_err(trouble)?);
    }
    let output = command.args(["--output", "json"]).output().map_err(trouble)?;
    let done = ended(output.status);
    if let Err(failure) = &done
        && output.stdout.is_empty()
    {
        let text = String::from_utf8_lossy(&output.stderr);
        return Err(Failure::new(failure.kind, code, text.trim().trim_start_matches("raftbankd: ")));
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
        _ => FailKind::Internal,
    }))
}
