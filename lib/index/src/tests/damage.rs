//! Corruption of any file is detected or changes no response, and a restart repairs it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftbank_query::Error as QueryError;

use super::cases;
use super::chain::{IndexedChain, catch_up, directory, files, open_index, scratch};
use super::random::Random;
use super::replayed::{Comparison, assert_same};
use crate::snapshot::Snapshot;
use crate::{Error, Indexer, Limits};

pub type Files = BTreeMap<PathBuf, Vec<u8>>;

pub const LIMITS: Limits = Limits { flush_requests: 32, merge_segments: 2 };

/// Starts like a node, and compares the responses. Wrong ones panic.
pub fn serve(dir: &Path, chain: &IndexedChain, random: &mut Random) -> Result<Indexer, QueryError> {
    let mut indexer = open_index(dir, chain.limits)?;
    catch_up(&mut indexer, &chain.blocks)?;
    assert_same(&indexer.state()?, chain.state());
    let view = indexer.index().view();
    let comparison = Comparison::new(chain, &view);
    comparison.ids(view.archived().unwrap())?;
    comparison.queries(random)?;
    comparison.proof(random)?;
    indexer.index().scrub(0, &mut drop, &mut |_| true)?;
    Ok(indexer)
}

/// Returns whether the corruption was found only after the segment was opened.
fn survive(files: &Files, chain: &IndexedChain, random: &mut Random) -> bool {
    let dir = directory(files);
    let Err(error) = serve(dir.path(), chain, random) else { return false };
    let QueryError::Storage(error) = error else { panic!("{error:?}") };
    assert!(matches!(error.downcast_ref(), Some(Error::Corrupt(_))), "{error}");
    serve(dir.path(), chain, random).expect("the next start rebuilds the segment");
    true
}

#[test]
fn corrupt_file_never_changes_a_response() {
    let (chain, mut random) = Random::chain(2, 14, LIMITS);
    let intact = files(chain.dir.path());
    assert!(intact.keys().any(|name| Snapshot::named(name.clone()).is_some()));
    assert!(chain.view().segments.len() > 1);
    let mut found_late = 0;
    for (name, bytes) in &intact {
        let mut corrupted = vec![None, Some(bytes[..random.below(bytes.len().max(1) as u64) as usize].to_vec())];
        let flips = if name.to_string_lossy().contains("tables") { cases(3, 150) } else { cases(1, 10) };
        for _ in (0..flips).filter(|_| !bytes.is_empty()) {
            let mut flipped = bytes.clone();
            flipped[random.below(bytes.len() as u64) as usize] ^= 1 << random.below(8);
            corrupted.push(Some(flipped));
        }
        // The same file of another segment.
        let twin = intact.iter().find(|(other, _)| *other != name && other.iter().skip(1).eq(name.iter().skip(1)));
        corrupted.extend(twin.map(|(_, bytes)| Some(bytes.clone())));
        for (case, bytes) in corrupted.into_iter().enumerate() {
            println!("{}, case {case}", name.display());
            let mut files = intact.clone();
            files.remove(name);
            files.extend(bytes.map(|bytes| (name.clone(), bytes)));
            found_late += u32::from(survive(&files, &chain, &mut random));
        }
    }
    assert!(found_late > 0, "no corruption reached a read or the scrub");
}

/// A row that is served without its file's checksum could have changed in memory.
#[test]
fn every_read_of_a_segment_is_checked() {
    let (chain, _) = Random::chain(2, 14, LIMITS);
    let view = chain.view();
    let segment = &view.segments[0];
    let first_row = || segment.range(&[0][..]..=&[0xff][..]).next().unwrap();
    first_row().unwrap();
    for table in crate::listing::list(&segment.seal.dir.join("tree/tables")).unwrap() {
        let mut bytes = fs::read(&table).unwrap();
        bytes[50] ^= 1;
        fs::write(table, bytes).unwrap();
    }
    assert!(matches!(first_row(), Err(Error::Corrupt(_))));
}

/// Another index of the same blocks differs only in its salt, so its tables pass their own checksums and often have the
/// same length, but hold each id under another hash.
#[test]
fn files_of_another_index_are_rejected() {
    let (chain, mut random) = Random::chain(2, 9, LIMITS);
    let intact = files(chain.dir.path());
    let is_table = |name: &Path| name.to_string_lossy().contains("tables");
    let mut same_length = 0;
    let mut tries = 0..500;
    while same_length == 0 {
        let other = scratch();
        let is_first = tries.next().expect("some table has the same length") == 0;
        catch_up(&mut open_index(other.path(), LIMITS).unwrap(), &chain.blocks).unwrap();
        let other = files(other.path());
        for (name, bytes) in &other {
            let is_lookalike = is_table(name) && intact[name].len() == bytes.len();
            if is_first || is_lookalike {
                same_length += u32::from(is_lookalike);
                let mut files = intact.clone();
                files.insert(name.clone(), bytes.clone());
                assert!(!survive(&files, &chain, &mut random), "{} was opened", name.display());
            }
        }
        if is_first {
            let first = intact.keys().next().unwrap().iter().next().unwrap();
            let mut mixed = intact.clone();
            mixed.extend(other.into_iter().filter(|(name, _)| !name.starts_with(first)));
            assert!(!survive(&mixed, &chain, &mut random));
        }
    }
}

#[test]
fn snapshot_of_another_height_is_skipped() {
    let (mut chain, mut random) = Random::chain(4, 0, LIMITS);
    // A snapshot decodes at any height whose log tree has as many peaks.
    let mut by_peaks = BTreeMap::new();
    let (name, older) = loop {
        let batch = random.batch();
        chain.push(random.time_ms, batch);
        let newest = Snapshot::list(chain.dir.path()).unwrap().pop();
        if let Some(Snapshot { path, height, .. }) = newest.filter(|newest| newest.height == chain.head())
            && let Some(older) = by_peaks.insert((height + 1).count_ones(), fs::read(&path).unwrap())
        {
            break (PathBuf::from(path.file_name().unwrap()), older);
        }
    };
    let mut files = files(chain.dir.path());
    files.insert(name, older);
    serve(directory(&files).path(), &chain, &mut random).unwrap();
}

#[test]
fn scrub_removes_a_corrupt_snapshot() {
    let (mut chain, _) = Random::chain(4, 30, LIMITS);
    let before = Snapshot::list(chain.dir.path()).unwrap();
    let mut bytes = fs::read(&before[0].path).unwrap();
    bytes[40] ^= 1;
    fs::write(&before[0].path, bytes).unwrap();
    assert_eq!(chain.indexer().index().scrub(0, &mut drop, &mut |_| false).unwrap(), None);
    assert_eq!(chain.indexer().index().scrub(0, &mut drop, &mut |_| true).unwrap(), Some(1));
    assert_eq!(Snapshot::list(chain.dir.path()).unwrap(), before[1..]);
}

#[test]
fn segments_of_another_node_are_discarded() {
    let (chain, _) = Random::chain(2, 9, LIMITS);
    let dir = directory(&files(chain.dir.path()));
    let mut notes = Vec::new();
    let inventory = crate::Inventory::of(dir.path(), 8, &mut |_| Ok(true), &mut drop, &mut notes).unwrap();
    let indexer = Indexer::open(inventory, LIMITS, &mut drop).unwrap();
    assert_eq!((indexer.index().view().archived(), files(dir.path()).len()), (None, 0));
    assert!(notes[0].contains("another version or node"), "{notes:?}");
}
