//! Rows that are probably meant as written, but have a second reading. On a terminal the user must confirm them. A
//! script only gets a warning, because it may have relied on the first reading since an earlier release.

use std::path::Path;

use crate::failure::Failure;
use crate::files;
use crate::output::note;
use crate::prompt;

/// The most rows that are shown per group.
const ROWS_SHOWN: usize = 10;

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
        let is_piped = files::is_stdin(path) || path == Path::new("/dev/stdin");
        if is_dry_run || !prompt::is_declined("Pay the file as shown above?", is_piped) {
            return Ok(());
        }
        let next = self.0.iter().map(|group| group.hint.to_owned()).collect();
        Err(Failure { next, ..prompt::cancelled() })
    }

    pub(super) fn text(&self) -> String {
        let mut lines = Vec::new();
        for Group { hint, shown, count } in &self.0 {
            lines.extend(shown.iter().map(|row| format!("warning: {row}")));
            if *count > shown.len() {
                lines.push(format!("warning: {count} rows in total have this ambiguity"));
            }
            lines.push(format!("  next: {hint}"));
        }
        lines.join("\n")
    }
}
