//! The scrub. A start does not read sealed files, so only a recent scrub shows that they are intact.

use raftbank_api::Finding;

use super::view::HostView;
use crate::output::maintenance::last_scrub;

const CHECK: &str = "data.scrub";
/// Added to two intervals, so that a short interval does not make every running scrub overdue.
const GRACE_MS: u64 = 3_600_000;

/// Checks the last scrub of a responding node.
pub fn check(view: &HostView, now_ms: u64) -> Option<Finding> {
    let uptime_ms = view.diagnosed()?.uptime_ms;
    let storage = match view.storage.as_ref()? {
        Ok(storage) => storage,
        Err(error) => return Some(Finding::note(CHECK, format!("cannot query the last scrub: {}", error.message))),
    };
    let age_ms = storage.last_scrub.map_or(uptime_ms, |last| now_ms.saturating_sub(last.finished_ms));
    let message = last_scrub(storage, now_ms);
    Some(if age_ms > storage.scrub_interval_ms.saturating_mul(2).saturating_add(GRACE_MS) {
        let remedy = "let the node run until the scrub finishes; if it is too slow, raise storage.scrub_mib_per_s";
        Finding::warning(CHECK, format!("the scrub is overdue: {message}"), remedy)
    } else if storage.last_scrub.is_some_and(|last| last.corrupt_snapshots > 0) {
        let remedy = "no data was lost, but the disk may be failing; check it with `journalctl -k` and `smartctl`";
        Finding::warning(CHECK, format!("scrub {message}"), remedy)
    } else if storage.last_scrub.is_some() {
        Finding::ok(CHECK, format!("scrub {message}"))
    } else {
        Finding::note(CHECK, format!("scrub {message}"))
    })
}
