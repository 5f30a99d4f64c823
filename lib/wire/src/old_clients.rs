//! The connected clients of a socket that support a lower feature level than its server.
//!
//! They decode blocks themselves and fail on an unknown verb, so an operator must see them before finalizing an
//! upgrade.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::net::UnixStream;
use tokio::sync::watch;

use raftbank_api::software::Software;
use raftbank_api::{SOFTWARE_BYTES_MAX, printable};

/// The process behind one such connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldProcess {
    /// The highest feature level that it supports.
    pub level: u32,
    /// Its executable's name, or else what it announced.
    pub program: String,
    /// Its process id, if the operating system reports it.
    pub pid: Option<i32>,
    /// Its user's name, or else the uid, or `unknown`.
    pub user: String,
}

/// One entry for each open connection, so the server's limit on connections bounds it.
pub type OldProcesses = BTreeMap<u64, OldProcess>;

/// Lists a connection until it is dropped.
pub(crate) struct Listed {
    all: watch::Sender<OldProcesses>,
    key: u64,
}

impl Listed {
    pub fn new(all: watch::Sender<OldProcesses>, stream: &UnixStream, software: Software, user: Option<&str>) -> Self {
        static NEXT_KEY: AtomicU64 = AtomicU64::new(0);
        let peer = stream.peer_cred().ok();
        let pid = peer.and_then(|peer| peer.pid()).filter(|pid| *pid > 0);
        // Every client of level 1 announces the same library. A hardened unit may hide other users' processes.
        let executable = pid.and_then(|pid| std::fs::read_to_string(format!("/proc/{pid}/comm")).ok());
        let program = executable.map_or(software.name, |name| printable(name.trim_end(), SOFTWARE_BYTES_MAX));
        let uid = || peer.map_or("unknown".to_owned(), |peer| format!("uid:{}", peer.uid()));
        let process = OldProcess { level: software.level, program, pid, user: user.map_or_else(uid, str::to_owned) };
        let key = NEXT_KEY.fetch_add(1, Ordering::Relaxed);
        all.send_modify(|all| _ = all.insert(key, process));
        Self { all, key }
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.all.send_modify(|all| _ = all.remove(&self.key));
    }
}
