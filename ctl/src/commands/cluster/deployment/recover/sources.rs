//! Finds the members and the backups that the ledger could be recovered from.

use raftbank_api::relay_problem::{RelayProblem, RelayRefusal, is_delisted};
use raftbank_api::survivor::SurvivorReport;

use super::comparison::{Comparison, Condition, OldCluster, Place, Source};
use super::local_node::NodeState;
use super::{RecoverArgs, backups};
use crate::commands::cluster::deployment::job::LocalNode;
use crate::failure::Failure;

const USE_ANOTHER: &str = "run this command on another member, or recover from a backup with --from-backup DIR";

/// Fails if the chosen source, or a backup that the operator has named, cannot be read.
pub async fn gather(args: &RecoverArgs, node: &LocalNode, state: &NodeState) -> Result<Comparison, Failure> {
    let mut others = Vec::new();
    let mut old_cluster = vec![OldCluster::Unknown];
    if let NodeState::Known(report) = state {
        others = peers(node, report).await?;
        old_cluster = old_cluster_in(report);
    }
    others.extend(backups::find(args.from_backup.iter().chain(&args.backups))?);
    let own = member(Place::Own(node.name().to_owned()), node, state);
    let chosen = match &args.from_backup {
        Some(root) => {
            let backup = backups::choose(root, args.options.keys.as_deref())?;
            others.retain(|source| *source != backup);
            if let Some(own) = own {
                others.insert(0, own);
            }
            Some(backup)
        }
        None => own,
    };
    match chosen {
        Some(Source { place, condition, cluster_id: Some(cluster_id), end: Some(end) }) => {
            let voters = if let Place::Backup { path } = &place { backups::voters(path)? } else { Vec::new() };
            let silent = silent(node.name(), state, cluster_id, voters);
            let is_fenced = condition == Condition::Fenced;
            Ok(Comparison { place, is_fenced, cluster_id, end, others, old_cluster, silent })
        }
        Some(Source { condition: Condition::Unreadable(why), .. }) => {
            Err(Failure::usage("no_survivor", why).hint(format!("if that cannot be fixed, {USE_ANOTHER}")))
        }
        _ => Err(no_ledger(node)),
    }
}

fn no_ledger(node: &LocalNode) -> Failure {
    let dir = node.dir().display();
    let failure = Failure::usage("no_survivor", format!("this machine has no ledger in {dir}"));
    match node.job().ok().flatten() {
        Some(job) => failure.hint(format!("{}: {}", job.problem(), job.remedy(node.dir()))),
        None => failure
            .hint(format!("if it had one, check that its disk is mounted: findmnt -T {dir}"))
            .then(format!("otherwise, {USE_ANOTHER}")),
    }
}

/// The members that do not answer. `voters` are those of the chosen backup, which count unless this machine's member
/// belongs to the same cluster, and so knows better.
fn silent(own_name: &str, state: &NodeState, cluster_id: [u8; 32], mut voters: Vec<String>) -> Vec<String> {
    match state {
        NodeState::Known(report) => {
            if report.cluster_id == cluster_id {
                voters.clear();
            }
            voters.retain(|name| name != own_name && report.peers.iter().all(|peer| peer.name != *name));
            voters.extend(report.peers.iter().filter(|peer| !peer.is_reachable).map(|peer| peer.name.clone()));
        }
        NodeState::Unreadable(_) => voters.retain(|name| name != own_name),
        // A blank machine has a name in its configuration too, but the member with that name may run elsewhere.
        NodeState::NoData => {}
    }
    voters.sort();
    voters
}

