//! The age of the last backup that was taken through this node.

use raftbank_api::{Finding, StorageReply};

use super::scrub::age;
use super::view::View;

const CHECK: &str = "data.backup";
/// A day, and time for a daily backup to finish. The alert uses the same figure.
const AGE_MAX_MS: u64 = 26 * 3_600_000;

/// One node's backups serve the whole cluster, so having none here is only a note.
pub fn check(view: &View, now_ms: u64) -> Option<Finding> {
    let storage = view.storage.as_ref()?.as_ref().ok()?;
    let message = describe(storage, now_ms);
    Some(match storage.last_backup {
        None => Finding::note(
            CHECK,
            "no backup was taken through this node; unless another member takes them, enable raftbank-backup.timer",
        ),
        Some(last) if now_ms.saturating_sub(last.finished_ms) > AGE_MAX_MS => Finding::warning(
            CHECK,
            format!("the backup is overdue: the last one {message}"),
            "see why with `journalctl -u raftbank-backup`, or take one now with `bankctl backup DIR`",
        ),
        Some(_) => Finding::ok(CHECK, format!("the last backup {message}")),
    })
}

/// As in `finished 3 h ago, up to block 120`.
pub fn describe(storage: &StorageReply, now_ms: u64) -> String {
    storage.last_backup.map_or_else(
        || "none through this node".to_owned(),
        |last| format!("finished {} ago, up to block {}", age(last.finished_ms, now_ms), last.height),
    )
}
