//! The tree of block hashes, which grows by one block at a time.

use std::collections::BTreeMap;

use raftbank_ledger::merkle::{self, leaf_hash};
use raftbank_ledger::{Hash, LogNode, LogTree};

fn block(number: u64) -> Hash {
    Hash::of(&[&number.to_be_bytes()])
}

fn leaves(range: std::ops::Range<u64>) -> Vec<Hash> {
    range.map(|number| leaf_hash(&block(number).0)).collect()
}

#[test]
fn root_matches_the_full_tree_at_every_size() {
    let mut tree = LogTree::default();
    let all = leaves(0..300);
    for size in 0..=300_u64 {
        assert_eq!(tree.size(), size);
        assert_eq!(tree.root(), merkle::root(&all[..size as usize]), "{size} blocks");
        tree.push(block(size));
    }
}

#[test]
fn each_node_is_returned_once_on_completion() {
    let mut tree = LogTree::default();
    let all = leaves(0..300);
    let mut nodes = BTreeMap::new();
    for number in 0..300_u64 {
        for LogNode { level, index, hash } in tree.push(block(number)) {
            let first = index << level;
            let end = (index + 1) << level;
            assert_eq!(end, number + 1, "complete with this block");
            assert_eq!(hash, merkle::root(&all[first as usize..end as usize]), "level {level}, index {index}");
            assert_eq!(nodes.insert((level, index), hash), None, "twice");
        }
        // Each level has half as many nodes as the one below.
        let wanted: u64 = (0..64).map(|level| (number + 1) >> level).sum();
        assert_eq!(nodes.len() as u64, wanted);
    }
}
