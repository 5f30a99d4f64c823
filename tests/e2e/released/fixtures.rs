//! Finds and reads the recorded files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::workspace;
use serde_json::Value;

use super::cluster::succeed;

/// The recorded clusters of each release.
pub const CLUSTERS: [&str; 3] = ["raft", "paxos", "no-assets"];

/// The clusters whose proofs and backups are checked. Neither depends on the engine, so only the long form has Paxos.
pub fn sampled_clusters() -> impl Iterator<Item = &'static str> {
    CLUSTERS.into_iter().filter(|name| raftbank_tests::long() || *name != "paxos")
}

/// Every release with recorded clusters, oldest first, and the data format of its `raft` cluster. Format 3 has a layout
/// of its own, and is tested in `migration.rs`.
const RELEASES: [(&str, u32); 9] = [
    ("0.2.0", 7),
    ("0.3.0", 9),
    ("0.4.0", 10),
    ("0.5.0", 11),
    ("0.6.0", 12),
    ("0.7.0", 12),
    ("0.8.0", 12),
    ("0.9.0", 12),
    ("0.10.0", 13),
];

/// Runs a check on the last release of each data format, or with `RAFTBANK_LONG` on all releases.
pub fn each_release(check: impl Fn(&Path) -> Result<()>) -> Result<()> {
    for same_format in RELEASES.chunk_by(|one, next| one.1 == next.1) {
        let skipped = if raftbank_tests::long() { 0 } else { same_format.len() - 1 };
        for (version, _) in &same_format[skipped..] {
            check(&directory().join(version)).with_context(|| format!("release {version}"))?;
        }
    }
    Ok(())
}

/// The directory of the newest release. Only it has recordings of flags, routes and metrics.
pub fn newest_release() -> PathBuf {
    directory().join(RELEASES[RELEASES.len() - 1].0)
}

pub fn directory() -> PathBuf {
    workspace().join("tests/releases")
}

/// A release that is missing from the list, or listed with a wrong format, would silently go untested.
#[test]
fn every_recorded_release_is_listed_with_its_format() -> Result<()> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(directory())? {
        let entry = entry?;
        let archive = entry.path().join("raft/cluster.tar.gz");
        if archive.exists() {
            let meta = succeed(Command::new("tar").arg("-xzOf").arg(archive).arg("n1.data/meta"))?.stdout;
            // The format follows a magic of 8 bytes.
            let format = u32::from_be_bytes(meta[8..12].try_into()?);
            found.insert(entry.file_name().to_string_lossy().into_owned(), format);
        }
    }
    assert_eq!(found, BTreeMap::from(RELEASES.map(|(version, format)| (version.to_owned(), format))));
    Ok(())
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
