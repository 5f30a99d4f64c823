//! Computes an update of the state tree without changing it.
//!
//! With many keys, nearly every node that an update reads is a cache miss. So it reads breadth-first: the loads at one
//! depth are independent, and the CPU overlaps them.

use std::ops::Range;
use std::sync::OnceLock;

use super::tree::{Branch, EMPTY, Node, NodeRef, Space, Subtree, TreeUpdate, View};
use super::{Leaf, LeafKind, bit, branch_hash, branch_parts, leaf_parts};
use crate::hash::Hash;

/// The usual depth of a tree of a hundred million keys.
const DEPTHS: usize = 32;

/// `changes` are sorted by key, with each key once.
pub(super) fn plan(view: View<'_>, changes: &[Leaf]) -> TreeUpdate {
    let (mut plan, before) = (Plan::new(view, changes), view.root());
    let root = plan.run(before);
    plan.link_freed();
    let Plan { branches, leaves, branch_space, leaf_space, .. } = plan;
    TreeUpdate {
        before: before.hash,
        root,
        branches,
        leaves,
        space: [branch_space, leaf_space],
        positions: OnceLock::new(),
    }
}

/// A branch above changed keys.
struct Item {
    /// The range of changes below it.
    changes: Range<usize>,
    /// The parent item, and the side of it. Unused for the root.
    parent: usize,
    side: usize,
}

/// A leaf or empty subtree at which the paths of changed keys end.
struct Terminal {
    old: Subtree,
    changes: Range<usize>,
    parent: usize,
    side: usize,
    depth: usize,
}

/// An existing leaf.
#[derive(Clone, Copy)]
struct OldLeaf {
    number: u32,
    key: Hash,
    hash: Hash,
}

/// An update that is being planned.
struct Plan<'a> {
    view: View<'a>,
    /// Sorted by key, each key once.
    changes: &'a [Leaf],
    /// The leaf hash of each change.
    hashes: Vec<Hash>,
    branches: Vec<(u32, Branch)>,
    leaves: Vec<(u32, Leaf)>,
    branch_space: Space,
    leaf_space: Space,
    /// Positions in `branches` of the branches that collapse.
    freed_branches: Vec<usize>,
    /// Numbers of the removed leaves.
    freed_leaves: Vec<u32>,
}

impl<'a> Plan<'a> {
    fn new(view: View<'a>, changes: &'a [Leaf]) -> Self {
        let [branch_space, leaf_space] = view.space();
        let leaves = Vec::with_capacity(changes.len());
        let mut hashes = Vec::with_capacity(changes.len());
        Hash::of_each(changes.iter().map(|leaf| leaf_parts(&leaf.key, &leaf.value)), &mut hashes);
        Self {
            view,
            changes,
            hashes,
            branches: Vec::new(),
            leaves,
            branch_space,
            leaf_space,
            freed_branches: Vec::new(),
            freed_leaves: Vec::new(),
        }
    }

    /// Returns the new root.
    fn run(&mut self, root: Subtree) -> Subtree {
        if self.changes.is_empty() {
            return root;
        }
        let Node::Branch(number) = root.node_ref.node() else {
            return self.grow(self.old(root), 0..self.changes.len(), 0);
        };
        self.branches.push((number, self.view.branch(number)));
        let mut items = vec![Item { changes: 0..self.changes.len(), parent: 0, side: 0 }];
        let mut depths = Vec::with_capacity(DEPTHS);
        let ends = self.descend(&mut items, &mut depths);
        // Loads all leaves first, to overlap the cache misses.
        let olds: Vec<Option<OldLeaf>> = ends.iter().map(|end| self.old(end.old)).collect();
        for (Terminal { changes, parent, side, depth, .. }, old) in ends.into_iter().zip(olds) {
            self.branches[parent].1[side] = self.grow(old, changes, depth);
        }
        // Hashes bottom-up, one depth at a time.
        let mut hashes = Vec::with_capacity(self.changes.len());
        for Range { start, end } in depths.into_iter().skip(1).rev() {
            hashes.clear();
            let branches = self.branches[start..end].iter();
            Hash::of_each(branches.map(|(_, [left, right])| branch_parts(&left.hash, &right.hash)), &mut hashes);
            for (at, hash) in (start..end).zip(&hashes) {
                let Item { parent, side, .. } = items[at];
                self.branches[parent].1[side] = self.subtree(at, *hash);
            }
        }
        self.subtree(0, hash_of(&self.branches[0].1))
    }

    /// Returns the subtree that replaces the existing branch at this position, given its new hash.
    fn subtree(&mut self, at: usize, hash: Hash) -> Subtree {
        let (number, branch) = &self.branches[at];
        let collapsed = collapsed(branch).inspect(|_| self.freed_branches.push(at));
        collapsed.unwrap_or_else(|| Subtree { hash, node_ref: NodeRef::branch(*number) })
    }

    /// Puts the freed nodes on the free lists. This comes last, so that an update writes no node twice.
    fn link_freed(&mut self) {
        for at in self.freed_branches.drain(..) {
            let (number, [left, _]) = &mut self.branches[at];
            left.hash = link(self.branch_space.free.replace(*number));
        }
        for number in self.freed_leaves.drain(..) {
            self.leaves.push((number, Leaf::removed(link(self.leaf_space.free.replace(number)))));
        }
    }

