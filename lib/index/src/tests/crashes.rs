//! Crashes at each step of a flush, a snapshot and a merge.

use std::path::Path;

use super::chain::{OWNER, catch_up, directory, files, open_index, scratch};
use super::damage::{Files, LIMITS, serve};
use super::random::Random;
use crate::snapshot::Snapshot;
use crate::{Indexer, merge, seal};

/// The states between two listings: new files appear, torn and then whole, with the seal and then the snapshot last.
/// After that the old files are removed one by one.
fn steps(before: &Files, after: &Files) -> Vec<Files> {
    let mut new: Vec<_> = after.iter().filter(|(name, _)| !before.contains_key(*name)).collect();
    new.sort_by_key(|(name, _)| (Snapshot::named((*name).clone()).is_some(), name.ends_with(seal::NAME)));
    let mut now = before.clone();
    let mut all = Vec::new();
    for (name, bytes) in new {
        for length in [bytes.len() / 2, bytes.len()] {
            now.insert(name.clone(), bytes[..length].to_vec());
            all.push(now.clone());
        }
    }
    for name in before.keys().filter(|name| !after.contains_key(*name)) {
        now.remove(name);
        all.push(now.clone());
    }
    all
}

fn archived(dir: &Path) -> Option<u64> {
    open_index(dir, LIMITS).unwrap().index().view().archived()
}

#[test]
fn crash_at_any_step_loses_no_sealed_segment() {
    let (chain, mut random) = Random::chain(2, 14, LIMITS);
    let dir = scratch();
    let mut indexer = open_index(dir.path(), LIMITS).unwrap();
    indexer.merges = false;
    let mut listings = vec![(Files::new(), None)];
    for end in 1..=chain.blocks.len() {
        catch_up(&mut indexer, &chain.blocks[..end]).unwrap();
        let archived = indexer.index().view().archived();
        listings.push((files(dir.path()), archived));
        if merge::next(indexer.index(), LIMITS, &mut drop).unwrap() {
            listings.push((files(dir.path()), archived));
            break;
        }
    }
    assert_eq!(indexer.index().view().segments[0].span.level, 1);
    listings.dedup();
    for pair in listings[listings.len() - 3..].windows(2) {
        for state in steps(&pair[0].0, &pair[1].0) {
            let crashed = directory(&state);
            let kept = archived(crashed.path());
            assert!(kept == pair[0].1 || kept == pair[1].1, "{kept:?} of {:?}", state.keys());
            let restarted = serve(crashed.path(), &chain, &mut random).unwrap();
            let dirs = crate::listing::list(crashed.path()).unwrap().into_iter().filter(|path| path.is_dir());
            assert_eq!(dirs.count(), restarted.index().view().segments.len(), "leftovers are removed");
        }
    }
}

#[test]
fn segments_and_snapshots_beyond_the_committed_blocks_are_dropped() {
    let (chain, mut random) = Random::chain(2, 14, LIMITS);
    let dir = directory(&files(chain.dir.path()));
    let view = chain.view();
    let kept = view.segments[view.segments.len() - 2].span.last;
    let mut is_committed = |view: &crate::View| Ok(view.height() <= kept);
    let inventory = crate::Inventory::of(dir.path(), OWNER, &mut is_committed, &mut drop, &mut Vec::new()).unwrap();
    let indexer = Indexer::open(inventory, LIMITS, &mut drop).unwrap();
    assert_eq!(indexer.state().unwrap().tip(), chain.states[kept as usize].tip());
    assert!(Snapshot::list(dir.path()).unwrap().iter().all(|snapshot| snapshot.height <= kept));
    drop(indexer);
    serve(dir.path(), &chain, &mut random).unwrap();
}
