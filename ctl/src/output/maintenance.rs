//! A node's last scrub and last backup in words, for `status` and `doctor`.

use raftbank_api::StorageReply;

use super::describe::bytes;

/// As in `finished 3 h ago, 2.1 GiB read`. Damaged ranges have findings of their own.
pub fn last_scrub(storage: &StorageReply, now_ms: u64) -> String {
    let last = storage.last_scrub.map_or_else(
        || "not finished yet".to_owned(),
        |last| {
            let age = age(last.finished_ms, now_ms);
            let snapshots = if last.corrupt_snapshots > 0 { format!(", {}", last.verdict()) } else { String::new() };
            format!("finished {age} ago, {} read{snapshots}", bytes(last.bytes))
        },
    );
    match storage.scrubbing_bytes {
        Some(read) => format!("{last}; running now, {} read so far", bytes(read)),
        None => last,
    }
}

/// As in `finished 3 h ago, up to block 120`.
pub fn last_backup(storage: &StorageReply, now_ms: u64) -> String {
    storage.last_backup.map_or_else(
        || "none through this node".to_owned(),
        |last| format!("finished {} ago, up to block {}", age(last.finished_ms, now_ms), last.height),
    )
}

/// The time since a moment, as in `3 h`.
pub fn age(then_ms: u64, now_ms: u64) -> String {
    match now_ms.saturating_sub(then_ms) / 1_000 {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    }
}
