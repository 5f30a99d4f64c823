//! Two files in the data directory, each one line of a time in Unix milliseconds and a word. `backup` has the height of
//! the last backup through this node, and `backup-verified` the outcome of the last verification. They are not on the
//! chain, because then every backup would create something new to back up.

use std::fmt::Display;
use std::io::{self, Write};
use std::path::Path;

use atomic_write_file::AtomicWriteFile;
use raftbank_api::{BackupVerification, LastBackup};
use raftbank_os::time::now_ms;

const BACKUP: &str = "backup";
const VERIFICATION: &str = "backup-verified";

/// An unreadable record counts as none, which errs on the side of raising the alert.
pub fn read(data_dir: &Path) -> Option<LastBackup> {
    let (finished_ms, height) = read_record(&data_dir.join(BACKUP))?;
    Some(LastBackup { finished_ms, height: height.parse().ok()? })
}

/// Records a backup that has just finished. From the first one on, a verification is due.
pub fn write(data_dir: &Path, height: u64) -> io::Result<()> {
    write_record(&data_dir.join(BACKUP), height)?;
    if read_verification(data_dir).is_none() { write_verification(data_dir, None) } else { Ok(()) }
}

/// An unreadable record counts as none.
pub fn read_verification(data_dir: &Path) -> Option<BackupVerification> {
    let (time_ms, word) = read_record(&data_dir.join(VERIFICATION))?;
    let passed = [None, Some(true), Some(false)].into_iter().find(|passed| outcome(*passed) == word)?;
    Some(BackupVerification { time_ms, passed })
}

/// Records a verification that has just ended.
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
