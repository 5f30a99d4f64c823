//! The filter that large segments share.

use std::path::PathBuf;

use raftbank_ledger::RequestId;

use super::chain::{IndexedChain, catch_up, directory, files, genesis, open_index};
use super::damage::Files;
use super::{credit, id, request};
use crate::{Error, Limits, View};

/// Each block is a flush, and the first merge gives a segment of the final size.
const LIMITS: Limits = Limits { flush_requests: 48, merge_segments: 8 };
const BLOCK_REQUESTS: u64 = 48;

fn grow(chain: &mut IndexedChain, blocks: u64) {
    for _ in 0..blocks {
        let ids = (chain.head() * BLOCK_REQUESTS..).take(BLOCK_REQUESTS as usize);
        chain.push(2, ids.map(|number| request(&format!("r{number}"), credit("alice", 1))).collect());
    }
}

fn ids(prefix: &str, count: u64) -> Vec<RequestId> {
    (0..count).map(|number| id(&format!("{prefix}{number}"))).collect()
}

fn assert_finds_all(view: &View) {
    let all = ids("r", view.height() * BLOCK_REQUESTS);
    assert!(all.iter().all(|id| view.may_contain(std::slice::from_ref(id))));
    let some: Vec<_> = all.into_iter().step_by(29).collect();
    assert!(some.iter().all(|id| view.find(id).unwrap().is_some()));
    assert_eq!(view.fetch(some.clone(), view.height()).unwrap().found.len(), some.len());
}

fn group_file(files: &Files) -> PathBuf {
    files.keys().find(|name| name.to_string_lossy().starts_with("group-filter-")).unwrap().clone()
}

#[test]
fn large_segments_share_filters_across_restarts() {
    let mut chain = IndexedChain::with(&genesis(), LIMITS);
    for _ in 0..3 {
        grow(&mut chain, 19);
        assert_finds_all(&chain.view());
        chain.reopen();
    }
    let view = chain.view();
    let members = view.groups().filter(|(group, _)| group.is_some()).map(|(_, members)| members.len());
    assert_eq!(members.collect::<Vec<_>>(), [4, 3]);
    assert_finds_all(&view);
    assert!(view.audit(&mut || true).unwrap());
    let passed = ids("new", 10_000).into_iter().filter(|id| view.may_contain(std::slice::from_ref(id))).count();
    assert!(passed < 50, "{passed} false positives in eight segments");
}

#[test]
fn missing_corrupt_outdated_or_foreign_group_filter_forgets_no_id() {
    let [mut chain, mut other] = [(); 2].map(|()| IndexedChain::with(&genesis(), LIMITS));
    grow(&mut chain, 9);
    let older = files(chain.dir.path());
    grow(&mut chain, 8);
    grow(&mut other, 17);
    let intact = files(chain.dir.path());
    let foreign = files(other.dir.path());
    let name = group_file(&intact);
    let mut flipped = intact[&name].clone();
    flipped[100] ^= 1;
    let wrong = [flipped.clone(), intact[&name][..500].to_vec(), older[&name].clone(), foreign[&name].clone()];
    for bytes in wrong.map(Some).into_iter().chain([None]) {
        let mut files = intact.clone();
        files.remove(&name);
        files.extend(bytes.map(|bytes| (name.clone(), bytes)));
        let dir = directory(&files);
        let mut indexer = open_index(dir.path(), LIMITS).unwrap();
        assert!(indexer.index().view().height() <= 8, "a segment was opened without its hashes");
        catch_up(&mut indexer, &chain.blocks).unwrap();
        assert_finds_all(&indexer.index().view());
    }

    assert_eq!(chain.indexer().index().scrub(0, &mut drop, &mut |_| true).unwrap(), Some(0));
    std::fs::write(chain.dir.path().join(name), flipped).unwrap();
    assert!(matches!(chain.indexer().index().scrub(0, &mut drop, &mut |_| true), Err(Error::Corrupt(_))));
}