    /// Appends all branches above changed keys, breadth-first: `branches[n]` belongs to `items[n]`. Records the items
    /// of each depth in `depths`, and returns where the paths end.
    fn descend(&mut self, items: &mut Vec<Item>, depths: &mut Vec<Range<usize>>) -> Vec<Terminal> {
        let mut ends = Vec::with_capacity(self.changes.len());
        let mut numbers = Vec::new();
        let (mut begin, mut depth) = (0, 0);
        while begin < items.len() {
            let end = items.len();
            depths.push(begin..end);
            for parent in begin..end {
                let Range { start, end } = items[parent].changes;
                let split = start + self.changes[start..end].partition_point(|leaf| !bit(&leaf.key, depth));
                for (side, changes) in [start..split, split..end].into_iter().enumerate() {
                    let old = self.branches[parent].1[side];
                    match old.node_ref.node() {
                        _ if changes.is_empty() => {}
                        Node::Branch(number) => {
                            numbers.push(number);
                            items.push(Item { changes, parent, side });
                        }
                        Node::Leaf(_) | Node::Empty => {
                            ends.push(Terminal { old, changes, parent, side, depth: depth + 1 })
                        }
                    }
                }
            }
            let view = self.view;
            self.branches.extend(numbers.drain(..).map(|number| (number, view.branch(number))));
            (begin, depth) = (end, depth + 1);
        }
        ends
    }

    fn old(&self, subtree: Subtree) -> Option<OldLeaf> {
        match subtree.node_ref.node() {
            Node::Leaf(number) => Some(OldLeaf { number, key: self.view.leaf(number).key, hash: subtree.hash }),
            Node::Empty | Node::Branch(_) => None,
        }
    }

    /// Builds the subtree at this depth from at most one existing leaf and these changes.
    fn grow(&mut self, old: Option<OldLeaf>, changes: Range<usize>, depth: usize) -> Subtree {
        match (old, changes.len()) {
            (None, 0) => EMPTY,
            (Some(old), 0) => Subtree { hash: old.hash, node_ref: NodeRef::leaf(old.number) },
            (Some(old), 1) if old.key == self.changes[changes.start].key => {
                if self.changes[changes.start].kind == LeafKind::Removed {
                    self.freed_leaves.push(old.number);
                    return EMPTY;
                }
                self.leaf(old.number, changes.start)
            }
            (None, 1) if self.changes[changes.start].kind == LeafKind::Removed => EMPTY,
            (None, 1) => {
                let number = self.leaf_space.take(|free| linked(self.view.leaf(free).key));
                self.leaf(number, changes.start)
            }
            _ => {
                let (old_left, old_right) = match old {
                    Some(old) if bit(&old.key, depth) => (None, Some(old)),
                    left => (left, None),
                };
                let Range { start, end } = changes;
                let split = start + self.changes[start..end].partition_point(|leaf| !bit(&leaf.key, depth));
                let left = self.grow(old_left, start..split, depth + 1);
                let right = self.grow(old_right, split..end, depth + 1);
                let branch = [left, right];
                if let Some(subtree) = collapsed(&branch) {
                    return subtree;
                }
                let number = self.branch_space.take(|free| linked(self.view.branch(free)[0].hash));
                self.branches.push((number, branch));
                Subtree { hash: hash_of(&branch), node_ref: NodeRef::branch(number) }
            }
        }
    }

    fn leaf(&mut self, number: u32, change: usize) -> Subtree {
        self.leaves.push((number, self.changes[change]));
        Subtree { hash: self.hashes[change], node_ref: NodeRef::leaf(number) }
    }
}

/// Returns the replacement for a branch with fewer than two keys below it.
fn collapsed([left, right]: &Branch) -> Option<Subtree> {
    match (left.node_ref.node(), right.node_ref.node()) {
        (Node::Empty, Node::Empty | Node::Leaf(_)) => Some(*right),
        (Node::Leaf(_), Node::Empty) => Some(*left),
        _ => None,
    }
}

impl Space {
    /// Allocates a node number. `next_free` reads the link in a free node.
    fn take(&mut self, next_free: impl FnOnce(u32) -> Option<u32>) -> u32 {
        let Some(number) = self.free else {
            self.length += 1;
            return self.length - 1;
        };
        self.free = next_free(number);
        number
    }
}

/// A link of a free list, kept in a hash of the free node.
fn link(next: Option<u32>) -> Hash {
    let mut hash = Hash::ZERO;
    hash.0[..4].copy_from_slice(&next.unwrap_or(u32::MAX).to_be_bytes());
    hash
}

fn linked(Hash([a, b, c, d, ..]): Hash) -> Option<u32> {
    Some(u32::from_be_bytes([a, b, c, d])).filter(|next| *next != u32::MAX)
}

fn hash_of([left, right]: &Branch) -> Hash {
    branch_hash(&left.hash, &right.hash)
}
