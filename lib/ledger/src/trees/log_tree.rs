//! The log tree: the Merkle tree of RFC 6962 §2.1 over the hashes of all blocks, grown one block at a time.
//!
//! Memory holds only the roots of its complete subtrees (peaks), one per set bit of its size. The [`LogTree::push`]
//! that completes a node returns it once, so that a store can keep them all. A block adds two nodes on average.

use super::merkle::{leaf_hash, node_hash};
use crate::bytes::{DecodeError, Reader};
use crate::hash::Hash;

/// A complete subtree: it covers the leaves `index << level` up to, but not including, `(index + 1) << level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogNode {
    /// Its height above the leaves; 0 for a leaf.
    pub level: u8,
    /// Its position within its level.
    pub index: u64,
    /// Its hash.
    pub hash: Hash,
}

/// The peaks of a log tree, which suffice to append to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogTree {
    size: u64,
    peaks: Vec<Hash>,
}

impl LogTree {
    /// Appends a block. Returns the nodes that it completes, from its leaf upward.
    pub fn push(&mut self, block_hash: Hash) -> Vec<LogNode> {
        let mut node = LogNode { level: 0, index: self.size, hash: leaf_hash(&block_hash.0) };
        let mut completed = vec![node];
        // Carries as in a binary counter: each trailing one is a left sibling of the same size.
        for _ in 0..self.size.trailing_ones() {
            let left = self.peaks.pop().expect("a peak for each bit");
            node = LogNode { level: node.level + 1, index: node.index >> 1, hash: node_hash(&left, &node.hash) };
            completed.push(node);
        }
        self.peaks.push(node.hash);
        self.size += 1;
        completed
    }

    pub(crate) fn encode_peaks(&self, out: &mut Vec<u8>) {
        for peak in &self.peaks {
            out.extend_from_slice(&peak.0);
        }
    }

    /// Reads a tree of `size` blocks: one peak for each set bit.
    pub(crate) fn read_peaks(size: u64, reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let peaks = (0..size.count_ones()).map(|_| reader.array("peak").map(Hash)).collect::<Result<_, _>>()?;
        Ok(Self { size, peaks })
    }

    /// The number of blocks.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size
    }

    /// The root hash; the SHA-256 of the empty string for an empty tree.
    #[must_use]
    pub fn root(&self) -> Hash {
        let right_to_left = self.peaks.iter().rev().copied();
        right_to_left.reduce(|right, left| node_hash(&left, &right)).unwrap_or_else(|| Hash::of(&[]))
    }
}
