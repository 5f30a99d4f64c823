//! The tree itself: its nodes lie in two slabs and refer to each other by number.
//!
//! A node stays where it is: an update computes new contents for the nodes above the keys that it changes, and numbers for
//! the nodes that it adds ([`Smt::plan`]); [`Smt::apply`] writes them. In between the tree is as it was, so a block's effect
//! can be computed, checked and dropped without touching the state. Updates can be planned on top of others that are not
//! applied yet. The nodes that a removal frees form a linked list in each slab, and later updates take from there.

use std::sync::OnceLock;

use foldhash::fast::FixedState;
use hashbrown::HashMap;

use super::plan::plan;
use super::{Leaf, PlaceInTree, StateProof, bit};
use crate::hash::Hash;
use crate::slab::Slab;

/// How many keys are set at a time.
const PART: usize = 1 << 16;

/// Where a subtree's first node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place(u32);

/// The same, told apart.
#[derive(Clone, Copy)]
pub(super) enum Node {
    Empty,
    Leaf(u32),
    Branch(u32),
}

impl Place {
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

/// A subtree with its hash. The hash stands beside the number and not in the node: to hash a branch anew, the side that did
/// not change need not be fetched from memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Subtree {
    pub hash: Hash,
    pub place: Place,
}

pub(super) const NOTHING: Subtree = Subtree { hash: Hash::ZERO, place: Place::EMPTY };

/// Left and right.
pub(super) type Branch = [Subtree; 2];

/// Where a slab's next node goes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Space {
    /// The slab's length.
    pub length: u32,
    /// The head of its list of free nodes.
    pub free: Option<u32>,
}

/// A tree.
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
        Self { root: NOTHING, branches: Slab::default(), leaves: Slab::default(), space: Default::default() }
    }
}

/// What an update of a tree will write.
#[derive(Clone, Debug)]
pub struct TreeUpdate {
    /// The root hash that it was planned on.
    pub(super) before: Hash,
    pub(super) root: Subtree,
    pub(super) branches: Vec<(u32, Branch)>,
    pub(super) leaves: Vec<(u32, Leaf)>,
    pub(super) space: [Space; 2],
    /// Where a node stands in `branches` and `leaves`, by its place. Made when another update is planned on top.
    pub(super) found: OnceLock<HashMap<u32, u32, FixedState>>,
}

impl TreeUpdate {
    /// The root hash once it is applied.
    pub fn root(&self) -> Hash {
        self.root.hash
    }

    fn found(&self, place: Place) -> Option<usize> {
        let found = self.found.get_or_init(|| {
            let branches = (0..).zip(&self.branches).map(|(at, (number, _))| (Place::branch(*number).0, at));
            let leaves = (0..).zip(&self.leaves).map(|(at, (number, _))| (Place::leaf(*number).0, at));
            branches.chain(leaves).collect()
        });
        found.get(&place.0).map(|at| *at as usize)
    }
}

impl Smt {
    /// The root hash; zero for the empty tree.
    pub fn root(&self) -> Hash {
        self.root.hash
    }

    /// What is under `key`, with the hashes that lead from there to the root.
    pub fn prove(&self, key: &Hash) -> StateProof {
        let mut siblings = Vec::new();
        let mut place = self.root.place;
        let end = loop {
            match place.node() {
                Node::Empty => break PlaceInTree::Empty,
                Node::Leaf(number) => match *self.leaves.at(number) {
                    Leaf { key: found, value, .. } if found == *key => break PlaceInTree::Value(value),
                    Leaf { key, value, .. } => break PlaceInTree::Other { key, value },
                },
                Node::Branch(number) => {
                    let [left, right] = self.branches.at(number);
                    let (next, sibling) = if bit(key, siblings.len()) { (right, left) } else { (left, right) };
                    siblings.push(sibling.hash);
                    place = next.place;
                }
            }
        };
        siblings.reverse();
        StateProof { end, siblings }
    }

    /// Sets or removes these leaves. Of a key given twice the last counts.
    pub fn set(&mut self, changes: Vec<impl Into<Leaf>>) {
        let changes = in_order(changes);
        // Not all of a large tree at once: what is planned is in memory twice.
        for part in changes.chunks(PART) {
            let update = plan(View { tree: self, under: &[] }, part);
            self.apply(update);
        }
    }

    /// What [`Smt::set`] would write after these updates (the oldest first) are applied.
    #[must_use]
    pub fn plan(&self, under: &[&TreeUpdate], changes: Vec<impl Into<Leaf>>) -> TreeUpdate {
        plan(View { tree: self, under }, &in_order(changes))
    }

    /// Up to `limit` leaves from the key `from` on, in key order, after these updates are applied.
    pub fn leaves_from(&self, under: &[&TreeUpdate], from: &Hash, limit: usize) -> Vec<Leaf> {
        let (view, mut leaves) = (View { tree: self, under }, Vec::new());
        // A subtree with its depth, and whether it is on the path of `from`.
        let mut stack = vec![(view.root().place, 0, true)];
        while let Some((place, depth, is_on_path)) = stack.pop().filter(|_| leaves.len() < limit) {
            match place.node() {
                Node::Empty => {}
                Node::Leaf(number) => leaves.extend(Some(view.leaf(number)).filter(|leaf| leaf.key >= *from)),
                Node::Branch(number) => {
                    let ([left, right], goes_right) = (view.branch(number), is_on_path && bit(from, depth));
                    stack.push((right.place, depth + 1, goes_right));
                    if !goes_right {
                        stack.push((left.place, depth + 1, is_on_path));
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
    under: &'a [&'a TreeUpdate],
}

impl View<'_> {
    pub fn space(&self) -> [Space; 2] {
        self.under.last().map_or(self.tree.space, |update| update.space)
    }

    pub fn root(&self) -> Subtree {
        self.under.last().map_or(self.tree.root, |update| update.root)
    }

    #[inline]
    pub fn branch(&self, number: u32) -> Branch {
        let newer = self
            .under
            .iter()
            .rev()
            .find_map(|update| update.found(Place::branch(number)).map(|at| update.branches[at].1));
        newer.unwrap_or_else(|| *self.tree.branches.at(number))
    }

    #[inline]
    pub fn leaf(&self, number: u32) -> Leaf {
        let newer =
            self.under.iter().rev().find_map(|update| update.found(Place::leaf(number)).map(|at| update.leaves[at].1));
        newer.unwrap_or_else(|| *self.tree.leaves.at(number))
    }
}

/// Ordered by key, each key once. Of a key given twice the last counts.
fn in_order(changes: Vec<impl Into<Leaf>>) -> Vec<Leaf> {
    let mut changes: Vec<Leaf> = changes.into_iter().map(Into::into).collect();
    changes.reverse();
    changes.sort_by_key(|leaf| leaf.key);
    changes.dedup_by_key(|leaf| leaf.key);
    changes
}
