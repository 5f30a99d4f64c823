//! Keeps two survivors from recovering at the same time.
//!
//! A survivor that answers is not lost, so the operator has confirmed nothing about it. But it may begin a recovery of
//! its own a moment later, or while the question is open. Each command therefore stops its own node first, and then
//! checks that the other survivors still answer. Of two such commands, at least one finds the other's node gone.

use raftbank_client::words::listed;

use super::local_node::NodeState;
use crate::commands::cluster::deployment::job::LocalNode;
use crate::failure::Failure;

/// The other members that this machine hears.
pub fn survivors(state: &NodeState) -> Vec<String> {
    let NodeState::Known(report) = state else { return Vec::new() };
    report.peers.iter().filter(|peer| peer.is_reachable).map(|peer| peer.name.clone()).collect()
}

/// Fails unless these members, which answered before the question, still do. `node` must be stopped.
pub async fn check(node: &LocalNode, earlier: &[String]) -> Result<(), Failure> {
    if earlier.is_empty() { Ok(()) } else { compare(earlier, &node.look().await) }
}

fn compare(earlier: &[String], state: &NodeState) -> Result<(), Failure> {
    if let NodeState::Known(report) = state
        && let Some(evidence) = &report.leader
    {
        let message = format!("nothing was changed, because the old cluster has a leader again: {evidence}");
        return Err(Failure::usage("has_leader", message).hint("check with bankctl status"));
    }
    let answering = survivors(state);
    let gone: Vec<_> = earlier.iter().filter(|name| !answering.contains(name)).cloned().collect();
    if gone.is_empty() {
        return Ok(());
    }
    let gone = listed(&gone);
    let message = format!(
        "nothing was changed, because this machine no longer hears {gone}. If a recovery has begun there, a second one \
         would fork the ledger"
    );
    Err(Failure::usage("already_recovered", message)
        .hint(format!("check with bankctl status on {gone}, and run this command on one machine only")))
}

#[cfg(test)]
mod tests {
    use raftbank_api::survivor::{PeerLog, SurvivorReport};

    use super::*;

    fn hearing(names: &[&str], leader: Option<&str>) -> NodeState {
        let peer =
            |name: &str| PeerLog { name: name.to_owned(), is_reachable: names.contains(&name), ..PeerLog::default() };
        let peers = ["n2", "n3", "n4"].map(peer).into();
        NodeState::Known(SurvivorReport { peers, leader: leader.map(str::to_owned), ..SurvivorReport::default() })
    }

    #[test]
    fn every_survivor_must_still_answer() {
        let earlier = survivors(&hearing(&["n2", "n3"], None));
        assert_eq!(compare(&earlier, &hearing(&["n2", "n3"], None)), Ok(()));
        let refusal = compare(&earlier, &hearing(&["n2", "n4"], None)).expect_err("n3 may be recovering");
        assert!(refusal.message.contains("no longer hears n3."), "{refusal:?}");
        assert!(compare(&earlier, &NodeState::Unreadable("corrupt".to_owned())).is_err());
    }

    #[test]
    fn leader_is_named_although_it_ends_the_listening_early() {
        let refusal = compare(&["n3".to_owned()], &hearing(&["n2"], Some("n2 leads it"))).expect_err("it has a leader");
        assert_eq!(refusal.code, "has_leader");
    }
}
