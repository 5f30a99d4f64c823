//! The storage of the state tree: two slabs of nodes that refer to each other by number.
//!
//! Nodes never move. [`Smt::plan`] computes new contents for the nodes above the changed keys, and numbers for new
//! nodes; [`Smt::apply`] writes them. In between the tree is unchanged, so a block's effect can be computed, checked
//! and discarded without touching the state. Updates can be planned on top of unapplied ones. Freed nodes form a linked
//! list in each slab, for later updates to reuse.

use super::order::sorted_unique;
use super::plan::plan;
use super::update::{NOT_WRITTEN, Space, TreeUpdate, View};
use super::{Leaf, PlaceInTree, StateProof, bit};
use crate::collections::slab::Slab;
use crate::hash::Hash;

/// The batch size of [`Smt::set`].
const KEYS_PER_UPDATE: usize = 1 << 16;

/// A packed reference to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NodeRef(u32);

/// An unpacked [`NodeRef`].
#[derive(Clone, Copy)]
pub(super) enum Node {
    Empty,
    Leaf(u32),
    Branch(u32),
}

impl NodeRef {
    const LEAF: u32 = 1 << 31;
    const EMPTY: Self = Self(u32::MAX);

    #[inline]
    pub fn leaf(number: u32) -> Self {
        assert!(number < Self::LEAF - 1, "more leaves than numbers");
        Self(number | Self::LEAF)
    }

    #[inline]
    pub fn branch(number: u32) -> Self {
        assert!(number < Self::LEAF, "more branches than numbers");
        Self(number)
    }

    /// The number of a leaf or branch.
    #[inline]
    pub fn number(self) -> u32 {
        self.0 & !Self::LEAF
    }

    #[inline]
    pub fn is_branch(self) -> bool {
        self.0 & Self::LEAF == 0
    }

    #[inline]
    pub fn node(self) -> Node {
        match self {
            Self::EMPTY => Node::Empty,
            Self(number) if number & Self::LEAF != 0 => Node::Leaf(number & !Self::LEAF),
            Self(number) => Node::Branch(number),
        }
    }
}

/// A subtree with its hash. The hash is stored in the parent, so rehashing a branch does not load its unchanged child.
#[derive(Clone, Copy, Debug)]
pub(super) struct Subtree {
    pub hash: Hash,
    pub node_ref: NodeRef,
}

pub(super) const EMPTY: Subtree = Subtree { hash: Hash::ZERO, node_ref: NodeRef::EMPTY };

/// Left and right.
pub(super) type Branch = [Subtree; 2];

/// A sparse Merkle tree.
#[derive(Clone, Debug)]
pub struct Smt {
    pub(super) root: Subtree,
    pub(super) branches: Slab<Branch>,
    pub(super) leaves: Slab<Leaf>,
    /// For branches and for leaves.
    pub(super) space: [Space; 2],
}

impl Default for Smt {
    fn default() -> Self {
        Self { root: EMPTY, branches: Slab::default(), leaves: Slab::default(), space: Default::default() }
    }
}

impl Smt {
    /// The root hash; zero for the empty tree.
    pub fn root(&self) -> Hash {
        self.root.hash
    }

    /// Proves the value or absence of `key`.
    pub fn prove(&self, key: &Hash) -> StateProof {
        let mut siblings = Vec::new();
        let mut node_ref = self.root.node_ref;
        let end = loop {
            match node_ref.node() {
                Node::Empty => break PlaceInTree::Empty,
                Node::Leaf(number) => match *self.leaves.at(number) {
                    Leaf { key: found, value, .. } if found == *key => break PlaceInTree::Value(value),
                    Leaf { key, value, .. } => break PlaceInTree::Other { key, value },
                },
                Node::Branch(number) => {
                    let [left, right] = self.branches.at(number);
                    let (next, sibling) = if bit(key, siblings.len()) { (right, left) } else { (left, right) };
                    siblings.push(sibling.hash);
                    node_ref = next.node_ref;
                }
            }
        };
        siblings.reverse();
        StateProof { end, siblings }
    }

    /// Sets or removes these leaves. The last change to a key wins.
    pub fn set(&mut self, changes: Vec<impl Into<Leaf>>) {
        let changes: Vec<Leaf> = changes.into_iter().map(Into::into).collect();
        // In batches, because a planned node is in memory twice.
        for part in sorted_unique(&changes).chunks(KEYS_PER_UPDATE) {
            let update = plan(View::new(self, &[]), part.iter().map(|change| changes[change.position()]).collect());
            self.apply(update);
        }
    }

    /// Plans [`Smt::set`] on top of the unapplied updates `parents` (oldest first).
    #[must_use]
    pub fn plan(&self, parents: &[&TreeUpdate], changes: Vec<impl Into<Leaf>>) -> TreeUpdate {
        plan(View::new(self, parents), changes.into_iter().map(Into::into).collect())
    }

    /// Up to `limit` leaves from the key `from` on, in key order, after these updates are applied.
    pub fn leaves_from(&self, parents: &[&TreeUpdate], from: &Hash, limit: usize) -> Vec<Leaf> {
        let view = View::new(self, parents);
        let mut leaves = Vec::new();
        // A subtree with its depth, and whether it is on the path of `from`.
        let mut stack = vec![(view.root(), 0, true)];
        while leaves.len() < limit {
            let Some((child, depth, is_on_path)) = stack.pop() else { break };
            match child.subtree.node_ref.node() {
                Node::Empty => {}
                Node::Leaf(number) => {
                    leaves.extend(Some(*view.leaf(number, child.origin)).filter(|leaf| leaf.key >= *from));
                }
                Node::Branch(number) => {
                    let branch = view.branch(number, child.origin);
                    let goes_right = is_on_path && bit(from, depth);
                    stack.push((branch.child(1), depth + 1, goes_right));
                    if !goes_right {
                        stack.push((branch.child(0), depth + 1, is_on_path));
                    }
                }
            }
        }
        leaves
    }

    /// The lengths of both slabs.
    #[cfg(feature = "testing")]
    pub fn allocated(&self) -> (usize, usize) {
        (self.branches.len(), self.leaves.len())
    }

    /// Writes an update.
    ///
    /// # Panics
    /// If it was planned on another tree.
    pub fn apply(&mut self, update: TreeUpdate) {
        assert_eq!(update.before, self.root.hash, "planned on this tree");
        self.root = update.root.subtree;
        self.space = update.space;
        for branch in &update.branches {
            self.branches.put(branch.number, branch.sides);
        }
        assert_eq!(self.branches.len(), self.space[0].length as usize, "each branch has its number");
        // New leaves are not in order of their numbers.
        for _ in self.leaves.len()..self.space[1].length as usize {
            self.leaves.push(Leaf::removed(Hash::ZERO));
        }
        for (number, leaf) in update.leaf_numbers.iter().zip(&update.leaves) {
            if *number != NOT_WRITTEN {
                *self.leaves.at_mut(*number) = *leaf;
            }
        }
    }
}
