//! Two files in the data directory, each one line of a time in Unix milliseconds and a word. `backup` has the height of
//! the last backup through this node, and `backup-verified` the outcome of the last verification. They are not on the
//! chain, because then every backup would create something new to back up.
//!
//! A third file, `backup-intervals`, has the recent times between backups. They reveal the schedule, whether systemd or
//! cron keeps it.

use std::fmt::Display;
use std::io::{self, Write};
use std::path::Path;

use atomic_write_file::AtomicWriteFile;
use raftbank_api::{BackupVerification, LastBackup};
use raftbank_os::time::now_ms;

const BACKUP: &str = "backup";
const VERIFICATION: &str = "backup-verified";
const INTERVALS: &str = "backup-intervals";
/// The median of this many intervals ignores an outage and a few manual backups.
const INTERVALS_KEPT: usize = 9;
const INTERVALS_MIN: usize = 3;
/// Backups in quicker succession are not scheduled ones.
const INTERVAL_MS_MIN: u64 = 50_000;

/// An unreadable record counts as none, which errs on the side of raising the alert.
pub fn read(data_dir: &Path) -> Option<LastBackup> {
    let (finished_ms, height) = read_record(&data_dir.join(BACKUP))?;
    Some(LastBackup { finished_ms, height: height.parse().ok()? })
}

/// Records a backup that has just finished. From the first one on, a verification is due.
pub fn write(data_dir: &Path, height: u64) -> io::Result<()> {
    let interval_ms = read(data_dir).map_or(0, |last| now_ms().saturating_sub(last.finished_ms));
    write_record(&data_dir.join(BACKUP), height)?;
    if interval_ms >= INTERVAL_MS_MIN {
        let recent = [interval_ms].into_iter().chain(intervals(data_dir)).take(INTERVALS_KEPT);
        write_record(&data_dir.join(INTERVALS), recent.map(|ms| ms.to_string()).collect::<Vec<_>>().join(","))?;
    }
    if read_verification(data_dir).is_none() { write_verification(data_dir, None) } else { Ok(()) }
}

/// The usual time between two backups, once there have been enough to tell.
pub fn interval_ms(data_dir: &Path) -> Option<u64> {
    let mut intervals = intervals(data_dir);
    intervals.sort_unstable();
    (intervals.len() >= INTERVALS_MIN).then(|| intervals[intervals.len() / 2])
}

fn intervals(data_dir: &Path) -> Vec<u64> {
    let (_, list) = read_record(&data_dir.join(INTERVALS)).unwrap_or_default();
    list.split(',').filter_map(|ms| ms.parse().ok()).collect()
}

/// An unreadable record counts as none.
pub fn read_verification(data_dir: &Path) -> Option<BackupVerification> {
    let (time_ms, word) = read_record(&data_dir.join(VERIFICATION))?;
    let passed = [None, Some(true), Some(false)].into_iter().find(|passed| outcome(*passed) == word)?;
    Some(BackupVerification { time_ms, passed })
}

/// Records the outcome of a verification that has just ended, or with `None` that the first one is due.
pub fn write_verification(data_dir: &Path, passed: Option<bool>) -> io::Result<()> {
    write_record(&data_dir.join(VERIFICATION), outcome(passed))
}

fn outcome(passed: Option<bool>) -> &'static str {
    match passed {
        None => "due",
        Some(true) => "passed",
        Some(false) => "failed",
    }
}

fn read_record(path: &Path) -> Option<(u64, String)> {
    let text = std::fs::read_to_string(path).ok()?;
    let (time_ms, word) = text.strip_suffix('\n')?.split_once(' ')?;
    Some((time_ms.parse().ok()?, word.to_owned()))
}

fn write_record(path: &Path, word: impl Display) -> io::Result<()> {
    let mut file = AtomicWriteFile::open(path)?;
    writeln!(file, "{} {word}", now_ms())?;
    file.commit()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interval_follows_the_schedule_and_ignores_outages_and_manual_backups() -> io::Result<()> {
        let dir = tempfile::tempdir()?;
        let after = |gaps_in_hours: &[u64]| {
            for hours in gaps_in_hours {
                std::fs::write(dir.path().join(BACKUP), format!("{} 1\n", now_ms() - hours * 3_600_000))?;
                write(dir.path(), 1)?;
            }
            io::Result::Ok(interval_ms(dir.path()).map(|ms| ms / 3_600_000))
        };
        assert_eq!(after(&[0, 0, 0, 1, 1])?, None);
        assert_eq!(after(&[1, 70, 0, 0, 0, 0, 1])?, Some(1));
        assert_eq!(after(&[24; 5])?, Some(24));
        Ok(())
    }
}
