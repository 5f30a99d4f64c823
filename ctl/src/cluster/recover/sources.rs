//! Finds the members and the backups that the ledger could be recovered from.

use std::path::{Path, PathBuf};

use raftbank_api::relay_problem::{RelayProblem, is_delisted};
use raftbank_api::survivor::{LogEnd, SurvivorReport};
use raftbank_backup::{Backup, End, backups};

use super::RecoverArgs;
use super::comparison::{Comparison, Condition, OldCluster, Place, Source};
use super::local_node::{LocalNode, NodeState};
use crate::failure::Failure;
use crate::verbs::doctor::backup_directories;

const USE_ANOTHER: &str = "run this command on another member, or recover from a backup with --from-backup DIR";

/// Fails if the chosen source, or a backup that the operator has named, cannot be read.
pub async fn gather(args: &RecoverArgs, node: &LocalNode, state: &NodeState) -> Result<Comparison, Failure> {
    let mut others = Vec::new();
    let mut old_cluster = OldCluster::Unknown;
    if let NodeState::Known(report) = state {
        others = peers(node, report).await?;
        old_cluster = old_cluster_in(report);
    }
    let chosen_backup = args.from_backup.as_deref().map(Backup::newest).transpose()?;
    let named = args.backups.iter().chain(&args.from_backup);
    others.extend(all_backups(named, chosen_backup.as_deref())?);

    let own = Place::Own(node.name.clone());
    if let Some(dir) = chosen_backup {
        let end = End::of(&dir)?;
        others.splice(..0, member(own, node, state));
        let place = Place::Backup(dir);
        return Ok(Comparison {
            place,
            is_fenced: false,
            cluster_id: end.cluster.0,
            end: log_end(&end),
            others,
            old_cluster,
        });
    }
    match state {
        NodeState::Known(SurvivorReport { cluster_id, end, .. }) => Ok(Comparison {
            place: own,
            is_fenced: node.is_fenced(),
            cluster_id: *cluster_id,
            end: *end,
            others,
            old_cluster,
        }),
        NodeState::Unreadable(why) => {
            Err(Failure::usage("no_survivor", why.clone()).hint(format!("if that cannot be fixed, {USE_ANOTHER}")))
        }
        NodeState::NoData | NodeState::HalfRefounded => {
            let dir = node.data_dir.display();
            Err(Failure::usage("no_survivor", format!("this machine has no ledger in {dir}"))
                .hint(format!("if it had one, check that its disk is mounted: findmnt -T {dir}"))
                .then(format!("otherwise, {USE_ANOTHER}")))
        }
    }
}

fn old_cluster_in(report: &SurvivorReport) -> OldCluster {
    let relay_with = |problem: RelayProblem| {
        let mut relays = report.refusals.iter();
        let found = relays.find(|relay| relay.refused.as_deref().and_then(RelayProblem::of) == Some(problem));
        found.map(|relay| relay.address.clone())
    };
    if let Some(evidence) = &report.leader {
        OldCluster::HasLeader(evidence.clone())
    } else if let Some(relay) = relay_with(RelayProblem::OtherCluster) {
        OldCluster::HasSuccessor(relay)
    } else if let Some(relay) = relay_with(RelayProblem::WrongSecret) {
        OldCluster::MayHaveSuccessor(relay)
    } else if !report.is_member || is_delisted(&report.refusals) {
        OldCluster::HasRemovedMember
    } else if report.has_quorum {
        OldCluster::HasQuorum
    } else {
        OldCluster::NoLeaderHeard
    }
}

/// The members that this one hears. Those on the same machine can be read although they are stopped.
async fn peers(node: &LocalNode, report: &SurvivorReport) -> Result<Vec<Source>, Failure> {
    let siblings = node.siblings()?;
    let mut sources = Vec::new();
    for peer in &report.peers {
        let place = Place::Peer(peer.name.clone());
        if let Some(sibling) = siblings.iter().find(|sibling| sibling.name == peer.name && !peer.is_reachable)
            && let Some(source) = member(place.clone(), sibling, &sibling.look().await)
        {
            sources.push(source);
            continue;
        }
        let condition = if peer.is_forked {
            Condition::Forked
        } else if peer.is_reachable {
            Condition::Usable
        } else {
            Condition::Unreachable
        };
        sources.push(Source { place, condition, cluster_id: Some(report.cluster_id), end: peer.end });
    }
    Ok(sources)
}

/// Returns `None` for a node without data.
fn member(place: Place, node: &LocalNode, state: &NodeState) -> Option<Source> {
    match state {
        NodeState::Known(report) => {
            let condition = if node.is_fenced() { Condition::Fenced } else { Condition::Usable };
            Some(Source { place, condition, cluster_id: Some(report.cluster_id), end: Some(report.end) })
        }
        NodeState::Unreadable(why) => Some(unreadable(place, why.clone())),
        NodeState::NoData | NodeState::HalfRefounded => None,
    }
}

/// The backups in the named directories and in the timer's, except for the one to restore.
fn all_backups<'a>(named: impl Iterator<Item = &'a PathBuf>, chosen: Option<&Path>) -> Result<Vec<Source>, Failure> {
    let mut sources = Vec::new();
    let mut dirs = Vec::new();
    for dir in named {
        // A mistyped directory must not pass for an empty one.
        dirs.push(Backup::newest(dir)?);
        dirs.extend(backups(dir)?);
    }
    for dir in backup_directories() {
        match backups(&dir) {
            Ok(found) => dirs.extend(found),
            Err(error) => sources.push(unreadable(Place::Backup(dir), error.to_string())),
        }
    }
    let resolved = |dir: &Path| dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    let mut seen = Vec::from_iter(chosen.map(resolved));
    for dir in dirs {
        if seen.contains(&resolved(&dir)) {
            continue;
        }
        seen.push(resolved(&dir));
        sources.push(match End::of(&dir) {
            Ok(end) => Source {
                place: Place::Backup(dir),
                condition: Condition::Usable,
                cluster_id: Some(end.cluster.0),
                end: Some(log_end(&end)),
            },
            Err(error) => unreadable(Place::Backup(dir), error.to_string()),
        });
    }
    Ok(sources)
}

fn log_end(end: &End) -> LogEnd {
    let header = end.header.as_ref();
    LogEnd {
        term: header.map_or(0, |header| header.term),
        time_ms: header.map(|header| header.time_ms),
        ..LogEnd::at(end.height)
    }
}

fn unreadable(place: Place, why: String) -> Source {
    Source { place, condition: Condition::Unreadable(why), cluster_id: None, end: None }
}
