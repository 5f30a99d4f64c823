//! Maps block heights to log indexes, and optionally holds the log tree.
//!
//! Blocks are consecutive in the log except for an occasional no-op, so a few runs describe all their positions. The
//! log tree takes two hashes per block.

use raftbank_consensus::Index;
use raftbank_ledger::{Hash, LogNode};

/// The log index of each applied block, and the nodes of the log tree.
#[derive(Clone, Debug, Default)]
pub struct BlockMap {
    blocks: u64,
    /// Height and log index of the first block of each gapless run.
    runs: Vec<(u64, Index)>,
    /// Complete nodes of the log tree, level by level.
    levels: Vec<Vec<Hash>>,
    /// The store keeps the log tree elsewhere.
    is_without_tree: bool,
}

impl BlockMap {
    /// Creates a map of `blocks` blocks without a log tree. `runs` must hold the height and log index of each block
    /// that does not directly follow its predecessor, and may hold others.
    pub fn without_tree(blocks: u64, runs: Vec<(u64, Index)>) -> Self {
        Self { blocks, runs, levels: Vec::new(), is_without_tree: true }
    }

    /// Returns the height of the block at `index`, or `None` for a no-op.
    pub fn height_at(&self, index: Index) -> Option<u64> {
        let (first, at) = self.runs.get(self.runs.partition_point(|(_, at)| *at <= index).checked_sub(1)?)?;
        Some(first + (index - at)).filter(|height| self.index_of(*height) == Some(index))
    }

    /// Returns the number of blocks.
    pub fn blocks(&self) -> u64 {
        self.blocks
    }

    /// Appends the block at log index `index`, with the log tree nodes that it completes.
    pub fn push(&mut self, index: Index, nodes: &[LogNode]) {
        let height = self.blocks;
        let follows = self.runs.last().is_some_and(|(first, at)| at + (height - first) == index);
        if !follows {
            self.runs.push((height, index));
        }
        for node in nodes.iter().filter(|_| !self.is_without_tree) {
            let level = usize::from(node.level);
            if self.levels.len() <= level {
                self.levels.resize(level + 1, Vec::new());
            }
            self.levels[level].push(node.hash);
        }
        self.blocks += 1;
    }

    /// Returns the log index of the block at `height`.
    pub fn index_of(&self, height: u64) -> Option<Index> {
        if height >= self.blocks {
            return None;
        }
        let after = self.runs.partition_point(|(first, _)| *first <= height);
        let (first, index) = self.runs.get(after.checked_sub(1)?)?;
        Some(index + (height - first))
    }

    /// Returns a node of the log tree, or `None` if its subtree is incomplete.
    pub fn node(&self, level: u8, index: u64) -> Option<Hash> {
        self.levels.get(usize::from(level))?.get(usize::try_from(index).ok()?).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftbank_ledger::LogTree;
    use raftbank_ledger::merkle::{leaf_hash, root};

    #[test]
    fn maps_heights_across_no_ops_and_matches_the_ledger_log_tree() {
        let mut map = BlockMap::default();
        let mut tree = LogTree::default();
        let mut index = 0;
        let mut indexes = Vec::new();
        let mut leaves = Vec::new();
        assert_eq!((map.index_of(0), map.node(0, 0)), (None, None));
        for height in 0..100_u64 {
            // One or several no-ops precede some blocks.
            index += [1, 1, 1, 2, 1, 4][height as usize % 6];
            let hash = Hash([height as u8; 32]);
            map.push(index, &tree.push(hash));
            indexes.push(index);
            leaves.push(leaf_hash(&hash.0));
        }
        for (height, index) in (0..).zip(&indexes) {
            assert_eq!(map.index_of(height), Some(*index));
        }
        assert_eq!(map.index_of(100), None);
        assert_eq!(map.index_of(u64::MAX), None);
        for (index, subtree) in (0..).zip(leaves.chunks_exact(8)) {
            assert_eq!(map.node(3, index), Some(root(subtree)));
        }
        assert_eq!((map.node(3, 12), map.node(64, 0), map.node(0, u64::MAX)), (None, None, None));
    }
}
