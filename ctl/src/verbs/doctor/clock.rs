//! The clock: whether it is kept right, and how far it is from the other members'.

use std::path::Path;

use raftbank_api::Finding;

use super::view::View;
use crate::local::command::{self, Ran};

/// Clocks that are further apart do not both tell the time, in milliseconds.
const OFFSET_MS_PROBLEM: u64 = 10_000;
/// A clock that is kept right is nearer, in milliseconds. Some of it is the way of a message.
const OFFSET_MS_WARNING: u64 = 1_000;

/// Looks at this machine's clock and the members'.
pub async fn check(view: &View) -> Vec<Finding> {
    let mut findings = vec![synchronised(view).await];
    let told = view.told("clock.");
    // What the node says of the clocks says more than any offset.
    findings.extend(if told.is_empty() { offsets(view).into_iter().collect() } else { told });
    findings
}

async fn synchronised(view: &View) -> Finding {
    let check = "clock.synchronised";
    let unknown = |why: &str| Finding::note(check, format!("cannot tell whether the clock is synchronised: {why}"));
    if !Path::new("/run/systemd/system").is_dir() {
        return unknown("systemd is not running");
    }
    let Some(program) = command::in_path("timedatectl") else { return unknown("timedatectl not found") };
    let arguments = ["show", "--property=NTPSynchronized", "--value"];
    match command::run(&program, arguments, &[], view.limit, 1_024).await {
        Ok(Ran { stdout, .. }) if stdout.trim() == "yes" => Finding::ok(check, "the clock is synchronised"),
        Ok(Ran { stdout, .. }) if stdout.trim() == "no" => Finding::warning(
            check,
            "this machine's clock is not synchronised",
            "run timedatectl set-ntp true, or install chrony; blocks are timestamped (runbook.md, Clocks)",
        ),
        Ok(Ran { stderr, .. }) => unknown(stderr.lines().next().unwrap_or("timedatectl printed nothing")),
        Err(error) => unknown(&error),
    }
}

fn offsets(view: &View) -> Option<Finding> {
    let check = "clock.offset";
    let diagnosis = view.diagnosed()?;
    let others = diagnosis.members.iter().filter(|member| !member.own && member.reachable);
    let (id, offset_ms) = others
        .filter_map(|member| Some((&member.id, member.clock_offset_ms?)))
        .max_by_key(|(_, offset_ms)| offset_ms.unsigned_abs())?;
    let message = format!("the largest clock offset is {offset_ms:+} ms, to {id}");
    let remedy = "check timedatectl status on both machines and enable NTP on the one that is off (runbook.md, Clocks)";
    Some(match offset_ms.unsigned_abs() {
        OFFSET_MS_PROBLEM.. => Finding::problem(check, message, remedy),
        OFFSET_MS_WARNING.. => Finding::warning(check, message, remedy),
        _ => Finding::ok(check, message),
    })
}
