//! A progress line on standard error, for commands that process a whole chain.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use raftbank_service::output;
use raftbank_store::Progress;

use crate::format;

/// Rewrites one line on a terminal. Elsewhere it prints a line every ten seconds.
pub struct ProgressLine {
    verb: &'static str,
    unit: &'static str,
    total: Option<u64>,
    begun: Instant,
    is_terminal: bool,
    shown: Instant,
    is_line_open: bool,
}

impl ProgressLine {
    /// For lines such as `restored 1,200 of 5,000 blocks, about 4 min left`.
    pub fn new(verb: &'static str, total: Option<u64>) -> Self {
        Self::counting(verb, "blocks", total)
    }

    /// For work that is measured in another unit.
    pub fn counting(verb: &'static str, unit: &'static str, total: Option<u64>) -> Self {
        let begun = Instant::now();
        Self {
            verb,
            unit,
            total,
            begun,
            is_terminal: std::io::stderr().is_terminal(),
            shown: begun,
            is_line_open: false,
        }
    }

    /// Updates the amount of finished work.
    pub fn set(&mut self, done: u64) {
        if self.shown.elapsed() < Duration::from_millis(if self.is_terminal { 200 } else { 10_000 }) {
            return;
        }
        let line = format!("{} {}", self.verb, format::progress(done, self.total, self.unit, self.begun.elapsed()));
        if self.is_terminal {
            output::status(format_args!("\r{line}\x1b[K"))
        } else {
            output::note(line)
        }
        self.shown = Instant::now();
        self.is_line_open = self.is_terminal;
    }
}

/// Shows the progress of opening a store, which is slow if its index must be rebuilt.
pub fn of_opening() -> impl FnMut(Progress) {
    let mut line = None::<ProgressLine>;
    move |progress| {
        if let Progress::Reading { what, done, total } = progress {
            line.take_if(|line| line.unit != what || done == 0);
            line.get_or_insert_with(|| ProgressLine::counting("loading:", what, total)).set(done);
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        if self.is_line_open {
            output::status("\r\x1b[K");
        }
    }
}
