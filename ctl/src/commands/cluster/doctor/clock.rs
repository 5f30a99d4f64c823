//! Checks that the clock is synchronised, and its offset from the other members' clocks.

use std::path::Path;

use raftbank_api::Finding;

use super::view::HostView;
use crate::local::command::{self, ProcessOutput};

/// At this offset, one of the clocks is certainly wrong.
const OFFSET_MS_PROBLEM: u64 = 10_000;
/// Synchronised clocks are closer than this, even allowing for network delay.
const OFFSET_MS_WARNING: u64 = 1_000;

pub async fn check(view: &HostView) -> Vec<Finding> {
    let mut findings = vec![synchronised(view).await];
    let reported = view.node_findings("clock.");
    // The node's own findings take precedence over the raw offset.
    findings.extend(if reported.is_empty() { offsets(view).into_iter().collect() } else { reported });
    findings
}

async fn synchronised(view: &HostView) -> Finding {
    let check = "clock.synchronised";
    let unknown = |why: &str| Finding::note(check, format!("cannot tell whether the clock is synchronised: {why}"));
    if !Path::new("/run/systemd/system").is_dir() {
        return unknown("systemd is not running");
    }
    let Some(program) = command::in_path("timedatectl") else { return unknown("timedatectl not found") };
    let arguments = ["show", "--property=NTPSynchronized", "--value"];
    match command::run(&program, arguments, &[], view.limit, 1_024).await {
        Ok(ProcessOutput { stdout, .. }) if stdout.trim() == "yes" => Finding::ok(check, "the clock is synchronised"),
        Ok(ProcessOutput { stdout, .. }) if stdout.trim() == "no" => Finding::warning(
            check,
            "this machine's clock is not synchronised",
            "run timedatectl set-ntp true, or install chrony; blocks are timestamped (runbook.md, Clocks)",
        ),
        Ok(ProcessOutput { stderr, .. }) => unknown(stderr.lines().next().unwrap_or("timedatectl printed nothing")),
        Err(error) => unknown(&error),
    }
}

fn offsets(view: &HostView) -> Option<Finding> {
    let check = "clock.offset";
    let diagnosis = view.diagnosed()?;
    let others = diagnosis.members.iter().filter(|member| !member.own && member.reachable);
    let (id, offset_ms) = others
        .filter_map(|member| Some((&member.id, member.clock_offset_ms?)))
        .max_by_key(|(_, offset_ms)| offset_ms.unsigned_abs())?;
    let message = format!("the largest clock offset is {offset_ms:+} ms, to {id}, including the network's delay");
    let remedy = "check timedatectl status on both machines and enable NTP on the one that is off. If both are \
                  synchronised, the link between them is slow (runbook.md, Clocks)";
    Some(match offset_ms.unsigned_abs() {
        OFFSET_MS_PROBLEM.. => Finding::problem(check, message, remedy),
        OFFSET_MS_WARNING.. => Finding::warning(check, message, remedy),
        _ => Finding::ok(check, message),
    })
}
