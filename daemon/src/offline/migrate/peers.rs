//! Checks that a member's log is complete, as far as the other members' directories beside it can show.
//!
//! Among any quorum of the members, the most up-to-date log contains every committed record (Raft thesis §3.6.1).

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use raftbank_service::{Failure, output};

use super::directory::{OldDirectory, OldMeta};
use super::source::{Scratch, Source};
use super::survey::ChainSummary;

/// The evidence that a chain is complete.
#[derive(Default)]
pub struct Comparison {
    /// The members whose logs were read, including the source.
    pub members: BTreeSet<String>,
    /// They are a quorum, so no acknowledged request is missing.
    pub is_complete: bool,
}

/// Fails if another member is still running, or has a more recent log.
pub fn compare(source: &Source, survey: &ChainSummary, scratch: &Scratch) -> Result<Comparison, Failure> {
    let Some((meta, end)) = &survey.node else { return Ok(Comparison::default()) };
    let mut members = BTreeSet::new();
    if !meta.is_rejoining {
        members.insert(meta.node.clone());
    }
    let mut newest_end = (end.term, end.index);
    let mut newest_peer = None;
    for path in siblings(source.path(), meta) {
        let peer = match read(&path, scratch) {
            Ok(peer) => peer,
            Err(Failure::Corrupt(why)) => {
                output::note(format_args!("raftbankd: warning: not comparing with {}: {why}", path.display()));
                continue;
            }
            Err(failure) => return Err(failure),
        };
        let Some((meta, end)) = &peer.node else { continue };
        if !meta.is_rejoining {
            members.insert(meta.node.clone());
        }
        if (end.term, end.index) > newest_end {
            newest_end = (end.term, end.index);
            newest_peer = Some(peer);
        }
    }
    // A log that is ahead only by no-ops has the same chain.
    if let Some(peer) = newest_peer
        && peer.head != survey.head
    {
        return Err(Failure::Usage(format!(
            "{} ends at block {}, but {} has a more recent log, which ends at block {}. Migrate that directory \
             instead, or acknowledged payments may be lost",
            survey.path.display(),
            survey.head.height,
            peer.path.display(),
            peer.head.height
        )));
    }
    let is_complete = members.len() > survey.parameters.members.len() / 2;
    if meta.is_rejoining && !is_complete {
        let path = survey.path.display();
        return Err(Failure::Usage(format!("{path} was still catching up after --rejoin: migrate another member")));
    }
    Ok(Comparison { members, is_complete })
}

/// The other directories of the same cluster in the parent of `dir`.
fn siblings(dir: &Path, meta: &OldMeta) -> BTreeSet<PathBuf> {
    let Ok(dir) = dir.canonicalize() else { return BTreeSet::new() };
    let entries = dir.parent().and_then(|parent| fs::read_dir(parent).ok()).into_iter().flatten().flatten();
    let paths = entries.filter_map(|entry| entry.path().canonicalize().ok()).filter(|path| *path != dir);
    paths.filter(|path| OldMeta::read(path).is_ok_and(|other| other.cluster_id == meta.cluster_id)).collect()
}

fn read(path: &Path, scratch: &Scratch) -> Result<ChainSummary, Failure> {
    let copy = Scratch::at(scratch.0.join("peers"))?;
    let directory = OldDirectory::open(path, &copy.0.join("peer"))?;
    ChainSummary::of(&Source::Directory(Box::new(directory)), None)
}
