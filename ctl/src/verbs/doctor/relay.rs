//! Checks that the relays are reachable, and what the node and the local relay report about each other.

use raftbank_api::Finding;
use raftbank_api::relay_problem::RelayProblem;

use super::view::HostView;

pub async fn check(view: &HostView) -> Vec<Finding> {
    let mut findings = super::reachable::check(view).await;
    findings.extend(view.node_findings("relay."));
    findings.extend(refused(view));
    // The node names the faults, which says more.
    findings.extend(faults(view).filter(|finding| view.node_findings(&finding.check).is_empty()));
    findings
}

fn remedy(why: &str) -> String {
    if let Some(problem) = RelayProblem::of(why) {
        problem.remedy()
    } else if why.contains("two processes") {
        "two processes are running as this node, possibly on different machines; stop one".to_owned()
    } else {
        "compare the members and keys in bankctl member with raftbankd --key on the node's machine".to_owned()
    }
}

/// Reports the nodes that the local relay rejects.
fn refused(view: &HostView) -> Vec<Finding> {
    let Ok(diagnosis) = &view.relay_diagnosis else { return Vec::new() };
    let node = |node: &raftbank_api::RefusedNode| {
        let check = if node.refused.code == "other_cluster" { "cluster.genesis" } else { "relay.refused" };
        let ago = node.refused.ago_ms / 1_000;
        let message = format!("the relay rejected {} {ago} s ago: {}", node.node, node.refused.message);
        // A removed node keeps reconnecting until it is stopped, and the relay remembers that.
        let members = &diagnosis.status.members;
        let is_removed = node.refused.code == "not_a_member"
            && RelayProblem::of(&node.refused.message).is_none()
            && members.iter().all(|member| member.id != node.node);
        match is_removed {
            true => Finding::note(check, format!("{message}. Stop {} if it still runs", node.node)),
            false => Finding::problem(check, message, remedy(&node.refused.message)),
        }
    };
    let connected = |id: &str| diagnosis.status.members.iter().any(|member| member.id == id && member.connected);
    let absent = diagnosis.refused.iter().filter(|node| !connected(&node.node));
    absent.map(node).collect()
}

/// Reports injected faults that may have been forgotten.
fn faults(view: &HostView) -> Option<Finding> {
    let check = "relay.faults";
    let status = &view.relay_diagnosis.as_ref().ok()?.status;
    let connected = status.members.iter().filter(|member| member.connected).count();
    Some(match status.faults {
        true => Finding::warning(
            check,
            "fault injection is active on the relay (a partition, cut link, delay or message loss)",
            "bankctl partition heal; bankctl link clear",
        ),
        false => {
            Finding::ok(check, format!("{connected} of {} members connected, no injected faults", status.members.len()))
        }
    })
}
