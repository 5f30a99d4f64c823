//! Checks that all sealed log ranges of a data directory are present, using only their seals and file sizes.
//!
//! `ranges/FIRST/seal` has `INCARNATION FIRST LAST` in its second line, and then `LENGTH CRC32 PATH` for each file. Each
//! range begins with the last record of the one before, and `sled/first` says where the active one begins.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use super::files;

/// The reason why the ranges are not known to be complete.
#[derive(Debug, PartialEq, Eq)]
pub enum RangeError {
    /// A range is missing or truncated.
    Incomplete(String),
    /// This user cannot tell.
    Unreadable(String),
}

/// Returns the number of sealed ranges. The node may be running: it adds and repairs ranges, but drops none.
pub fn count(dir: &Path) -> Result<u64, RangeError> {
    let active = active_first(dir);
    let ranges = dir.join("ranges");
    let entries = match fs::read_dir(&ranges) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(unreadable(&ranges, &error)),
        entries => entries.into_iter().flatten().flatten(),
    };
    let named = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u64>().ok());
    // Like a start, this ignores any directory past the active range.
    let newest = if active.is_none() { named.max() } else { None };
    let mut first = 0;
    let mut count = 0;
    while Some(first) < active || Some(first) <= newest {
        let range = ranges.join(format!("{first:012}"));
        // The node may compress it between the reads of its seal and its files.
        first = last_record(&range, first).or_else(|_| last_record(&range, first))?;
        count += 1;
    }
    Ok(count)
}

/// `None` before the first seal, and for a range that release 0.3.0 began and no later one has opened.
fn active_first(dir: &Path) -> Option<u64> {
    let read = |name: &str| files::text(&dir.join(name).join("first")).ok()?.trim().parse().ok();
    // In this order: `sled` is unfinished as long as `sled.previous` exists.
    let first = read("sled");
    if dir.join("sled.previous").exists() { read("sled.previous") } else { first }
}

fn last_record(range: &Path, first: u64) -> Result<u64, RangeError> {
    let path = range.join("seal");
    length(range)?;
    length(&path)?;
    let seal = files::text(&path).map_err(|file_error| RangeError::Unreadable(file_error.to_string()))?;
    let mut lines = seal.lines().skip(1).map(|line| line.splitn(3, ' ').collect::<Vec<_>>());
    let last = match lines.next().as_deref() {
        Some([_, from, last]) if from.parse() == Ok(first) => last.parse().ok().filter(|last| *last > first),
        _ => None,
    };
    let last = last
        .ok_or_else(|| RangeError::Incomplete(format!("{} is corrupt or belongs to another range", path.display())))?;
    for line in lines {
        let [expected, _, name] = line[..] else { continue };
        let path = range.join(name);
        let found = length(&range.join(name))?;
        if expected.parse() != Ok(found) {
            return Err(RangeError::Incomplete(format!("{} has {found} bytes instead of {expected}", path.display())));
        }
    }
    Ok(last)
}

fn length(path: &Path) -> Result<u64, RangeError> {
    fs::metadata(path).map(|meta| meta.len()).map_err(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory => {
            RangeError::Incomplete(format!("{} is missing", path.display()))
        }
        _ => unreadable(path, &error),
    })
}

fn unreadable(path: &Path, error: &std::io::Error) -> RangeError {
    RangeError::Unreadable(format!("cannot read {}: {error}", path.display()))
}
