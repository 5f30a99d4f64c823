//! A planned update of the state tree, and the tree as it will be after several of them.
//!
//! A planned branch records which update last wrote each of its children, so a read costs the same however many updates
//! are waiting.

use super::Leaf;
use super::tree::{Branch, Smt, Subtree};
use crate::hash::Hash;

/// Where an update wrote a node. Once that update is applied, the node is read from the tree instead.
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    /// See [`TreeUpdate::generation`].
    pub generation: u32,
    /// The position among the update's branches or leaves.
    pub position: u32,
}

impl Origin {
    pub const APPLIED: Self = Self { generation: 0, position: u32::MAX };
}

/// A subtree, and where to read its root.
#[derive(Clone, Copy, Debug)]
pub(super) struct Child {
    pub subtree: Subtree,
    pub origin: Origin,
}

/// The new content of a branch.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlannedBranch {
    pub number: u32,
    pub sides: Branch,
    pub origins: [Origin; 2],
}

impl PlannedBranch {
    #[inline]
    pub fn child(&self, side: usize) -> Child {
        Child { subtree: self.sides[side], origin: self.origins[side] }
    }

    #[inline]
    pub fn set_child(&mut self, side: usize, child: Child) {
        self.sides[side] = child.subtree;
        self.origins[side] = child.origin;
    }
}

/// A slab's allocation state.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Space {
    /// The slab's length.
    pub length: u32,
    /// The head of its list of free nodes.
    pub free: Option<(u32, Origin)>,
}

/// In [`TreeUpdate::leaf_numbers`]: a change that was overridden, or that removes a key which is absent.
pub(super) const NOT_WRITTEN: u32 = u32::MAX;

/// The writes of a planned update.
#[derive(Clone, Debug)]
pub struct TreeUpdate {
    /// One more than that of the update that it was planned on, if any. It may wrap.
    pub(super) generation: u32,
    /// The root hash that it was planned on.
    pub(super) before: Hash,
    pub(super) root: Child,
    pub(super) branches: Vec<PlannedBranch>,
    /// The changes, in the caller's order.
    pub(super) leaves: Vec<Leaf>,
    /// The node number of each of `leaves`, or [`NOT_WRITTEN`].
    pub(super) leaf_numbers: Vec<u32>,
    /// For branches and for leaves.
    pub(super) space: [Space; 2],
}

impl TreeUpdate {
    /// The root hash once it is applied.
    pub fn root(&self) -> Hash {
        self.root.subtree.hash
    }
}

/// Where a branch will be read from.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    number: u32,
    planned: Option<&'a PlannedBranch>,
    /// Only for prefetching: it may belong to another branch.
    pub sides: &'a Branch,
}

/// A tree with updates that are not applied to it yet (oldest first).
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    tree: &'a Smt,
    parents: &'a [&'a TreeUpdate],
    /// The generation of the first parent.
    oldest: u32,
}

impl<'a> View<'a> {
    pub fn new(tree: &'a Smt, parents: &'a [&'a TreeUpdate]) -> Self {
        Self { tree, parents, oldest: parents.first().map_or(0, |update| update.generation) }
    }

    pub fn next_generation(&self) -> u32 {
        self.parents.last().map_or(0, |update| update.generation.wrapping_add(1))
    }

    pub fn space(&self) -> [Space; 2] {
        self.parents.last().map_or(self.tree.space, |update| update.space)
    }

    pub fn root(&self) -> Child {
        self.parents.last().map_or(Child { subtree: self.tree.root, origin: Origin::APPLIED }, |update| update.root)
    }

    #[inline]
    pub fn branch(&self, number: u32, origin: Origin) -> PlannedBranch {
        self.read(self.source(number, origin))
    }

    /// The first half of [`View::branch`], which does not load the branch.
    #[inline]
    pub fn source(&self, number: u32, origin: Origin) -> Source<'a> {
        let planned = self.update(origin).and_then(|update| update.branches.get(origin.position as usize));
        Source { number, planned, sides: planned.map_or_else(|| self.tree.branches.at(number), |branch| &branch.sides) }
    }

    #[inline]
    pub fn read(&self, Source { number, planned, .. }: Source<'_>) -> PlannedBranch {
        match planned {
            Some(planned) if planned.number == number => *planned,
            _ => PlannedBranch { number, sides: *self.tree.branches.at(number), origins: [Origin::APPLIED; 2] },
        }
    }

    #[inline]
    pub fn leaf(&self, number: u32, origin: Origin) -> &'a Leaf {
        let position = origin.position as usize;
        match self.update(origin) {
            Some(update) if update.leaf_numbers.get(position) == Some(&number) => &update.leaves[position],
            _ => self.tree.leaves.at(number),
        }
    }

    /// Generations repeat, so an old origin can name an unrelated update. The callers therefore compare node numbers:
    /// no waiting update has written a node whose origin is old.
    #[inline]
    fn update(&self, origin: Origin) -> Option<&'a TreeUpdate> {
        self.parents.get(origin.generation.wrapping_sub(self.oldest) as usize).copied()
    }
}
