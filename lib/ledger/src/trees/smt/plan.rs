//! Computes an update of the state tree without changing it.
//!
//! With many keys, nearly every node that an update reads is a cache miss. So it reads breadth-first: the loads at one
//! depth are independent, and the CPU overlaps them. So are the hashes, which are computed as a batch.

use std::ops::Range;

use super::order::{ChangeRef, count_left, sorted_unique};
use super::tree::{Branch, EMPTY, Node, NodeRef, Subtree};
use super::update::{Child, NOT_WRITTEN, Origin, PlannedBranch, Space, TreeUpdate, View};
use super::{Leaf, LeafKind, bit, branch_hash, branch_parts, leaf_parts};
use crate::collections::prefetch::{self, PER_PASS};
use crate::hash::Hash;

/// The usual depth of a tree of a hundred million keys.
const DEPTHS: usize = 32;
const NO_CHILD: Child = Child { subtree: EMPTY, origin: Origin::APPLIED };

/// The last change to a key wins.
pub(super) fn plan(view: View<'_>, changes: Vec<Leaf>) -> TreeUpdate {
    let mut plan = Plan::new(view, changes);
    let before = view.root();
    let root = plan.run(before);
    plan.link_freed();
    let Plan { generation, branches, changes, leaf_numbers, branch_space, leaf_space, .. } = plan;
    TreeUpdate {
        generation,
        before: before.subtree.hash,
        root,
        branches,
        leaves: changes,
        leaf_numbers,
        space: [branch_space, leaf_space],
    }
}

/// A place in the tree with changed keys below it.
#[derive(Clone, Copy)]
struct Place {
    /// Those changes, as a range of [`Plan::order`].
    start: u32,
    end: u32,
    /// The position of its parent in [`Plan::branches`], and the side of it. Unused for the root.
    parent: u32,
    side: u8,
    depth: u16,
}

impl Place {
    fn changes(&self) -> Range<usize> {
        self.start as usize..self.end as usize
    }
}

/// An existing leaf.
#[derive(Clone, Copy)]
struct OldLeaf<'a> {
    number: u32,
    key: &'a Hash,
    child: Child,
}

/// An update that is being planned.
struct Plan<'a> {
    view: View<'a>,
    generation: u32,
    changes: Vec<Leaf>,
    /// The leaf hash of each change.
    hashes: Vec<Hash>,
    /// The node number of each change.
    leaf_numbers: Vec<u32>,
    order: Vec<ChangeRef>,
    branches: Vec<PlannedBranch>,
    branch_space: Space,
    leaf_space: Space,
    /// Positions in `branches` of the branches that collapse.
    freed_branches: Vec<usize>,
    /// Positions in `changes` of the removals of existing leaves.
    freed_leaves: Vec<usize>,
}

impl<'a> Plan<'a> {
    fn new(view: View<'a>, changes: Vec<Leaf>) -> Self {
        let [branch_space, leaf_space] = view.space();
        let mut hashes = Vec::with_capacity(changes.len());
        Hash::of_each(changes.iter().map(|leaf| leaf_parts(&leaf.key, &leaf.value)), &mut hashes);
        // The paths of random keys part at the depth log2(changes), and end just below log2(leaves).
        let own_branches = 2 + (leaf_space.length as usize / changes.len().max(1)).max(1).ilog2() as usize;
        Self {
            view,
            generation: view.next_generation(),
            hashes,
            leaf_numbers: vec![NOT_WRITTEN; changes.len()],
            order: sorted_unique(&changes),
            branches: Vec::with_capacity(((changes.len() + 1) * own_branches).min(branch_space.length as usize)),
            changes,
            branch_space,
            leaf_space,
            freed_branches: Vec::new(),
            freed_leaves: Vec::new(),
        }
    }

