//! Checks that the relays are reachable, and what the node and the local relay report about each other.

use raftbank_api::relay_list::{MOVING, command};
use raftbank_api::relay_problem::Reason;
use raftbank_api::{Finding, codes};
use raftbank_client::words::counted;

use super::view::HostView;
use crate::commands::cluster::deployment::STOP_RELAY;

/// Running nodes have reconnected to a relay this long after its start.
const RECONNECT_MS: u64 = 5_000;

pub async fn check(view: &HostView) -> Vec<Finding> {
    let mut findings = super::reachable::check(view).await;
    findings.extend(view.node_findings("relay."));
    findings.extend(refused(view));
    // A member may still depend on it.
    if view.node_findings(MOVING).is_empty() {
        findings.extend(unused(view));
    }
    findings.extend(outdated(view));
    // The node names the faults, which says more.
    findings.extend(faults(view).filter(|finding| view.node_findings(&finding.check).is_empty()));
    findings
}

fn remedy(reason: &Reason) -> String {
    match reason {
        Reason::Problem(problem) => problem.remedy(),
        Reason::SecondConnection(_) => {
            "two processes are running as this node, possibly on different machines; stop one".to_owned()
        }
        _ => "compare the members and keys in bankctl member with raftbankd --key on the node's machine".to_owned(),
    }
}

/// Reports a local relay that the cluster has dropped, or that no quorum uses.
fn unused(view: &HostView) -> Option<Finding> {
    let check = "relay.unused";
    let status = &view.relay_diagnosis.as_ref().ok()?.status;
    // During an outage no quorum uses any relay, and the members need all relays to find each other again.
    if !view.is_relay_only() && view.diagnosed().is_none_or(|own| own.leader.is_none()) {
        return None;
    }
    if let (Some(list), Some(own)) = (&view.relay_list, view.diagnosed())
        && list.relays.iter().all(|relay| relay.member.as_ref().is_some_and(|name| *name != own.node))
    {
        let set = command(list.relays.iter().map(|relay| relay.address.as_str()));
        let remedy = format!("stop it: {STOP_RELAY}. Or list it by this machine's address: {set} ADDRESS");
        return Some(Finding::warning(check, "this machine's relay is not in the cluster's list", remedy));
    }
    let connected = status.members.iter().filter(|member| member.connected).count();
    let message =
        format!("no quorum uses this machine's relay: {connected} of {} known members connected", status.members.len());
    let remedy = "if the members are running, check the firewall, and list the relay with bankctl cluster relays. Stop it \
                  only if bankctl status on a member shows a leader, and does not list this relay";
    (!status.has_majority() && status.uptime_ms >= RECONNECT_MS).then(|| Finding::warning(check, message, remedy))
}

/// Notes configured addresses that the cluster has left behind.
fn outdated(view: &HostView) -> Option<Finding> {
    let list = view.relay_list.as_ref()?;
    let in_use = &view.diagnosed()?.relays;
    let listed = || list.relays.iter().map(|relay| relay.address.as_str());
    let is_known = |address: &str| listed().chain(in_use.iter().map(|relay| &*relay.address)).any(|one| one == address);
    let configured = view.node.as_ref().ok()?.relay.addresses.iter().map(String::as_str);
    let unused =
        Some(configured.filter(|address| !is_known(address)).collect::<Vec<_>>()).filter(|all| !all.is_empty())?;
    let message = format!("relay.addresses has {}, which this node does not use", unused.join(" and "));
    Some(Finding::note("relay.list", message))
}

/// Reports the nodes that the local relay rejects.
fn refused(view: &HostView) -> Vec<Finding> {
    let Ok(diagnosis) = &view.relay_diagnosis else { return Vec::new() };
    let node = |node: &raftbank_api::RefusedNode| {
        let check = if node.refused.code == codes::OTHER_CLUSTER { "cluster.genesis" } else { "relay.refused" };
        let ago = node.refused.ago_ms / 1_000;
        let message = format!("the relay rejected {} {ago} s ago: {}", node.node, node.refused.message);
        // A removed node keeps reconnecting until it is stopped, and the relay remembers that.
        let members = &diagnosis.status.members;
        let is_removed = node.reason == Reason::Delisted && members.iter().all(|member| member.id != node.node);
        if is_removed {
            Finding::note(check, format!("{message}. Stop {} if it still runs", node.node))
        } else {
            Finding::problem(check, message, remedy(&node.reason))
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
    Some(if status.faults {
        Finding::warning(
            check,
            "fault injection is active on the relay (a partition, cut link, delay or message loss)",
            "bankctl partition heal; bankctl link clear",
        )
    } else {
        Finding::ok(
            check,
            format!("{connected} of {} connected, no injected faults", counted(status.members.len(), "member")),
        )
    })
}
