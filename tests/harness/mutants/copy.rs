//! The patched copy of the sources, in which the mutants are built.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

const IGNORED: [&str; 4] = [".git", "node_modules", "raftbank-dev", "target"];

/// Makes `to` a copy of the sources in `from`, with the `patched` files replaced. A file that is already right keeps
/// its modification time, so that Cargo rebuilds only what has changed.
pub fn update(from: &Path, to: &Path, patched: &BTreeMap<PathBuf, String>) -> Result<()> {
    fs::create_dir_all(to)?;
    let wanted = sources(from)?;
    for stale in sources(to)?.difference(&wanted) {
        fs::remove_file(to.join(stale))?;
    }
    for path in wanted {
        let source = from.join(&path);
        let copy = to.join(&path);
        let bytes = match patched.get(&path) {
            Some(text) => text.clone().into_bytes(),
            None => fs::read(&source).with_context(|| format!("reading {}", source.display()))?,
        };
        if !fs::read(&copy).is_ok_and(|old| old == bytes) {
            fs::create_dir_all(copy.parent().unwrap_or(to))?;
            fs::write(&copy, bytes).with_context(|| format!("writing {}", copy.display()))?;
        }
    }
    Ok(())
}

/// The regular files below `root`, relative to it, whether or not git tracks them. Build output is left out.
pub fn sources(root: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    let mut dirs = vec![PathBuf::new()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(root.join(&dir)).with_context(|| format!("listing {}", root.join(&dir).display()))? {
            let entry = entry?;
            let name = entry.file_name();
            let kind = entry.file_type()?;
            // Cargo tags a target directory, whatever its name.
            if IGNORED.iter().any(|ignored| name == *ignored) || entry.path().join("CACHEDIR.TAG").exists() {
                continue;
            }
            if kind.is_dir() {
                dirs.push(dir.join(name));
            } else if kind.is_file() {
                files.insert(dir.join(name));
            }
        }
    }
    Ok(files)
}
