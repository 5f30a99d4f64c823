//! The relays: whether they can be reached from here, and what node and relay say of each other.

use tokio::net::TcpStream;
use tokio::time::timeout;

use raftbank_api::Finding;
use raftbank_api::relay_problem::RelayProblem;

use super::view::View;

/// Looks at the ways to the relays.
pub async fn check(view: &View) -> Vec<Finding> {
    let mut findings = Vec::new();
    for address in view.node.iter().flat_map(|node| &node.relays) {
        findings.push(reachable(address, view).await);
    }
    findings.extend(view.told("relay."));
    findings.extend(refused(view));
    findings.extend(faults(view));
    findings
}

fn remedy(why: &str) -> String {
    if let Some(problem) = RelayProblem::of(why) {
        problem.remedy()
    } else if why.contains("two processes") {
        "two processes run as this node: stop one of them, on whichever machine it is".to_owned()
    } else {
        "see who is a member, and with which key: bankctl member; raftbankd --key, on its machine".to_owned()
    }
}

async fn reachable(address: &str, view: &View) -> Finding {
    let check = "relay.reachable";
    let remedy = "systemctl status raftbank-relayd on its machine; then relay.addresses, relay.listen and firewalls";
    match timeout(view.limit, TcpStream::connect(address)).await {
        Ok(Ok(_)) => Finding::ok(check, format!("{address} takes connections")),
        Ok(Err(error)) => Finding::problem(check, format!("{address} cannot be reached: {error}"), remedy),
        Err(_) => Finding::problem(check, format!("{address} does not answer within {:?}", view.limit), remedy),
    }
}

/// Nodes that the relay of this machine does not let in.
fn refused(view: &View) -> Vec<Finding> {
    let Ok(diagnosis) = &view.relay_diagnosis else { return Vec::new() };
    let node = |node: &raftbank_api::RefusedNode| {
        let check = if node.refused.code == "other_cluster" { "cluster.genesis" } else { "relay.refused" };
        let ago = node.refused.ago_ms / 1_000;
        let message = format!("the relay does not let {} in, {ago} s ago: {}", node.node, node.refused.message);
        Finding::problem(check, message, remedy(&node.refused.message))
    };
    let connected = |id: &str| diagnosis.status.members.iter().any(|member| member.id == id && member.connected);
    let absent = diagnosis.refused.iter().filter(|node| !connected(&node.node));
    absent.map(node).collect()
}

/// Faults that were set on purpose, and forgotten.
fn faults(view: &View) -> Option<Finding> {
    let check = "relay.faults";
    let status = &view.relay_diagnosis.as_ref().ok()?.status;
    let connected = status.members.iter().filter(|member| member.connected).count();
    Some(match status.faults {
        true => Finding::warning(
            check,
            "a partition, a cut, a delay or a loss is set in the relay",
            "bankctl partition heal; bankctl link clear",
        ),
        false => {
            Finding::ok(check, format!("{connected} of {} members connected, no faults set", status.members.len()))
        }
    })
}
