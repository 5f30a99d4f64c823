//! A progress line on standard error, for commands that process a whole chain.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use raftbank_service::output;

use crate::format::grouped;

/// Rewrites one line on a terminal. Elsewhere it prints a line every ten seconds.
pub struct ProgressLine {
    verb: &'static str,
    total: Option<u64>,
    is_terminal: bool,
    shown: Instant,
    is_line_open: bool,
}

impl ProgressLine {
    /// For lines such as `restored 1,200 of 5,000 blocks`.
    pub fn new(verb: &'static str, total: Option<u64>) -> Self {
        Self { verb, total, is_terminal: std::io::stderr().is_terminal(), shown: Instant::now(), is_line_open: false }
    }

    /// Updates the number of finished blocks.
    pub fn set(&mut self, done: u64) {
        if self.shown.elapsed() < Duration::from_millis(if self.is_terminal { 200 } else { 10_000 }) {
            return;
        }
        let total = self.total.map(|total| format!(" of {}", grouped(total))).unwrap_or_default();
        let line = format!("{} {}{total} blocks", self.verb, grouped(done));
        if self.is_terminal {
            output::status(format_args!("\r{line}"))
        } else {
            output::note(line)
        }
        (self.shown, self.is_line_open) = (Instant::now(), self.is_terminal);
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        if self.is_line_open {
            output::status("\r\x1b[K");
        }
    }
}