    /// Returns the new root.
    fn run(&mut self, root: Child) -> Child {
        if self.order.is_empty() {
            return root;
        }
        let Node::Branch(number) = root.subtree.node_ref.node() else {
            return self.grow(self.old(root), 0..self.order.len(), 0);
        };
        self.branches.push(self.view.branch(number, root.origin));
        let mut places = Vec::with_capacity(self.branches.capacity());
        places.push(Place { start: 0, end: self.order.len() as u32, parent: 0, side: 0, depth: 0 });
        let mut depths = Vec::with_capacity(DEPTHS);
        for ends in self.descend(&mut places, &mut depths).chunks(PER_PASS) {
            let olds = ends.iter().filter_map(|end| self.old(self.child_at(end)));
            prefetch::load(olds.map(|old| old.key.0[0] ^ old.key.0[31]));
            let changes = ends.iter().map(|end| self.order[end.start as usize].position());
            prefetch::load(
                changes.map(|at| self.changes[at].key.0[0] ^ self.changes[at].kind as u8 ^ self.hashes[at].0[0]),
            );
            for end in ends {
                let is_replaced = self.try_replace(end);
                if !is_replaced {
                    let grown = self.grow(self.old(self.child_at(end)), end.changes(), end.depth.into());
                    self.set_child_at(end, grown);
                }
            }
        }
        let mut hashes = Vec::with_capacity(self.order.len().min(PER_PASS));
        for depth in depths.into_iter().skip(1).rev() {
            for start in depth.clone().step_by(PER_PASS) {
                let branches = &self.branches[start..depth.end.min(start + PER_PASS)];
                let sides = branches.iter().map(|branch| &branch.sides);
                Hash::of_each(sides.map(|[left, right]| branch_parts(&left.hash, &right.hash)), &mut hashes);
                for (at, hash) in (start..).zip(hashes.drain(..)) {
                    let child = self.rehashed(at, hash);
                    self.set_child_at(&places[at], child);
                }
            }
        }
        self.rehashed(0, hash_of(&self.branches[0].sides))
    }

    /// Appends all branches above changed keys, breadth-first: `branches[n]` is at `places[n]`. Records the range of
    /// each depth in `depths`, and returns the leaves and empty subtrees at which the paths end.
    fn descend(&mut self, places: &mut Vec<Place>, depths: &mut Vec<Range<usize>>) -> Vec<Place> {
        let mut ends = Vec::with_capacity(self.order.len());
        let mut level = 0..1;
        let mut sources = Vec::with_capacity(self.order.len().min(PER_PASS));
        while !level.is_empty() {
            depths.push(level.clone());
            for parent in level.clone() {
                let place @ Place { start, end, depth, .. } = places[parent];
                let split = start + count_left(&self.order[place.changes()], &self.changes, depth.into()) as u32;
                for (side, start, end) in [(0, start, split), (1, split, end)] {
                    if start < end {
                        let is_branch = self.branches[parent].sides[usize::from(side)].node_ref.is_branch();
                        let list = if is_branch { &mut *places } else { &mut ends };
                        list.push(Place { start, end, parent: parent as u32, side, depth: depth + 1 });
                    }
                }
            }
            level = level.end..places.len();
            for places in places[level.clone()].chunks(PER_PASS) {
                let children = places.iter().map(|place| self.child_at(place));
                sources.extend(children.map(|child| self.view.source(child.subtree.node_ref.number(), child.origin)));
                prefetch::load(sources.iter().map(|source| source.sides[0].hash.0[0] ^ source.sides[1].hash.0[31]));
                self.branches.extend(sources.drain(..).map(|source| self.view.read(source)));
            }
        }
        ends
    }

    #[inline]
    fn child_at(&self, place: &Place) -> Child {
        self.branches[place.parent as usize].child(place.side.into())
    }

    #[inline]
    fn set_child_at(&mut self, place: &Place, child: Child) {
        self.branches[place.parent as usize].set_child(place.side.into(), child);
    }

    /// Handles the common case of [`Plan::grow`]: the only change at this place is a new value for its leaf.
    #[inline]
    fn try_replace(&mut self, end: &Place) -> bool {
        let (Some(old), [change]) = (self.old(self.child_at(end)), &self.order[end.changes()]) else { return false };
        let at = change.position();
        let is_replaced = self.changes[at].key == *old.key && self.changes[at].kind != LeafKind::Removed;
        if is_replaced {
            let leaf = self.leaf(old.number, at);
            self.set_child_at(end, leaf);
        }
        is_replaced
    }

    /// Returns what replaces the existing branch at this position, given its new hash.
    #[inline]
    fn rehashed(&mut self, at: usize, hash: Hash) -> Child {
        let branch = &self.branches[at];
        if !self.freed_leaves.is_empty()
            && let Some(side) = collapsed(&branch.sides)
        {
            self.freed_branches.push(at);
            return branch.child(side);
        }
        Child { subtree: Subtree { hash, node_ref: NodeRef::branch(branch.number) }, origin: self.origin(at) }
    }

