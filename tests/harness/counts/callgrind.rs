//! Instruction counts from callgrind. It emulates a CPU without SHA instructions, so hashing weighs more than on most
//! machines, but the same on all.

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use super::execution::Execution;

/// True if valgrind can be run.
pub fn available() -> bool {
    let tried = Command::new("valgrind").arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    tried.is_ok_and(|status| status.success())
}

/// Instructions per transfer of a ledger workload. `program` is this executable, which runs it with `--only`.
pub fn instructions(program: &Path, execution: Execution) -> Result<f64> {
    let name = execution.to_possible_value().context("a load's name")?;
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null", "--collect-atstart=no"])
        .arg("--toggle-collect=*measured_execution*")
        .arg(program)
        .args(["--only", name.get_name()])
        .stdin(Stdio::null())
        .output()
        .context("valgrind")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "valgrind: {stderr}");
    let collected = collected(&stderr).with_context(|| format!("callgrind counted nothing: {stderr}"))?;
    ensure!(collected > 0, "callgrind never saw the load run");
    Ok(collected as f64 / execution.transfers() as f64)
}

/// The number after `Collected :` in callgrind's output.
pub fn collected(stderr: &str) -> Option<u64> {
    let line = stderr.lines().find_map(|line| line.split_once("Collected :"))?.1;
    line.split_whitespace().next()?.parse().ok()
}
