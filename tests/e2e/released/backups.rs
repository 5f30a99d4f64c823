//! Released backups, single and rotated, still restore and can be continued.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::json;

use super::cluster::Restored;
use super::fixtures::{each_release, is_since_0_4, sampled_clusters, text};

/// The backup directories in a cluster's archive.
fn directories(fixture: &Path) -> &'static [&'static str] {
    if fixture.parent().is_some_and(|release| release.ends_with("0.2.0")) {
        &[]
    } else if is_since_0_4(fixture) && fixture.ends_with("raft") {
        &["backup", "backups"]
    } else {
        &["backup"]
    }
}

#[test]
fn a_backup_restores() -> Result<()> {
    each_release(|release| {
        for fixture in sampled_clusters().map(|name| release.join(name)) {
            for dir in directories(&fixture) {
                restores(&fixture, dir).with_context(|| fixture.join(dir).display().to_string())?;
            }
        }
        Ok(())
    })
}

fn restores(fixture: &Path, dir: &str) -> Result<()> {
    let cluster = Restored::unpack(fixture)?;
    fs::remove_dir_all(cluster.file("n1.data"))?;
    fs::remove_file(cluster.file("n1.key"))?;
    let ctl = cluster.ctl("n1");
    ctl.json(&["restore", dir, "--config", "n1.toml", "--keys", "keys-first.txt"])?;
    let verified = ctl.json(&["verify", "--data-dir", "n1.data"])?;
    assert!(verified["height"].as_u64() > Some(cluster.recorded_height()?), "{verified}");
    Ok(())
}

/// Adds the blocks that a running cluster has gained since the recording to each of its backups.
pub fn continue_with(cluster: &Restored, fixture: &Path) -> Result<()> {
    let ctl = cluster.ctl("n1");
    for dir in directories(fixture) {
        let verify = ["backup", "verify", dir, "--keys", "keys-first.txt"];
        let before = ctl.json(&verify)?;
        let added = ctl.json(&["backup", dir, "--rotate", "never"])?;
        let after = ctl.json(&verify)?;
        assert_eq!([&after["backup"], &after["height"]], [&before["backup"], &added["height"]], "{dir}");
        assert!(after["increments"].as_u64() > before["increments"].as_u64(), "{dir}: {after}");
        if *dir == "backups" {
            rotates(cluster, text(&after["backup"])?)?;
        }
    }
    Ok(())
}

/// The recorded state file shows that the newest backup has lost an increment. Only the older one is pruned.
fn rotates(cluster: &Restored, newest: &str) -> Result<()> {
    for increment in ["000003", "000002"] {
        fs::remove_dir_all(cluster.file(newest).join(increment))?;
    }
    let command = ["backup", "backups", "--rotate", "never", "--keep", "1", "--state", "backups.state"];
    let fresh = cluster.ctl("n1").json(&command)?;
    assert_ne!(fresh["backup"], newest);
    let pruned = fresh["pruned"].as_array().context("the pruned backups")?;
    assert_eq!(pruned.len(), 1, "{fresh}");
    assert!(!pruned.contains(&json!(newest)), "{fresh}");
    Ok(())
}