fn old_cluster_in(report: &SurvivorReport) -> Vec<OldCluster> {
    let mut facts = Vec::new();
    match &report.leader {
        Some(_) if report.is_sole_voter => facts.push(OldCluster::IsLedFromHere),
        Some(evidence) => facts.push(OldCluster::HasLeader(evidence.clone())),
        None if report.has_quorum => facts.push(OldCluster::HasQuorum),
        None if !report.has_relay => facts.push(OldCluster::IsOutOfReach),
        None => {}
    }
    for relay in &report.refusals {
        match relay.refused.as_ref().and_then(RelayRefusal::problem) {
            Some(RelayProblem::OtherCluster) => facts.push(OldCluster::HasSuccessor(relay.address.clone())),
            Some(RelayProblem::WrongSecret) => facts.push(OldCluster::MayHaveSuccessor(relay.address.clone())),
            Some(RelayProblem::OtherVersion) => facts.push(OldCluster::HasOtherVersion(relay.address.clone())),
            Some(RelayProblem::StaleMembers) | None => {}
        }
    }
    if !report.is_member || is_delisted(&report.refusals) {
        facts.push(OldCluster::HasRemovedMember);
    }
    facts
}

/// The members that this one hears. Those on the same machine can be read although they are stopped.
async fn peers(node: &LocalNode, report: &SurvivorReport) -> Result<Vec<Source>, Failure> {
    let siblings = node.siblings()?;
    let mut sources = Vec::new();
    for peer in &report.peers {
        let place = Place::Peer(peer.name.clone());
        if let Some(sibling) = siblings.iter().find(|sibling| sibling.name() == peer.name && !peer.is_reachable)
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
        NodeState::NoData => None,
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::RelayConnection;
    use raftbank_api::survivor::PeerLog;
    use raftbank_wire::admission::other_version;

    use super::*;

    #[test]
    fn a_relay_of_another_release_is_not_taken_for_silence() {
        let address = "10.0.0.12:7400".to_owned();
        let refused = Some(other_version("the relay", 1));
        let refusals = vec![RelayConnection { address: address.clone(), connected: false, refused }];
        let report = SurvivorReport { is_member: true, has_relay: true, refusals, ..SurvivorReport::default() };
        assert_eq!(old_cluster_in(&report), [OldCluster::HasOtherVersion(address)]);
    }

    #[test]
    fn members_that_do_not_answer_are_named_also_without_a_survivor() {
        let peer = |name: &str, is_reachable| PeerLog { name: name.to_owned(), is_reachable, ..PeerLog::default() };
        let peers = vec![peer("n2", true), peer("n4", false)];
        let survivor = NodeState::Known(SurvivorReport { cluster_id: [1; 32], peers, ..SurvivorReport::default() });
        let of_backup =
            |state, cluster| silent("n1", state, [cluster; 32], ["n1", "n2", "n3"].map(String::from).into());

        assert_eq!(of_backup(&survivor, 1), ["n4"], "n4 has replaced n3 since the backup");
        assert_eq!(of_backup(&survivor, 2), ["n3", "n4"], "either cluster may be running");
        assert_eq!(of_backup(&NodeState::NoData, 1), ["n1", "n2", "n3"]);
        let unreadable = NodeState::Unreadable("corrupt".to_owned());
        assert_eq!(of_backup(&unreadable, 1), ["n2", "n3"]);
    }

    #[test]
    fn leader_does_not_hide_what_the_relays_say() {
        let refusal = |address: &str, problem: RelayProblem| RelayConnection {
            address: address.to_owned(),
            connected: false,
            refused: Some(problem.refusal("why")),
        };
        let report = SurvivorReport {
            leader: Some("n2 leads it".to_owned()),
            is_member: false,
            refusals: vec![refusal("a:1", RelayProblem::OtherCluster), refusal("b:1", RelayProblem::WrongSecret)],
            ..SurvivorReport::default()
        };
        let expected = [
            OldCluster::HasLeader("n2 leads it".to_owned()),
            OldCluster::HasSuccessor("a:1".to_owned()),
            OldCluster::MayHaveSuccessor("b:1".to_owned()),
            OldCluster::HasRemovedMember,
        ];
        assert_eq!(old_cluster_in(&report), expected);
    }
}