    /// Puts the freed nodes on the free lists. This comes last, so that an update writes no node twice.
    fn link_freed(&mut self) {
        for at in std::mem::take(&mut self.freed_branches) {
            let freed = (self.branches[at].number, self.origin(at));
            self.branches[at].sides[0].hash = link(self.branch_space.free.replace(freed));
        }
        for at in std::mem::take(&mut self.freed_leaves) {
            let freed = (self.leaf_numbers[at], self.origin(at));
            self.changes[at].key = link(self.leaf_space.free.replace(freed));
        }
    }

    #[inline]
    fn old(&self, child: Child) -> Option<OldLeaf<'a>> {
        match child.subtree.node_ref.node() {
            Node::Leaf(number) => Some(OldLeaf { number, key: &self.view.leaf(number, child.origin).key, child }),
            Node::Empty | Node::Branch(_) => None,
        }
    }

    /// Builds the subtree at this depth from at most one existing leaf and this range of `order`.
    fn grow(&mut self, old: Option<OldLeaf<'_>>, changes: Range<usize>, depth: usize) -> Child {
        match (old, &self.order[changes.clone()]) {
            (None, []) => NO_CHILD,
            (Some(old), []) => old.child,
            (Some(old), &[change]) if *old.key == self.changes[change.position()].key => {
                let leaf = self.leaf(old.number, change.position());
                if self.changes[change.position()].kind != LeafKind::Removed {
                    return leaf;
                }
                self.freed_leaves.push(change.position());
                NO_CHILD
            }
            (None, [change]) if self.changes[change.position()].kind == LeafKind::Removed => NO_CHILD,
            (None, &[change]) => {
                let number = self.leaf_space.take(|free, origin| self.view.leaf(free, origin).key);
                self.leaf(number, change.position())
            }
            (_, order) => {
                let (old_left, old_right) = match old {
                    Some(old) if bit(old.key, depth) => (None, Some(old)),
                    left => (left, None),
                };
                let split = changes.start + count_left(order, &self.changes, depth);
                let left = self.grow(old_left, changes.start..split, depth + 1);
                let right = self.grow(old_right, split..changes.end, depth + 1);
                let sides = [left.subtree, right.subtree];
                if let Some(side) = collapsed(&sides) {
                    return [left, right][side];
                }
                let number = self.branch_space.take(|free, origin| self.view.branch(free, origin).sides[0].hash);
                let origin = self.origin(self.branches.len());
                self.branches.push(PlannedBranch { number, sides, origins: [left.origin, right.origin] });
                Child { subtree: Subtree { hash: hash_of(&sides), node_ref: NodeRef::branch(number) }, origin }
            }
        }
    }

    /// Writes the change at this position to the leaf with this number.
    #[inline]
    fn leaf(&mut self, number: u32, at: usize) -> Child {
        self.leaf_numbers[at] = number;
        Child { subtree: Subtree { hash: self.hashes[at], node_ref: NodeRef::leaf(number) }, origin: self.origin(at) }
    }

    #[inline]
    fn origin(&self, position: usize) -> Origin {
        Origin { generation: self.generation, position: position as u32 }
    }
}

/// Returns the side that replaces a branch with fewer than two keys below it.
fn collapsed([left, right]: &Branch) -> Option<usize> {
    match (left.node_ref.node(), right.node_ref.node()) {
        (Node::Empty, Node::Empty | Node::Leaf(_)) => Some(1),
        (Node::Leaf(_), Node::Empty) => Some(0),
        _ => None,
    }
}

impl Space {
    /// Allocates a node number. `link_in` reads the [`link`] in a free node.
    fn take(&mut self, link_in: impl FnOnce(u32, Origin) -> Hash) -> u32 {
        let Some((number, origin)) = self.free else {
            self.length += 1;
            return self.length - 1;
        };
        self.free = linked(link_in(number, origin));
        number
    }
}

/// A link of a free list, kept in a hash of the free node.
fn link(next: Option<(u32, Origin)>) -> Hash {
    let (number, Origin { generation, position }) = next.unwrap_or((u32::MAX, Origin::APPLIED));
    let mut hash = Hash::ZERO;
    hash.0[..12].copy_from_slice([number, generation, position].map(u32::to_be_bytes).as_flattened());
    hash
}

fn linked(hash: Hash) -> Option<(u32, Origin)> {
    let [number, generation, position] = std::array::from_fn(|at| u32::from_be_bytes(hash.0.as_chunks().0[at]));
    (number != u32::MAX).then_some((number, Origin { generation, position }))
}

fn hash_of([left, right]: &Branch) -> Hash {
    branch_hash(&left.hash, &right.hash)
}
