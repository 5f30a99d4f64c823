//! The Merkle trees of recent receipts' blocks. Without them, each receipt would download and hash its whole block.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftbank_ledger::merkle::Levels;
use raftbank_ledger::{Hash, MovementPaths, Seed};
use tokio::sync::OnceCell;

/// The trees of a block with 8,000 captures take 2 MB.
const BYTES_MAX: usize = 32 << 20;
const BLOCKS_MAX: usize = 256;

/// The trees by block hash, the least recently used first.
#[derive(Debug, Default)]
pub(crate) struct BlockTrees(Mutex<VecDeque<(Hash, Arc<Trees>)>>);

/// One block's trees. Each is built by the first receipt that needs it, and concurrent ones wait for that.
#[derive(Debug, Default)]
pub(super) struct Trees {
    /// The transaction tree, and the seed of its salts.
    pub entries: OnceCell<(Levels, Option<Seed>)>,
    /// `None` if the block has no movement tree.
    pub movements: OnceCell<Option<MovementPaths>>,
}

impl BlockTrees {
    pub(super) fn of(&self, block: Hash) -> Arc<Trees> {
        let mut all = self.lock();
        let known = all.iter().rposition(|(hash, _)| *hash == block).and_then(|position| all.remove(position));
        let trees = known.map(|(_, trees)| trees).unwrap_or_default();
        all.push_back((block, Arc::clone(&trees)));
        let mut bytes: usize = all.iter().map(|(_, trees)| trees.bytes()).sum();
        while all.len() > BLOCKS_MAX || (all.len() > 1 && bytes > BYTES_MAX) {
            // Its tree may have been built since it was counted.
            bytes = bytes.saturating_sub(all.pop_front().map_or(0, |(_, trees)| trees.bytes()));
        }
        trees
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<(Hash, Arc<Trees>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Drops a block's trees, because a receipt from them was invalid.
    pub(super) fn forget(&self, block: Hash) {
        self.lock().retain(|(hash, _)| *hash != block);
    }
}

impl Trees {
    fn bytes(&self) -> usize {
        let movements = self.movements.get().and_then(Option::as_ref).map_or(0, MovementPaths::bytes);
        self.entries.get().map_or(0, |(levels, _)| levels.bytes()) + movements
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(number: usize) -> Hash {
        Hash::of(&[&number.to_be_bytes()])
    }

    #[test]
    fn keeps_the_recently_used_blocks_within_both_limits() {
        let cache = BlockTrees::default();
        let hot = cache.of(hash(0));
        for number in 1..2 * BLOCKS_MAX {
            cache.of(hash(number));
            assert!(Arc::ptr_eq(&hot, &cache.of(hash(0))));
        }
        assert_eq!(cache.lock().len(), BLOCKS_MAX);

        let large = Levels::of(vec![Hash::ZERO; 16_384]);
        for number in 1..100 {
            cache.of(hash(number)).entries.set((large.clone(), None)).expect("not built yet");
        }
        cache.of(hash(0));
        let bytes: usize = cache.lock().iter().map(|(_, trees)| trees.bytes()).sum();
        assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&bytes), "{bytes}");
    }
}
