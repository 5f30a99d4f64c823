//! The storage of the state tree: two slabs of nodes that refer to each other by number.
//!
//! Nodes never move. [`Smt::plan`] computes new contents for the nodes above the changed keys, and numbers for new
//! nodes; [`Smt::apply`] writes them. In between the tree is unchanged, so a block's effect can be computed, checked
//! and discarded without touching the state. Updates can be planned on top of unapplied ones. Freed nodes form a linked
//! list in each slab, for later updates to reuse.

use std::sync::OnceLock;

use foldhash::fast::FixedState;
use hashbrown::HashMap;

use super::plan::plan;
use super::{Leaf, PlaceInTree, StateProof, bit};
use crate::hash::Hash;
use crate::slab::Slab;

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

    pub fn leaf(number: u32) -> Self {
        assert!(number < Self::LEAF - 1, "more leaves than numbers");
        Self(number | Self::LEAF)
    }

    pub fn branch(number: u32) -> Self {
        assert!(number < Self::LEAF, "more branches than numbers");
        Self(number)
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

/// A slab's allocation state.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Space {
    /// The slab's length.
    pub length: u32,
    /// The head of its list of free nodes.
    pub free: Option<u32>,
}

/// A sparse Merkle tree.
#[derive(Clone, Debug)]
pub struct Smt {
    root: Subtree,
    branches: Slab<Branch>,
    leaves: Slab<Leaf>,
    /// For branches and for leaves.
    space: [Space; 2],
}

impl Default for Smt {
    fn default() -> Self {
        Self { root: EMPTY, branches: Slab::default(), leaves: Slab::default(), space: Default::default() }
    }
}

/// The writes of a planned update.
#[derive(Clone, Debug)]
pub struct TreeUpdate {
    /// The root hash that it was planned on.
    pub(super) before: Hash,
    pub(super) root: Subtree,
    pub(super) branches: Vec<(u32, Branch)>,
    pub(super) leaves: Vec<(u32, Leaf)>,
    pub(super) space: [Space; 2],
    /// Maps a [`NodeRef`] to its position in `branches` or `leaves`. Built when another update is planned on top.
    pub(super) positions: OnceLock<HashMap<u32, u32, FixedState>>,
}

impl TreeUpdate {
    /// The root hash once it is applied.
    pub fn root(&self) -> Hash {
        self.root.hash
    }

    fn position(&self, node_ref: NodeRef) -> Option<usize> {
        let positions = self.positions.get_or_init(|| {
            let branches = (0..).zip(&self.branches).map(|(at, (number, _))| (NodeRef::branch(*number).0, at));
            let leaves = (0..).zip(&self.leaves).map(|(at, (number, _))| (NodeRef::leaf(*number).0, at));
            branches.chain(leaves).collect()
        });
        positions.get(&node_ref.0).map(|at| *at as usize)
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
        let changes = sorted_unique(changes);
        // In batches, because a planned node is in memory twice.
        for part in changes.chunks(KEYS_PER_UPDATE) {
            let update = plan(View { tree: self, parents: &[] }, part);
            self.apply(update);
        }
    }

    /// Plans [`Smt::set`] on top of the unapplied updates `parents` (oldest first).
    #[must_use]
    pub fn plan(&self, parents: &[&TreeUpdate], changes: Vec<impl Into<Leaf>>) -> TreeUpdate {
        plan(View { tree: self, parents }, &sorted_unique(changes))
    }

    /// Up to `limit` leaves from the key `from` on, in key order, after these updates are applied.
    pub fn leaves_from(&self, parents: &[&TreeUpdate], from: &Hash, limit: usize) -> Vec<Leaf> {
        let (view, mut leaves) = (View { tree: self, parents }, Vec::new());
        // A subtree with its depth, and whether it is on the path of `from`.
        let mut stack = vec![(view.root().node_ref, 0, true)];
        while let Some((node_ref, depth, is_on_path)) = stack.pop().filter(|_| leaves.len() < limit) {
            match node_ref.node() {
                Node::Empty => {}
                Node::Leaf(number) => leaves.extend(Some(view.leaf(number)).filter(|leaf| leaf.key >= *from)),
                Node::Branch(number) => {
                    let ([left, right], goes_right) = (view.branch(number), is_on_path && bit(from, depth));
                    stack.push((right.node_ref, depth + 1, goes_right));
                    if !goes_right {
                        stack.push((left.node_ref, depth + 1, is_on_path));
                    }
                }
            }
        }
        leaves
    }

    /// The lengths of both slabs.
    #[cfg(test)]
    pub(super) fn allocated(&self) -> (usize, usize) {
        (self.branches.len(), self.leaves.len())
    }

    /// Writes an update.
    ///
    /// # Panics
    /// If it was planned on another tree.
    pub fn apply(&mut self, update: TreeUpdate) {
        assert_eq!(update.before, self.root.hash, "planned on this tree");
        (self.root, self.space) = (update.root, update.space);
        for (number, branch) in update.branches {
            self.branches.put(number, branch);
        }
        for (number, leaf) in update.leaves {
            self.leaves.put(number, leaf);
        }
        assert_eq!(self.branches.len(), self.space[0].length as usize, "each branch has its number");
        assert_eq!(self.leaves.len(), self.space[1].length as usize, "each leaf has its number");
    }
}

/// A tree with updates that are not applied to it yet.
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    tree: &'a Smt,
    parents: &'a [&'a TreeUpdate],
}

impl View<'_> {
    pub fn space(&self) -> [Space; 2] {
        self.parents.last().map_or(self.tree.space, |update| update.space)
    }

    pub fn root(&self) -> Subtree {
        self.parents.last().map_or(self.tree.root, |update| update.root)
    }

    #[inline]
    pub fn branch(&self, number: u32) -> Branch {
        let newer = self
            .parents
            .iter()
            .rev()
            .find_map(|update| update.position(NodeRef::branch(number)).map(|at| update.branches[at].1));
        newer.unwrap_or_else(|| *self.tree.branches.at(number))
    }

    #[inline]
    pub fn leaf(&self, number: u32) -> Leaf {
        let newer = self
            .parents
            .iter()
            .rev()
            .find_map(|update| update.position(NodeRef::leaf(number)).map(|at| update.leaves[at].1));
        newer.unwrap_or_else(|| *self.tree.leaves.at(number))
    }
}

/// Sorts by key, keeping only the last change to each.
fn sorted_unique(changes: Vec<impl Into<Leaf>>) -> Vec<Leaf> {
    let mut changes: Vec<Leaf> = changes.into_iter().map(Into::into).collect();
    changes.reverse();
    changes.sort_by_key(|leaf| leaf.key);
    changes.dedup_by_key(|leaf| leaf.key);
    changes
}
