//! The directory `damaged/`: the record of repairs, and the last ranges that they have replaced. An operator deletes it
//! to acknowledge the repairs.
//!
//! Its file `repairs` is one line: the number of repairs, the time of the last in Unix milliseconds, and its cause.

use std::path::Path;
use std::time::UNIX_EPOCH;

use raftbank_log::StoreError;

use super::layout::Layout;
use crate::crashsafe;

const RECORD: &str = "repairs";
/// The replaced ranges that are kept, the newest first.
const KEPT: [&str; 2] = ["last", "previous"];

/// The repairs that no operator has acknowledged yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repairs {
    /// How many there were.
    pub count: u64,
    /// When the last one was, in Unix milliseconds.
    pub last_ms: u64,
    /// The damage that it removed.
    pub cause: String,
}

pub(super) fn read(layout: &Layout) -> Option<Repairs> {
    let text = std::fs::read_to_string(layout.damaged().join(RECORD)).ok()?;
    let mut fields = text.trim_end().splitn(3, ' ');
    Some(Repairs {
        count: fields.next()?.parse().ok()?,
        last_ms: fields.next()?.parse().ok()?,
        cause: fields.next()?.to_owned(),
    })
}

/// Records a repair, and moves whatever is at `range` out of its way. The record comes first, so a crash can count a
/// repair twice, but never hide it.
pub(super) fn set_aside(layout: &Layout, range: &Path, cause: &str) -> Result<(), StoreError> {
    let dir = layout.damaged();
    crashsafe::create_dir_all(&dir)?;
    let count = read(layout).map_or(0, |repairs| repairs.count).saturating_add(1);
    let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    crashsafe::replace_file(&dir.join(RECORD), format!("{count} {now_ms} {cause}\n").as_bytes())?;
    if range.symlink_metadata().is_err() {
        return Ok(());
    }
    let [last, previous] = KEPT.map(|name| dir.join(name));
    if last.exists() {
        crashsafe::remove_dir_all(&previous)?;
        crashsafe::rename(&last, &previous)?;
    }
    crashsafe::create_dir_all(&last)?;
    crashsafe::rename(range, &last.join(range.file_name().unwrap_or_default()))
}
