//! The backups that share a directory. Each has a subdirectory whose name no other backup has, so that copying the
//! directory never replaces a file. Increments directly in the directory are one more backup.

use std::path::{Path, PathBuf};

use raftbank_os::time::{parse_utc, utc_seconds};

use crate::error::Error;
use crate::listing::{increment_name, increment_numbers, list};
use crate::manifest::{MANIFEST, Manifest};

/// A backup with at least one increment, intact or not.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    /// Its subdirectory, if it has one.
    pub name: Option<String>,
    pub dir: PathBuf,
    /// The manifest of its newest increment, if that is intact.
    pub last: Option<Manifest>,
    /// When it was last added to, as far as its name and manifests tell.
    time_ms: u64,
}

/// The directories of the backups in `dir`, ending with the one that was last added to.
///
/// # Errors
/// `Io`.
pub fn backups(dir: &Path) -> Result<Vec<PathBuf>, Error> {
    Ok(members(dir)?.into_iter().map(|member| member.dir).collect())
}

/// The height at which the backup in `dir` ends according to its last manifest, if that is intact.
pub fn claimed_height(dir: &Path) -> Option<u64> {
    Some(member(None, dir.to_owned(), 0)?.last?.height)
}

pub(crate) fn members(dir: &Path) -> Result<Vec<Member>, Error> {
    let mut members = Vec::from_iter(member(None, dir.to_owned(), 0));
    for name in list(dir)? {
        let path = dir.join(&name);
        if let Some(time_ms) = time_of(&name)
            && path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir())
        {
            members.extend(member(Some(name), path, time_ms));
        }
    }
    // Not by name: several machines may copy their backups into one directory.
    members.sort_by_key(|member| member.time_ms);
    Ok(members)
}

fn member(name: Option<String>, dir: PathBuf, named_ms: u64) -> Option<Member> {
    // One that cannot be listed still counts, or an older backup would silently take its place.
    let numbers = increment_numbers(&dir).unwrap_or_else(|_| vec![1]);
    let read = |number: &usize| Manifest::read(&dir.join(increment_name(*number)).join(MANIFEST)).ok();
    let last = read(numbers.last()?).map(|(manifest, _)| manifest);
    let intact = last.clone().or_else(|| numbers.iter().rev().find_map(read).map(|(manifest, _)| manifest));
    Some(Member { name, dir, last, time_ms: intact.map_or(0, |manifest| manifest.created_ms).max(named_ms) })
}

/// A name such as `20261130T180412Z-3fa9c1d2e07b` for a backup that follows `members`, even if the clock went back.
pub(crate) fn new_name(members: &[Member], now_ms: u64, random: u64) -> String {
    let seconds = members.last().map_or(0, |last| last.time_ms / 1_000 + 1).max(now_ms / 1_000);
    let time = utc_seconds(seconds.saturating_mul(1_000));
    format!("{}-{:012x}", time.replace(['-', ':'], ""), random >> 16)
}

/// The time in a backup's name, or `None` for any other name.
pub(crate) fn time_of(name: &str) -> Option<u64> {
    let (time, random) = name.split_once('-')?;
    if !time.is_ascii() || time.len() != 16 || random.len() != 12 || !random.bytes().all(|it| it.is_ascii_hexdigit()) {
        return None;
    }
    let time = format!("{}-{}-{}:{}:{}", &time[..4], &time[4..6], &time[6..11], &time[11..13], &time[13..]);
    Some(parse_utc(&time)?.as_secs() * 1_000)
}
