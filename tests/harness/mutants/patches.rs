//! Applies the patches in `tests/mutants/`, in memory.
//!
//! Each is a unified diff against the unpatched sources. Unlike `patch`, this finds every hunk in the unpatched text,
//! so several patches can insert lines at one place without knowing of each other. Line numbers are ignored.
//!
//! A hunk's context must therefore occur exactly once in its file, and two patches cannot replace the same line.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};

/// The directory of the patches, relative to the workspace.
pub const DIR: &str = "tests/mutants";

/// Returns the text of every file that the patches change, by its path relative to `root`.
///
/// # Errors
/// A patch does not apply. The message says how to refresh it.
pub fn apply(root: &Path) -> Result<BTreeMap<PathBuf, String>> {
    let mut files = BTreeMap::new();
    for (name, patch) in read(root)? {
        add(root, &patch, &mut files).with_context(|| {
            format!(
                "{DIR}/{name}.patch no longer applies. Edit its context, or stage your work, make the patch's change \
                 by hand, run `git diff -U1 >{DIR}/{name}.patch` and undo the change. Then run \
                 `cargo run -p raftbank-tests -- mutants --only {name}`"
            )
        })?;
    }
    Ok(files.into_iter().map(|(path, file)| (path, file.text())).collect())
}

/// Returns the text of each patch, by the name of its mutant.
pub fn read(root: &Path) -> Result<BTreeMap<String, String>> {
    let mut patches = BTreeMap::new();
    for entry in fs::read_dir(root.join(DIR)).context(DIR)? {
        let entry = entry?;
        if let Some(name) = entry.file_name().to_string_lossy().strip_suffix(".patch") {
            patches.insert(name.to_owned(), fs::read_to_string(entry.path())?);
        }
    }
    Ok(patches)
}

fn add(root: &Path, patch: &str, files: &mut BTreeMap<PathBuf, PatchedFile>) -> Result<()> {
    for Hunk { path, lines } in parse(patch)? {
        if !files.contains_key(Path::new(path)) {
            let text = fs::read_to_string(root.join(path)).with_context(|| format!("reading {path}"))?;
            files.insert(path.into(), PatchedFile::new(&text));
        }
        let file = files.get_mut(Path::new(path)).expect("it was just inserted");
        file.add(&lines).with_context(|| format!("a hunk for {path}"))?;
    }
    Ok(())
}

struct Hunk<'a> {
    path: &'a str,
    lines: Vec<Line<'a>>,
}

enum Line<'a> {
    Kept(&'a str),
    Removed(&'a str),
    Added(&'a str),
}

fn parse(patch: &str) -> Result<Vec<Hunk<'_>>> {
    let mut hunks = Vec::new();
    let mut path = None;
    for line in patch.lines().filter(|line| !["diff ", "index ", "--- "].iter().any(|start| line.starts_with(start))) {
        if let Some(next) = line.strip_prefix("+++ b/") {
            path = Some(next);
        } else if line.starts_with("@@") {
            hunks.push(Hunk { path: path.context("a hunk precedes the first `+++ b/PATH`")?, lines: Vec::new() });
        } else {
            let parsed = match line.split_at_checked(1) {
                Some((" ", text)) => Line::Kept(text),
                Some(("-", text)) => Line::Removed(text),
                Some(("+", text)) => Line::Added(text),
                // Editors strip the space from an empty line of context.
                _ if line.is_empty() => Line::Kept(""),
                _ => bail!("not a line of a unified diff: {line}"),
            };
            hunks.last_mut().with_context(|| format!("outside of a hunk: {line}"))?.lines.push(parsed);
        }
    }
    ensure!(!hunks.is_empty(), "it has no hunks");
    Ok(hunks)
}

/// A file's unpatched lines, and what the hunks do to each.
struct PatchedFile {
    lines: Vec<String>,
    is_removed: Vec<bool>,
    /// The text to insert before each line, and at the end.
    inserted: Vec<String>,
}

impl PatchedFile {
    fn new(text: &str) -> Self {
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        Self { is_removed: vec![false; lines.len()], inserted: vec![String::new(); lines.len() + 1], lines }
    }

    fn add(&mut self, hunk: &[Line<'_>]) -> Result<()> {
        let old: Vec<_> = hunk
            .iter()
            .filter_map(|line| match line {
                Line::Kept(text) | Line::Removed(text) => Some(*text),
                Line::Added(_) => None,
            })
            .collect();
        ensure!(!old.is_empty(), "it has no context");
        let places = self.lines.windows(old.len()).enumerate().filter(|(_, lines)| **lines == old);
        let mut at = match places.map(|(at, _)| at).collect::<Vec<_>>()[..] {
            [at] => at,
            [] => bail!("these lines are not in the file:\n{}", old.join("\n")),
            _ => bail!("these lines occur more than once, so it needs more context:\n{}", old.join("\n")),
        };
        for line in hunk {
            match line {
                Line::Kept(_) => at += 1,
                Line::Removed(text) => {
                    ensure!(!self.is_removed[at], "another patch also replaces this line:\n{text}");
                    self.is_removed[at] = true;
                    at += 1;
                }
                Line::Added(text) => self.inserted[at].extend([*text, "\n"]),
            }
        }
        Ok(())
    }

    fn text(&self) -> String {
        let mut text = self.inserted[0].clone();
        for (at, line) in self.lines.iter().enumerate() {
            if !self.is_removed[at] {
                text.extend([line.as_str(), "\n"]);
            }
            text.push_str(&self.inserted[at + 1]);
        }
        text
    }
}
