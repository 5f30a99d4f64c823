//! The launcher for every long-running process in a test: spawning, signals, logs and cleanup.

use std::ffi::OsString;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result};

use crate::wait::{eventually, poll};

/// Bytes of each log that a failure prints.
const TAIL_BYTES: u64 = 6_000;

/// A child process that is killed and reaped when dropped, so a failing test leaves nothing running.
#[derive(Debug)]
pub struct Process(Child);

impl Process {
    /// Spawns `command` with the standard streams that it specifies.
    pub fn spawn(command: &mut Command) -> Result<Self> {
        command.spawn().map(Self).with_context(|| format!("starting {}", command.get_program().display()))
    }

    /// Spawns `command` without input, and appends its output to `log`.
    pub fn spawn_logged(command: &mut Command, log: &Path) -> Result<Self> {
        let file = open_log(log)?;
        Self::spawn(command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file))
    }

    /// Sends a signal. The process must not have been reaped, or its id may belong to another.
    pub fn signal(&self, signal: libc::c_int) -> Result<()> {
        signal_to(self.id(), signal).with_context(|| format!("sending signal {signal} to process {}", self.id()))
    }

    /// The exit status, or `None` while the process runs.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.try_wait().expect("the process is our child")
    }

    /// Waits for the process to exit on its own.
    pub async fn exited(&mut self) -> Result<ExitStatus> {
        poll("the process to exit", async || Ok(self.exit_status())).await
    }

    /// Sends SIGTERM unless the process has exited, and blocks until it has.
    pub fn terminate(&mut self) -> Result<ExitStatus> {
        if self.exit_status().is_none() {
            self.signal(libc::SIGTERM)?;
        }
        Ok(self.wait()?)
    }
}

impl Deref for Process {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both are no-ops if the process has been reaped.
        let _ = self.kill();
        let _ = self.wait();
    }
}

/// A free port on a loopback address that no other caller gets.
///
/// The port is unbound until a server starts, and again whenever that is killed. On 127.0.0.1 any outgoing connection
/// could take it in the meantime; all of 127.0.0.0/8 is loopback, and no connection originates from the rest.
pub fn free_address() -> Result<SocketAddr> {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let [.., high, low] = std::process::id().to_be_bytes();
    let host = u8::try_from(2 + TAKEN.fetch_add(1, Ordering::Relaxed) % 250)?;
    Ok(TcpListener::bind((Ipv4Addr::new(127, high, low, host), 0))?.local_addr()?)
}

/// Sends a signal to a process that this test started, directly or through `bankctl dev up`.
#[allow(unsafe_code)]
pub fn signal_to(pid: u32, signal: libc::c_int) -> io::Result<()> {
    let pid = libc::pid_t::try_from(pid).map_err(io::Error::other)?;
    // SAFETY: kill() takes two integers and touches no memory of this process.
    if unsafe { libc::kill(pid, signal) } == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Blocks until a process that was sent SIGSTOP has stopped.
pub fn wait_until_stopped(pid: u32) {
    eventually("the process stops", || {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process exists");
        stat.rsplit_once(") ").is_some_and(|(_, fields)| fields.starts_with('T'))
    });
}

/// The variables that set this process's clock and time zone, for a child that inherits no others.
pub fn clock_variables() -> impl Iterator<Item = (OsString, OsString)> {
    let is_of_clock = |name: &str| ["TZ", "LD_PRELOAD", "NO_FAKE_STAT"].contains(&name) || name.starts_with("FAKE");
    std::env::vars_os().filter(move |(name, _)| name.to_str().is_some_and(is_of_clock))
}

/// A value of `LD_PRELOAD` that adds `library` to the inherited ones, such as the fake clock of `.ci/extended future`.
pub fn preload(library: impl Display) -> String {
    std::env::var("LD_PRELOAD").map_or_else(|_| library.to_string(), |inherited| format!("{library} {inherited}"))
}

/// Opens a log for appending, so that it spans restarts.
pub fn open_log(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

/// The end of a log; empty if there is none.
pub fn tail(path: &Path) -> String {
    let read = || -> io::Result<Vec<u8>> {
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES)))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    String::from_utf8_lossy(&read().unwrap_or_default()).into_owned()
}
