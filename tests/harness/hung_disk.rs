//! Hangs or slows the disk of a running process: its syncs wait, while its other threads go on.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use crate::process::Process;
use crate::wait::poll_blocking;

/// Longer than any test.
const HANG: Duration = Duration::from_secs(600);

/// Whether disks can be hung here. If not, the test is reported as skipped.
pub fn is_available() -> bool {
    let may_trace = strace(HANG).arg("true").output().is_ok_and(|output| output.status.success());
    if !may_trace {
        raftbank_os::skipped("strace may not trace here");
    }
    may_trace
}

/// Hangs every sync that the process begins from now on, until the result is dropped.
pub fn hang(pid: u32) -> Result<Process> {
    slow_down(pid, HANG)
}

/// Delays every sync that the process begins from now on, until the result is dropped.
pub fn slow_down(pid: u32, delay: Duration) -> Result<Process> {
    let tracer = Process::spawn(strace(delay).args(["-p", &pid.to_string()]))?;
    poll_blocking("strace to attach to every thread", || {
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            // A thread may just have ended.
            let status = fs::read_to_string(thread?.path().join("status")).unwrap_or_default();
            if status.contains("TracerPid:\t0\n") {
                return Ok(None);
            }
        }
        Ok(Some(()))
    })?;
    Ok(tracer)
}

fn strace(delay: Duration) -> Command {
    let mut command = Command::new("strace");
    command.args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=fsync,fdatasync"]);
    command.args(["-e", &format!("inject=fsync,fdatasync:delay_enter={}ms", delay.as_millis())]);
    command
}
