//! The backups that a recovery can use. A directory may hold many, of several clusters: members share an off-site copy,
//! and old machines that boot again go on writing to it.

use std::path::{Path, PathBuf};

use raftbank_api::survivor::LogEnd;
use raftbank_backup::{Backup, End, backups};

use super::comparison::{Condition, Place, Source};
use crate::failure::Failure;
use crate::files;
use crate::local::space::backup_directories;

/// The backups in the named directories and in the timer's. A mistyped directory is an error.
pub fn find<'a>(named: impl Iterator<Item = &'a PathBuf>) -> Result<Vec<Source>, Failure> {
    let mut sources = Vec::new();
    let mut seen = Vec::new();
    for root in named {
        let resolved = root.canonicalize().unwrap_or_else(|_| root.clone());
        if !seen.contains(&resolved) {
            sources.extend(longest_in(root)?);
            seen.push(resolved);
        }
    }
    for root in backup_directories().into_iter().filter(|root| !seen.contains(root)) {
        match backups(&root) {
            Ok(found) if found.is_empty() => {}
            Ok(_) => sources.extend(longest_in(&root)?),
            Err(error) => {
                let place = Place::Backup { path: root };
                sources.push(Source::unreadable(place, error.to_string()));
            }
        }
    }
    Ok(sources)
}

/// The backup in `root` to restore: that of the keys file's cluster, or else that of the cluster which wrote last.
pub fn choose(root: &Path, keys: Option<&Path>) -> Result<Source, Failure> {
    let mut usable = longest_in(root)?;
    usable.retain(|source| source.condition == Condition::Usable);
    let Some(newest) = usable.last() else {
        let message = format!("no backup in {} has an intact manifest", root.display());
        return Err(files::not_valid("corruption", message).hint("see backup.md, Restore from a damaged backup"));
    };
    let Some(keys) = keys else { return Ok(newest.clone()) };
    let cluster_id = files::keys(keys)?.cluster_id().0;
    usable.into_iter().find(|source| source.cluster_id == Some(cluster_id)).ok_or_else(|| {
        let message = format!("no backup in {} belongs to the cluster of {}", root.display(), keys.display());
        files::not_valid("other_bank", message).hint(
            "each recovery makes a new cluster with a new keys file. Find out which cluster was production last, and \
             use its backup and its keys file",
        )
    })
}

/// The voters of the cluster that wrote this backup.
pub fn voters(path: &Path) -> Result<Vec<String>, Failure> {
    Ok(End::voters(&Backup::newest(path)?)?)
}

/// The longest backup of each cluster in `root`, and those that cannot be read. The cluster that wrote last comes last.
fn longest_in(root: &Path) -> Result<Vec<Source>, Failure> {
    let newest = Backup::newest(root)?;
    let mut dirs = backups(root)?;
    if dirs.is_empty() {
        dirs.push(newest);
    }
    let mut sources: Vec<Source> = Vec::new();
    for dir in dirs {
        let mut source = read(&dir);
        let same = sources.iter().position(|other| other.cluster_id.is_some() && other.cluster_id == source.cluster_id);
        if let Some(earlier) = same.map(|index| sources.remove(index))
            && earlier.height() > source.height()
        {
            source = earlier;
        }
        sources.push(source);
    }
    Ok(sources)
}

fn read(dir: &Path) -> Source {
    // Commands take a directory for its newest backup, so an older backup directly in it goes by its first increment.
    let is_superseded = Backup::newest(dir).is_ok_and(|newest| newest != dir);
    let path = if is_superseded { dir.join("000001") } else { dir.to_owned() };
    let place = Place::Backup { path };
    let found = match End::of(dir) {
        Ok(found) => found,
        Err(error) => return Source::unreadable(place, error.to_string()),
    };
    let header = found.header.as_ref();
    let end = LogEnd {
        term: header.map_or(0, |header| header.term),
        time_ms: header.map(|header| header.time_ms),
        ..LogEnd::at(found.height)
    };
    Source { place, condition: Condition::Usable, cluster_id: Some(found.cluster.0), end: Some(end) }
}
