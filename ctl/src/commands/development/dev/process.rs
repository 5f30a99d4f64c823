//! Spawns, runs and signals the child processes of a development cluster.

use std::ffi::OsStr;
use std::fs::OpenOptions;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::time::sleep;

use super::layout::{HTTP, Layout};
use crate::failure::Failure;
use crate::output::note;

pub fn terminate(pid: Option<u32>) {
    let pid = pid.and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
    if let Some(pid) = pid {
        let _ = kill_process(pid, Signal::TERM); // it may have ended already
    }
}

/// Starts a daemon with its output appended to its log.
pub fn spawn(program: &Path, layout: &Layout, name: &str) -> Result<Child, Failure> {
    let path = layout.log(name);
    let io_failure = |what: &Path, error: std::io::Error| Failure::internal(format!("{}: {error}", what.display()));
    let log = OpenOptions::new().create(true).append(true).open(&path).map_err(|error| io_failure(&path, error))?;
    let copy = log.try_clone().map_err(|error| io_failure(&path, error))?;
    Command::new(program)
        .arg("--config")
        .arg(layout.config(name))
        .stdin(Stdio::null())
        .stdout(copy)
        .stderr(log)
        // Keep Ctrl-C from reaching the daemons: `dev up` shuts them down itself.
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| io_failure(program, error))
}

/// Runs a program to completion with the configuration of `name`, and returns its standard output.
pub async fn run(program: &Path, layout: &Layout, name: &str, arguments: &[&str]) -> Result<String, Failure> {
    let output = Command::new(program)
        .arg("--config")
        .arg(layout.config(name))
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .await
        .map_err(|error| Failure::internal(format!("{}: {error}", program.display())))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let text = String::from_utf8_lossy(&output.stderr);
    let what = arguments.join(" ");
    let program = program.file_name().unwrap_or_default().display();
    Err(Failure::internal(format!("{program} {what} failed for {name} ({}): {}", output.status, text.trim())))
}

/// Returns the daemons that run in this directory, identified by their command lines.
pub fn running(layout: &Layout) -> Vec<u32> {
    let mut configs = vec![layout.config(HTTP)];
    configs.extend(layout.relays().iter().chain(&layout.nodes).map(|name| layout.config(name)));
    let Ok(processes) = std::fs::read_dir("/proc") else { return Vec::new() };
    let mut pids = Vec::new();
    for process in processes.flatten() {
        let Some(pid) = process.file_name().to_str().and_then(|name| name.parse::<u32>().ok()) else { continue };
        let Ok(line) = std::fs::read(process.path().join("cmdline")) else { continue };
        let words: Vec<&[u8]> = line.split(|byte| *byte == 0).collect();
        let programs: [&[u8]; 3] = [b"raftbankd", b"raftbank-relayd", b"raftbank-httpd"];
        // A daemon that was started by hand may have a relative path.
        let is_config = |word: &&[u8]| {
            let path = process.path().join("cwd").join(OsStr::from_bytes(word));
            configs.contains(&path) || path.canonicalize().is_ok_and(|path| configs.contains(&path))
        };
        let is_daemon = words.first().is_some_and(|word| programs.iter().any(|program| word.ends_with(program)));
        if is_daemon && words.iter().any(is_config) {
            pids.push(pid);
        }
    }
    pids
}

/// Stops the daemons that an earlier run has left in this directory.
pub async fn stop_orphans(layout: &Layout) {
    let mut ended = running(layout);
    for pid in &ended {
        note(&format!("stopping process {pid}, which runs without a bankctl dev up"));
        terminate(Some(*pid));
    }
    for _ in 0..500 {
        ended.retain(|pid| Path::new(&format!("/proc/{pid}")).exists());
        if ended.is_empty() {
            return;
        }
        sleep(Duration::from_millis(20)).await;
    }
}
