//! Rows that are probably meant as written, but have a second reading. On a terminal the user must confirm them. A
//! script only gets a warning, because it may have relied on the first reading since an earlier release.

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::os::fd::AsFd;
use std::path::Path;

use nix::unistd::{getpgrp, tcgetpgrp};
use raftbank_api::FailKind;

use crate::failure::Failure;
use crate::files;
use crate::output::note;

/// The most rows that are shown per group.
const ROWS_SHOWN: usize = 10;
const ANSWER_BYTES_MAX: u64 = 4096;

#[derive(Debug, Default)]
pub struct Ambiguities(Vec<Group>);

/// The ambiguous rows that share a remedy.
#[derive(Debug)]
struct Group {
    hint: &'static str,
    shown: Vec<String>,
    count: usize,
}

impl Ambiguities {
    /// `readings` says how the line is read, and what else it may mean.
    pub(super) fn note(&mut self, hint: &'static str, line: u64, readings: impl FnOnce() -> String) {
        let at = self.0.iter().position(|group| group.hint == hint).unwrap_or_else(|| {
            self.0.push(Group { hint, shown: Vec::new(), count: 0 });
            self.0.len() - 1
        });
        let group = &mut self.0[at];
        group.count += 1;
        if group.shown.len() < ROWS_SHOWN {
            group.shown.push(format!("line {line}: {}", readings()));
        }
    }

    /// Prints the warnings. On a terminal, the file at `path` then needs a yes, unless this is a dry run.
    pub fn confirm(&self, path: &Path, is_dry_run: bool) -> Result<(), Failure> {
        if self.0.is_empty() {
            return Ok(());
        }
        note(&self.text());
        let Some(terminal) = terminal(path).filter(|_| !is_dry_run) else { return Ok(()) };
        let mut answer = String::new();
        let asked = write!(io::stderr(), "Pay the file as it is read? [y/N] ")
            .and_then(|()| BufReader::new(terminal.take(ANSWER_BYTES_MAX)).read_line(&mut answer));
        if asked.is_ok() && ["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()) {
            return Ok(());
        }
        let next = self.0.iter().map(|group| group.hint.to_owned()).collect();
        Err(Failure { next, ..Failure::new(FailKind::NotExecuted, "not_confirmed", "cancelled; nothing was executed") })
    }

    pub(super) fn text(&self) -> String {
        let mut lines = Vec::new();
        for Group { hint, shown, count } in &self.0 {
            lines.extend(shown.iter().map(|row| format!("warning: {row}")));
            lines.extend((*count > shown.len()).then(|| format!("warning: {count} rows in all are like these")));
            lines.push(format!("  next: {hint}"));
        }
        lines.join("\n")
    }
}

/// Returns the terminal to read the confirmation from, if a user can see standard error.
fn terminal(path: &Path) -> Option<File> {
    let (stdin, stderr) = (io::stdin(), io::stderr());
    let terminal = if !stderr.is_terminal() {
        return None;
    } else if stdin.is_terminal() {
        stdin.as_fd().try_clone_to_owned().map(File::from)
    } else if files::is_stdin(path) || path == Path::new("/dev/stdin") {
        // A process without a controlling terminal cannot open /dev/tty.
        File::open("/dev/tty").or_else(|_| stderr.as_fd().try_clone_to_owned().map(File::from))
    } else {
        return None;
    };
    // Reading would stop a background job.
    terminal.ok().filter(|terminal| tcgetpgrp(terminal).ok().is_none_or(|foreground| foreground == getpgrp()))
}
