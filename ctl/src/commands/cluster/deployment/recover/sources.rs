//! Finds the members and the backups that the ledger could be recovered from.

use std::path::Path;

use raftbank_api::relay_problem::{RelayProblem, is_delisted};
use raftbank_api::survivor::SurvivorReport;

use super::comparison::{Comparison, Condition, OldCluster, Place, Source};
use super::journal::Journal;
use super::local_node::{LocalNode, NodeState};
use super::{RecoverArgs, backups};
use crate::commands::cluster::deployment::config::ETC;
use crate::failure::Failure;
use crate::local::recovery::unfinished_recovery;

const USE_ANOTHER: &str = "run this command on another member, or recover from a backup with --from-backup DIR";

/// Fails if the chosen source, or a backup that the operator has named, cannot be read.
pub async fn gather(
    args: &RecoverArgs,
    node: &LocalNode,
    state: &NodeState,
    earlier: Option<&Journal>,
) -> Result<Comparison, Failure> {
    let mut others = Vec::new();
    let mut old_cluster = OldCluster::Unknown;
    if let NodeState::Known(report) = state {
        others = peers(node, report).await?;
        old_cluster = old_cluster_in(report);
    }
    others.extend(backups::find(args.from_backup.iter().chain(&args.backups))?);
    let own = member(Place::Own(node.name.clone()), node, state);
    let chosen = match &args.from_backup {
        Some(root) => {
            let backup = backups::choose(root, args.keys.as_deref())?;
            others.retain(|source| *source != backup);
            if let Some(own) = own.or_else(|| earlier.and_then(Journal::set_aside_member)) {
                others.insert(0, own);
            }
            Some(backup)
        }
        None => own,
    };
    match chosen {
        Some(Source { place, condition, cluster_id: Some(cluster_id), end: Some(end) }) => {
            Ok(Comparison { place, is_fenced: condition == Condition::Fenced, cluster_id, end, others, old_cluster })
        }
        Some(Source { condition: Condition::Unreadable(why), .. }) => {
            Err(Failure::usage("no_survivor", why).hint(format!("if that cannot be fixed, {USE_ANOTHER}")))
        }
        _ => Err(no_ledger(node)),
    }
}

fn no_ledger(node: &LocalNode) -> Failure {
    let dir = node.data_dir.display();
    let failure = Failure::usage("no_survivor", format!("this machine has no ledger in {dir}"));
    match unfinished_recovery(Path::new(ETC)) {
        Some(remedy) => failure.hint(format!("a restore has begun here: {remedy}")),
        None => failure
            .hint(format!("if it had one, check that its disk is mounted: findmnt -T {dir}"))
            .then(format!("otherwise, {USE_ANOTHER}")),
    }
}

fn old_cluster_in(report: &SurvivorReport) -> OldCluster {
    let relay_with = |problem: RelayProblem| {
        let mut relays = report.refusals.iter();
        let found = relays.find(|relay| relay.refused.as_deref().and_then(RelayProblem::of) == Some(problem));
        found.map(|relay| relay.address.clone())
    };
    if report.leader.is_some() && report.is_sole_voter {
        OldCluster::IsLedFromHere
    } else if let Some(evidence) = &report.leader {
        OldCluster::HasLeader(evidence.clone())
    } else if let Some(relay) = relay_with(RelayProblem::OtherCluster) {
        OldCluster::HasSuccessor(relay)
    } else if let Some(relay) = relay_with(RelayProblem::OtherVersion) {
        OldCluster::HasOtherVersion(relay)
    } else if let Some(relay) = relay_with(RelayProblem::WrongSecret) {
        OldCluster::MayHaveSuccessor(relay)
    } else if !report.is_member || is_delisted(&report.refusals) {
        OldCluster::HasRemovedMember
    } else if report.has_quorum {
        OldCluster::HasQuorum
    } else if !report.has_relay {
        OldCluster::IsOutOfReach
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
        NodeState::Unreadable(why) => Some(Source::unreadable(place, why.clone())),
        NodeState::NoData | NodeState::HalfRefounded => None,
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::RelayConnection;
    use raftbank_wire::admission::other_version;

    use super::*;

    #[test]
    fn a_relay_of_another_release_is_not_taken_for_silence() {
        let address = "10.0.0.12:7400".to_owned();
        let refused = Some(other_version("the relay", 1));
        let refusals = vec![RelayConnection { address: address.clone(), connected: false, refused }];
        let report = SurvivorReport { is_member: true, has_relay: true, refusals, ..SurvivorReport::default() };
        assert_eq!(old_cluster_in(&report), OldCluster::HasOtherVersion(address));
    }
}
