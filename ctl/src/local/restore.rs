//! Detects a restore that has begun and not finished. The usual advice for a machine without data would start an empty
//! ledger in its place.

use std::path::{Path, PathBuf};

use raftbank_backup::Staged;

use super::absence::Absence;
use super::files;

/// The error code.
pub const UNFINISHED: &str = "restore_unfinished";

/// The file in which `cluster install --restore` keeps its command line until the data directory is complete.
pub fn command_file(etc: &Path) -> PathBuf {
    etc.join("unfinished-restore")
}

/// Returns the diagnosis, with the command that finishes the restore if that is known.
pub fn unfinished(etc: &Path, data_dir: &Path) -> Option<Absence> {
    let file = command_file(etc);
    let staged = Staged::find(data_dir);
    if !Staged::lacks_ledger(data_dir) || staged.is_none() && !file.exists() {
        return None;
    }
    if Staged::is_refound_unfinished(data_dir) {
        let message = "raftbankd --refound has not finished on this machine".to_owned();
        let next = vec!["unless it is still running, repeat it".to_owned()];
        return Some(Absence { code: UNFINISHED, message, next });
    }
    let (operation, repeat) = match files::text(&file) {
        Ok(command) => ("restore", format!("run as root: {}", command.trim_end())),
        Err(_) => {
            (staged.map_or("restore", |staged| staged.operation), "repeat its command with the same options".to_owned())
        }
    };
    Some(Absence {
        code: UNFINISHED,
        message: format!("the {operation} on this machine has not finished (backup.md, If a restore is interrupted)"),
        next: vec![format!("unless it is still running, {repeat}")],
    })
}
