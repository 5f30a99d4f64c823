//! Deletes old backups, but only those whose blocks are all in the newest one, and only after verifying that.
//!
//! A backup is deleted from its last increment down, each by way of `partial/`. An interrupted run therefore leaves a
//! shorter backup that is intact, and leftovers that the next run removes.

use std::collections::HashMap;
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use crate::chain::Tip;
use crate::directory::Backup;
use crate::error::Error;
use crate::listing::{increment_name, increment_numbers, list};
use crate::manifest::is_increment_file;
use crate::partial::Partial;
use crate::set::{Member, members};

/// A backup that may be deleted if the newest one has its last block.
#[derive(Clone, Debug)]
pub struct Surplus {
    member: Member,
    /// Its last block.
    pub tip: Tip,
}

/// The backups in `dir` before the newest `keep` that show no damage, oldest first. Left out are those whose end is
/// unknown, those with a file that no backup has written, and the last of each identity, whose keys file verifies that
/// identity's receipts.
///
/// # Errors
/// `Io`.
pub fn surplus(dir: &Path, keep: NonZeroUsize) -> Result<Vec<Surplus>, Error> {
    let members = members(dir)?;
    if members.len() <= keep.get() {
        return Ok(Vec::new());
    }
    let counts = |member: &Member| !is_marked(dir, member) && Backup::find(&member.dir).is_ok();
    // Nothing is deleted unless the newest is intact.
    let mut kept = (0..members.len()).rev().filter(|at| at + 1 == members.len() || counts(&members[*at]));
    let oldest_kept = kept.nth(keep.get() - 1).unwrap_or(0);
    let candidate = |(at, member): (usize, &Member)| {
        let last = member.last.as_ref()?;
        let mut later = members[at + 1..].iter().filter_map(|later| later.last.as_ref());
        (later.any(|later| later.cluster == last.cluster) && is_only_ours(member))
            .then(|| Surplus { member: member.clone(), tip: Tip { height: last.height, hash: last.head } })
    };
    Ok(members[..oldest_kept].iter().enumerate().filter_map(candidate).collect())
}

/// Reads the backups before the newest, until `keep` are intact with it, because [`surplus`] compares only sizes. Marks
/// the damaged ones, and returns their errors.
///
/// # Errors
/// `Io`, `Newer`.
pub fn verify_kept(dir: &Path, keep: NonZeroUsize) -> Result<Vec<Error>, Error> {
    let mut intact = 1;
    let mut damage = Vec::new();
    for member in members(dir)?.iter().rev().skip(1).filter(|member| !is_marked(dir, member)) {
        if intact == keep.get() {
            break;
        }
        let verified = match Backup::find(&member.dir) {
            Ok(Some(backup)) => backup.verify(None, |_| ()).map(drop),
            Err(error) if error.is_damage() => Err(error),
            // It does not count for `surplus` either.
            Ok(None) | Err(_) => continue,
        };
        match verified {
            Ok(()) => intact += 1,
            Err(error) if error.is_damage() => {
                mark_damaged(dir, &member.dir, &error.to_string())?;
                damage.push(error);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(damage)
}

/// Marks a backup in `dir`, so that pruning spares it as evidence and does not count it.
///
/// # Errors
/// `Io`.
pub fn mark_damaged(dir: &Path, backup: &Path, why: &str) -> Result<(), Error> {
    let path = marker(dir, backup);
    fs::write(&path, format!("{why}\n")).map_err(Error::io("write", &path))
}

fn marker(dir: &Path, backup: &Path) -> PathBuf {
    // A file directly in `dir` belongs to no backup.
    if backup == dir { dir.join(increment_name(1)).join("keep") } else { backup.join("keep") }
}

/// An empty marker is the operator's, and says nothing about damage.
fn is_marked(dir: &Path, member: &Member) -> bool {
    fs::metadata(marker(dir, &member.dir)).is_ok_and(|marker| marker.len() > 0)
}

fn is_only_ours(member: &Member) -> bool {
    let (Ok(names), Ok(numbers)) = (list(&member.dir), increment_numbers(&member.dir)) else { return false };
    let is_ours = |number: &usize| {
        let dir = member.dir.join(increment_name(*number));
        let is_file = |name: &String| is_increment_file(name) && dir.join(name).is_file();
        !dir.is_symlink() && list(&dir).is_ok_and(|names| names.iter().all(is_file))
    };
    (member.name.is_none() || names.len() == numbers.len()) && numbers.iter().all(is_ours)
}

/// Verifies the newest backup in `dir`, and deletes each of `surplus` that it contains. Returns their directories.
/// `progress` receives the height reached.
///
/// # Errors
/// Those of [`Backup::open`] and [`Backup::verify`], before anything is deleted; `Refused` if the directory is in use.
pub fn prune(dir: &Path, surplus: &[Surplus], mut progress: impl FnMut(u64)) -> Result<Vec<PathBuf>, Error> {
    if surplus.is_empty() {
        return Ok(Vec::new());
    }
    let partial = Partial::lock(dir)?;
    let newest = Backup::open(dir)?;
    let mut hashes: HashMap<_, _> = surplus.iter().map(|old| (old.tip.height, None)).collect();
    newest.verify(None, |block| {
        progress(block.header.height);
        hashes.entry(block.header.height).and_modify(|hash| *hash = Some(block.hash()));
    })?;
    let mut deleted = Vec::new();
    for Surplus { member, tip } in surplus {
        if hashes[&tip.height] != Some(tip.hash) || member.dir == newest.dir() {
            continue;
        }
        for number in increment_numbers(&member.dir)?.into_iter().rev() {
            partial.discard(member.name.as_deref(), &increment_name(number))?;
        }
        if let Some(name) = &member.name {
            partial.remove_if_empty(name);
        }
        deleted.push(member.dir.clone());
    }
    Ok(deleted)
}
