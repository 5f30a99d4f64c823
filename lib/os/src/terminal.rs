//! Tells whether a process has lost its terminal.

use std::fs;

/// A process that has a controlling terminal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TerminalUser {
    /// Its name in `/proc`.
    process: String,
}

impl TerminalUser {
    /// One process for each terminal between this process and its user. sudo runs a command on a second terminal,
    /// which may stay open after the user's own has closed.
    pub fn up_to_the_window() -> Vec<Self> {
        let mut users = Vec::new();
        let mut process = "self".to_owned();
        let mut previous = None;
        while let Some((terminal, parent)) = terminal_and_parent(&process) {
            if previous != Some(terminal) {
                users.push(Self { process });
            }
            previous = Some(terminal);
            process = parent;
        }
        users
    }

    /// Whether it still has its terminal. It has none once the window is closed or the login shell has ended.
    pub fn is_attached(&self) -> bool {
        terminal_and_parent(&self.process).is_some()
    }
}

/// Whether the signal with this number is ignored, as `SIGHUP` is under `nohup`. Ask before installing a handler.
pub fn ignores(signal: i32) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    // The lowest bit stands for signal 1.
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| (mask >> (signal - 1)) & 1 == 1)
}

/// Returns `None` if the process has ended or has no terminal. The fields are those of proc_pid_stat(5).
fn terminal_and_parent(process: &str) -> Option<(i32, String)> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let (_name, fields) = stat.rsplit_once(") ")?;
    let [_state, parent, _group, _session, terminal, ..] = fields.split(' ').collect::<Vec<_>>()[..] else {
        return None;
    };
    let terminal = terminal.parse().ok()?;
    (terminal != 0).then(|| (terminal, parent.to_owned()))
}
