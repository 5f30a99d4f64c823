//! `dev up --migrate`: converts a development cluster of format 3.
//!
//! The old data directories move to `format3/`. The first node gets the migrated chain, and the others join it. The old
//! genesis file stays as the list of members, so an interrupted run resumes from what it finds.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use raftbank_api::FailKind;
use serde_json::Value;
use tokio::process::Command;

use super::layout::{Layout, old_members};
use crate::failure::Failure;
use crate::output::note;

const ARCHIVE: &str = "format3";
/// The migrated data directory has the first of these files, and that of a member that joined has the second.
const REPORT: &str = "migration.json";
const JOIN: &str = "join";

/// Whether the cluster was created with format 3, migrated or not.
pub fn is_old_cluster(layout: &Layout) -> bool {
    old_members(&layout.dir.join("genesis.toml")).is_some()
}

/// Whether the migration has yet to run. Fails if it has and was not `requested`.
pub fn is_due(layout: &Layout, requested: bool) -> Result<bool, Failure> {
    let dir = layout.dir.display();
    if requested && !layout.dir.join("genesis.toml").exists() {
        return Err(Failure::usage("bad_path", format!("{dir} contains no cluster to migrate")).hint("check --dir"));
    }
    let is_current = |node: &String| {
        !layout.lacks_data(node) && [REPORT, JOIN].iter().any(|file| layout.data_dir(node).join(file).exists())
    };
    let is_due = is_old_cluster(layout) && !layout.nodes.iter().any(is_current);
    if is_due && !requested {
        let message = format!("{dir} contains a cluster of format 3, which must be migrated");
        return Err(Failure::usage("migration_required", message).hint(format!("bankctl dev up --dir {dir} --migrate")));
    }
    Ok(is_due)
}

/// Migrates the most recent log to the first node. On failure, the old directories are moved back.
pub async fn run(daemon: &Path, layout: &Layout) -> Result<(), Failure> {
    let archive = layout.dir.join(ARCHIVE);
    fs::create_dir_all(&archive).map_err(|error| Failure::internal(format!("{}: {error}", archive.display())))?;
    let moves: Vec<_> = layout.nodes.iter().map(|node| (layout.data_dir(node), archive.join(node))).collect();
    let migrated = async {
        // What an interrupted migration has left stays, so that `raftbankd` can finish it.
        for (_, (live, archived)) in layout.nodes.iter().zip(&moves).filter(|(node, _)| !layout.lacks_data(node)) {
            move_if_present(live, archived)?;
        }
        let source = most_recent(daemon, moves.iter().map(|(_, archived)| archived), layout.nodes.len()).await?;
        migrate(daemon, &source, &["--config".as_ref(), &layout.config(&layout.nodes[0])]).await
    };
    let report = match migrated.await {
        Ok(report) => report,
        Err(failure) => {
            let vacated = moves.iter().filter(|(live, _)| !live.exists());
            for (live, archived) in vacated {
                move_if_present(archived, live)?;
            }
            let _ = fs::remove_dir(&archive); // fails if it holds anything else
            return Err(failure);
        }
    };
    let height = &report["height"];
    let old = report["old"]["node"].as_str().unwrap_or_default();
    note(&format!("migrated the chain of {old} up to block {height}; the old data is in {}", archive.display()));
    let renamed = report["renamed"].as_array().map_or(0, Vec::len);
    if renamed > 0 {
        let report = layout.data_dir(&layout.nodes[0]).join(REPORT);
        note(&format!("{renamed} reserved names and ids were renamed; see {}", report.display()));
    }
    Ok(())
}

/// Among a quorum of the members, the most recent log has every acknowledged request.
async fn most_recent(daemon: &Path, dirs: impl Iterator<Item = &PathBuf>, members: usize) -> Result<PathBuf, Failure> {
    let mut logs = Vec::new();
    let mut voters = 0;
    for dir in dirs.filter(|dir| dir.exists()) {
        match migrate(daemon, dir, &["--inspect".as_ref()]).await {
            Ok(log) => {
                voters += usize::from(log["rejoining"] == false);
                logs.push((log["last_term"].as_u64(), log["last_index"].as_u64(), dir));
            }
            Err(failure) if failure.kind == FailKind::Corruption => note(&format!("ignoring {}", dir.display())),
            Err(failure) => return Err(failure),
        }
    }
    match logs.into_iter().max() {
        Some((.., dir)) if voters > members / 2 => Ok(dir.clone()),
        _ => {
            let message = format!("only {voters} of {members} nodes have an intact log, so payments may be missing");
            Err(Failure::usage("not_migrated", message)
                .hint("to accept that, migrate one of them with raftbankd --migrate (migration.md)"))
        }
    }
}

/// Runs `raftbankd --migrate`, which prints its own progress and errors.
async fn migrate(daemon: &Path, old: &Path, arguments: &[&Path]) -> Result<Value, Failure> {
    let mut command = Command::new(daemon);
    command.arg("--migrate").arg(old).args(arguments).args(["--output", "json"]);
    // `output` would capture standard error as well.
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true).spawn();
    let failed = |error: std::io::Error| Failure::internal(format!("{}: {error}", daemon.display()));
    let output = child.map_err(failed)?.wait_with_output().await.map_err(failed)?;
    let kind = match (output.status.code(), serde_json::from_slice(&output.stdout)) {
        (Some(0), Ok(report)) => return Ok(report),
        (Some(2), _) => FailKind::Usage,
        (Some(6), _) => FailKind::Corruption,
        _ => FailKind::Internal,
    };
    Err(Failure::new(kind, "not_migrated", "the migration failed for the reason above; the old data is unchanged"))
}

fn move_if_present(from: &Path, to: &Path) -> Result<(), Failure> {
    if !from.exists() {
        return Ok(());
    }
    fs::rename(from, to)
        .map_err(|error| Failure::internal(format!("moving {} to {}: {error}", from.display(), to.display())))
}
