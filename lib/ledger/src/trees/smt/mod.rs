//! The state tree: a compact sparse Merkle tree over 256-bit keys.
//!
//! An empty subtree hashes to 32 zero bytes. A subtree with one key is that leaf, at any depth: SHA-256(0x00 ‖ key ‖
//! SHA-256(value)). Any other is SHA-256(0x01 ‖ left ‖ right), split by the key's next bit, most significant first. The
//! root therefore depends only on the contents, not on the insertion order.
//!
//! An update touches only the paths of the keys that it changes.

mod order;
mod plan;
mod tree;
mod update;

pub use tree::Smt;
pub use update::TreeUpdate;

use crate::hash::Hash;

/// A leaf, or a change of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leaf {
    /// Its key.
    pub key: Hash,
    /// The hash of its value.
    pub value: Hash,
    /// Not hashed.
    pub kind: LeafKind,
}

/// Tells the backfill how to treat a leaf whose value may have been evicted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeafKind {
    /// To be blinded.
    Plain,
    /// To be removed.
    FinishedHold,
    /// To be left alone.
    Blinded,
    /// Only in a change: removes the key, if present.
    Removed,
}

impl Leaf {
    /// The change that removes a key.
    pub fn removed(key: Hash) -> Self {
        Self { key, value: Hash::ZERO, kind: LeafKind::Removed }
    }
}

impl From<(Hash, Hash)> for Leaf {
    fn from((key, value): (Hash, Hash)) -> Self {
        Self { key, value, kind: LeafKind::Plain }
    }
}

/// The node at which a key's path ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlaceInTree {
    /// The key, with the SHA-256 of its value.
    Value(Hash),
    /// A different key, alone in the subtree, which proves the queried key absent.
    Other {
        /// That key.
        key: Hash,
        /// The SHA-256 of its value.
        value: Hash,
    },
    /// An empty subtree, which proves the key absent.
    Empty,
}

/// A proof of a key's value or absence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateProof {
    /// The node at the end of the key's path.
    pub end: PlaceInTree,
    /// Roots of the sibling subtrees from there up to the root, zero for empty ones.
    pub siblings: Vec<Hash>,
}

/// The reason why a state proof is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StateProofError {
    /// More hashes than a key has bits.
    #[error("a state proof can have at most 256 hashes, but this one has {0}")]
    TooLong(usize),
    /// The other leaf has the queried key, or is not on its path.
    #[error("the other leaf is not on this key's path")]
    Elsewhere,
}

impl StateProof {
    /// The state root that this proof leads to, for `key`. The caller compares it with one that it trusts.
    ///
    /// # Errors
    /// The proof is malformed.
    pub fn root(&self, key: &Hash) -> Result<Hash, StateProofError> {
        let depth = self.siblings.len();
        if depth > 256 {
            return Err(StateProofError::TooLong(depth));
        }
        let mut hash = match &self.end {
            PlaceInTree::Value(value) => leaf_hash(key, value),
            PlaceInTree::Empty => Hash::ZERO,
            PlaceInTree::Other { key: other, value } => {
                if other == key || (0..depth).any(|at| bit(other, at) != bit(key, at)) {
                    return Err(StateProofError::Elsewhere);
                }
                leaf_hash(other, value)
            }
        };
        for (sibling, at) in self.siblings.iter().zip((0..depth).rev()) {
            hash = if bit(key, at) { branch_hash(sibling, &hash) } else { branch_hash(&hash, sibling) };
        }
        Ok(hash)
    }
}

/// Hash of a subtree with this key alone.
fn leaf_hash(key: &Hash, value: &Hash) -> Hash {
    Hash::of(&leaf_parts(key, value))
}

fn branch_hash(left: &Hash, right: &Hash) -> Hash {
    Hash::of(&branch_parts(left, right))
}

#[inline]
fn leaf_parts<'a>(key: &'a Hash, value: &'a Hash) -> [&'a [u8]; 3] {
    [&[0], &key.0, &value.0]
}

#[inline]
fn branch_parts<'a>(left: &'a Hash, right: &'a Hash) -> [&'a [u8]; 3] {
    [&[1], &left.0, &right.0]
}

#[inline]
fn bit(key: &Hash, depth: usize) -> bool {
    key.0[depth / 8] & (0x80 >> (depth % 8)) != 0
}
