//! Finds and reads the recorded files.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::workspace;
use serde_json::Value;

/// The recorded clusters of each release.
pub const CLUSTERS: [&str; 3] = ["raft", "paxos", "no-assets"];

/// The clusters whose proofs and backups are checked. Neither depends on the engine, so only the long form has Paxos.
pub fn sampled_clusters() -> impl Iterator<Item = &'static str> {
    CLUSTERS.into_iter().filter(|name| raftbank_tests::long() || *name != "paxos")
}

/// Runs a check on the directories of the oldest and the newest release, or with `RAFTBANK_LONG` on those of all.
pub fn each_release(check: impl Fn(&Path) -> Result<()>) -> Result<()> {
    let entries = fs::read_dir(workspace().join("tests/releases"))?;
    let mut releases = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<PathBuf>>>()?;
    releases.retain(|path| path.join("messages.jsonl").exists());
    ensure!(!releases.is_empty(), "tests/releases has no fixtures");
    releases.sort_by_key(|release| version_of(release));
    if !raftbank_tests::long() && releases.len() > 2 {
        releases.drain(1..releases.len() - 1);
    }
    releases.iter().try_for_each(|release| check(release).with_context(|| release.display().to_string()))
}

fn version_of(release: &Path) -> Vec<u32> {
    release.file_name().unwrap().to_str().unwrap().split('.').map(|part| part.parse().unwrap()).collect()
}

/// Whether a release, or one of its clusters, is 0.4.0 or later, and so has feature level 3 and all that came with it.
pub fn is_since_0_4(fixture: &Path) -> bool {
    !fixture.ancestors().take(2).any(|dir| dir.ends_with("0.2.0") || dir.ends_with("0.3.0"))
}

/// Whether it is 0.5.0 or later, and so has feature level 4 and a relay list.
pub fn is_since_0_5(fixture: &Path) -> bool {
    is_since_0_4(fixture) && !fixture.ancestors().take(2).any(|dir| dir.ends_with("0.4.0"))
}

/// The objects of a JSON Lines file, which must not be empty.
pub fn json_lines(path: &Path) -> Result<Vec<Value>> {
    let lines = parse_lines(&fs::read_to_string(path).with_context(|| path.display().to_string())?)?;
    ensure!(!lines.is_empty(), "{} is empty", path.display());
    Ok(lines)
}

pub fn parse_lines(text: &str) -> Result<Vec<Value>> {
    text.lines().map(|line| serde_json::from_str(line).with_context(|| format!("not JSON: {line}"))).collect()
}

pub fn text(value: &Value) -> Result<&str> {
    value.as_str().with_context(|| format!("{value} is not a string"))
}

pub fn list(value: &Value) -> Result<&[Value]> {
    Ok(value.as_array().with_context(|| format!("{value} is not an array"))?)
}

/// Decodes a hexadecimal string.
pub fn bytes(value: &Value) -> Result<Vec<u8>> {
    let pairs = text(value)?.as_bytes().chunks(2);
    pairs.map(|pair| Ok(u8::from_str_radix(str::from_utf8(pair)?, 16)?)).collect()
}
