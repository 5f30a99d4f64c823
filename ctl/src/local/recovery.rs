//! Detects a `cluster recover` that has begun and not finished.

use std::path::Path;

use serde::Deserialize;

use super::files;

/// The file in `/etc/raftbank` in which a recovery keeps its journal until it has finished.
pub const JOURNAL_FILE: &str = "unfinished-recovery";

/// The only field of the journal that the advice needs.
#[derive(Deserialize)]
struct Journal {
    command: String,
}

/// Returns the remedy if a recovery on this machine has not finished.
pub fn unfinished_recovery(etc: &Path) -> Option<String> {
    let path = etc.join(JOURNAL_FILE);
    if !path.exists() {
        return None;
    }
    // Only root can read the journal.
    let journal = files::text(&path).ok().and_then(|text| serde_json::from_str::<Journal>(&text).ok());
    let command =
        journal.map_or("bankctl cluster recover, with the same options".to_owned(), |journal| journal.command);
    Some(format!(
        "unless it is still running, run as root: {command}. If you have given it up or finished it by hand: rm {}",
        path.display()
    ))
}
