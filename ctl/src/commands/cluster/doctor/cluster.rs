//! Checks the cluster from the node's side: its own findings, its cluster id, and the members' versions.

use std::collections::BTreeMap;

use raftbank_api::relay_problem::RelayProblem;
use raftbank_api::{Diagnosis, Dropped, Finding, Level, MemberDiagnosis, codes};
use raftbank_client::availability::{Availability, Verdict};

use super::view::HostView;

/// A frame that was dropped longer ago is only a note.
const RECENT_MS: u64 = 3_600_000;

/// Checks the node's diagnosis. `configured` is the cluster id of the configured genesis file.
pub fn check(view: &HostView, configured: Option<&str>) -> Vec<Finding> {
    let Some(diagnosis) = view.diagnosed() else { return vec![absent(view)] };
    let mut findings = vec![running(diagnosis)];
    findings.extend(same_genesis(diagnosis, configured));
    findings.extend(view.node_findings("cluster."));
    if let Some(verdict) = &view.verdict {
        verdict.clarify(&diagnosis.node, &mut findings);
        let is_upgrading = diagnosis.findings.iter().any(|finding| finding.check == RelayProblem::OtherVersion.check());
        findings.push(fault_tolerance(verdict, is_upgrading));
    }
    findings.extend(versions(diagnosis));
    findings.extend(diagnosis.members.iter().flat_map(dropped));
    findings
}

/// An outage is only a warning here, because the node reports its cause as a problem.
fn fault_tolerance(verdict: &Verdict, is_upgrading: bool) -> Finding {
    let check = "cluster.tolerance";
    let message = format!("{}: {}", verdict.availability.word(), verdict.explanation);
    match verdict.fault_tolerance {
        Some(1..) => Finding::ok(check, message),
        // The operator has chosen to run a single relay, and may stop a voter.
        Some(0) if verdict.spare_voters > Some(0) => Finding::note(check, message),
        Some(0) if verdict.voters > 1 => Finding::warning(
            check,
            message,
            if is_upgrading {
                "finish the upgrade, and until then stop no voter that has the new release"
            } else {
                "do not stop or upgrade a voter until bankctl status says that one can fail"
            },
        ),
        _ if verdict.availability == Availability::Unavailable => {
            Finding::warning(check, message, "bankctl status shows each member")
        }
        _ => Finding::note(check, message),
    }
}

/// The finding for a node that does not respond.
fn absent(view: &HostView) -> Finding {
    let check = "cluster.node";
    let Some(why) = &view.why else { return Finding::note(check, "the node was not queried") };
    if view.is_relay_only() {
        return Finding::note(check, "this machine runs a relay but no node");
    }
    let message = match &view.diagnosis {
        Err(error) if why.code == codes::SILENT => format!("{}: {error}", why.message),
        _ => why.message.clone(),
    };
    let level = if why.code == codes::PERMISSION_DENIED { Level::Note } else { Level::Problem };
    Finding { level, ..Finding::problem(check, message, why.next.join("; ")) }
}

fn running(diagnosis: &Diagnosis) -> Finding {
    let Diagnosis { node, software, uptime_ms, .. } = diagnosis;
    let message = format!("{node} is responding: {software}, up {} s", uptime_ms / 1_000);
    Finding::ok("cluster.node", message)
}

fn same_genesis(diagnosis: &Diagnosis, configured: Option<&str>) -> Option<Finding> {
    let running = hex::encode(diagnosis.cluster_id);
    let configured = configured?;
    Some(if running == configured {
        Finding::ok("cluster.genesis", "the node's chain begins with the configured genesis block")
    } else {
        let message =
            format!("the node belongs to cluster {running}, but the genesis file defines cluster {configured}");
        let remedy = "restore the original genesis file; it must not change after a node is initialized";
        Finding::problem("cluster.genesis", message, remedy)
    })
}

fn versions(diagnosis: &Diagnosis) -> Option<Finding> {
    let check = "cluster.versions";
    let mut by_version: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for member in &diagnosis.members {
        if let Some(software) = &member.software {
            by_version.entry(software).or_default().push(&member.id);
        }
    }
    let groups: Vec<String> =
        by_version.iter().map(|(version, ids)| format!("{}: {version}", ids.join(", "))).collect();
    match by_version.len() {
        0 => None,
        1 => Some(Finding::ok(check, groups.join("; "))),
        _ => Some(Finding::warning(
            check,
            format!("members run different versions: {}", groups.join("; ")),
            "expected during a rolling upgrade; otherwise upgrade the remaining members one at a time (see \
             bankctl upgrade)",
        )),
    }
}

/// Reports frames that were dropped because they were corrupt or invalid.
fn dropped(member: &MemberDiagnosis) -> Vec<Finding> {
    let finding = |dropped: &Dropped| {
        let Dropped { times, refused } = dropped;
        let remedy = match refused.code.as_str() {
            "damaged" => {
                "data is being corrupted in transit: check cables, network cards (ip -s link) and memory \
                 (journalctl -k) on both machines and on the relay's"
            }
            "wrong_record" | "impossible" => {
                "keep every data directory, and compare the two nodes with bankctl diff. If each has payments of its \
                 own, see runbook.md, Forked ledger; otherwise check each for corruption with raftbankd --verify"
            }
            _ => return None, // the node reports these while they last
        };
        let message = format!(
            "dropped {times} frames from {}, most recently {} s ago: {}",
            member.id,
            refused.ago_ms / 1_000,
            refused.message
        );
        let is_recent = refused.ago_ms < RECENT_MS;
        let level = if is_recent { Level::Warning } else { Level::Note };
        Some(Finding { level, ..Finding::warning("cluster.frames", message, remedy) })
    };
    member.dropped.iter().filter_map(finding).collect()
}
