//! The age of the last backup that was taken through this node, and of its last verification.

use raftbank_api::{BackupVerification, Finding};

use super::view::HostView;
use crate::output::maintenance::{age, last_backup};

const CHECK: &str = "data.backup";
/// A day, and time for a daily backup to finish. The alert uses the same figure.
const AGE_MAX_MS: u64 = 26 * 3_600_000;
const VERIFICATION_CHECK: &str = "data.backup_verified";
/// The daily verification may be missed twice. The alerts use the same figure.
const VERIFICATION_AGE_MAX_MS: u64 = 72 * 3_600_000;

/// One node's backups serve the whole cluster, so having none here is only a note.
pub fn check(view: &HostView, now_ms: u64) -> Option<Finding> {
    let storage = view.storage.as_ref()?.as_ref().ok()?;
    let message = last_backup(storage, now_ms);
    Some(match storage.last_backup {
        None => Finding::note(
            CHECK,
            "no backup was taken through this node yet; raftbank-backup.timer takes them regularly, if it is enabled",
        ),
        Some(last) if now_ms.saturating_sub(last.finished_ms) > storage.backup_age_max_ms() => Finding::warning(
            CHECK,
            format!("the backup is overdue: the last one {message}"),
            "see why with `journalctl -u raftbank-backup`, or take one now with `systemctl start raftbank-backup`",
        ),
        Some(_) => Finding::ok(CHECK, format!("the last backup {message}")),
    })
}

/// Returns `None` on a node that no longer takes or verifies backups.
pub fn check_verification(view: &HostView, now_ms: u64) -> Option<Finding> {
    let storage = view.storage.as_ref()?.as_ref().ok()?;
    let takes_backups = storage.last_backup.is_some_and(|last| now_ms.saturating_sub(last.finished_ms) <= AGE_MAX_MS);
    verification(storage.backup_verification?, takes_backups, now_ms)
}

fn verification(last: BackupVerification, takes_backups: bool, now_ms: u64) -> Option<Finding> {
    let check = VERIFICATION_CHECK;
    let ago = age(last.time_ms, now_ms);
    let age_max_ms = if last.passed.is_some() { VERIFICATION_AGE_MAX_MS } else { AGE_MAX_MS };
    let is_old = now_ms.saturating_sub(last.time_ms) > age_max_ms;
    let overdue = |why: String| {
        let remedy =
            "see `systemctl list-timers raftbank-backup-verify.timer`, or run `bankctl backup verify DIR --record`";
        Finding::warning(check, format!("the backup's verification is overdue: {why}"), remedy)
    };
    Some(match last.passed {
        _ if is_old && !takes_backups => return None,
        Some(false) => Finding::problem(
            check,
            format!("the backup failed its verification {ago} ago, and may not restore"),
            "see why with `journalctl -u 'raftbank-backup*'`, and check the disk. `systemctl start raftbank-backup \
             raftbank-backup-verify` begins a new backup if need be, and verifies it",
        ),
        Some(true) if is_old => overdue(format!("the last one was {ago} ago")),
        None if is_old => overdue(format!("there has been none since the first backup, {ago} ago")),
        Some(true) => Finding::ok(check, format!("the backup was verified {ago} ago")),
        None => Finding::note(check, "the backup has not been verified yet"),
    })
}

#[cfg(test)]
mod tests {
    use raftbank_api::Level::{Note, Ok, Problem, Warning};

    use super::*;

    #[test]
    fn failed_or_overdue_verification_is_reported_where_backups_are_taken() {
        for (passed, hours, takes_backups, expected) in [
            (None, 26, true, Some(Note)),
            (None, 27, true, Some(Warning)),
            (Some(true), 72, true, Some(Ok)),
            (Some(true), 73, true, Some(Warning)),
            (Some(false), 0, false, Some(Problem)),
            (Some(false), 73, true, Some(Problem)),
            (Some(false), 73, false, None),
            (Some(true), 73, false, None),
        ] {
            let finding = verification(BackupVerification { time_ms: 0, passed }, takes_backups, hours * 3_600_000);
            assert_eq!(finding.map(|finding| finding.level), expected, "{passed:?} after {hours} h");
        }
    }
}
