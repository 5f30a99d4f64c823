//! The Merkle tree over a block's movements (feature level 4), from which one account's part of a request is proven.
//!
//! A leaf has all movements of one account in one entry, so a receipt cannot withhold any. The root takes the place of
//! the blinding hash in the header, where programs of level 3 see an opaque hash: they still read every block and verify
//! its other proofs.
//!
//! This is not the tree of RFC 6962, whose proofs state a position and a size. Those would count a payment's parties.

mod leaf;

use std::hash::{DefaultHasher, Hasher};
use std::ops::Range;

pub use self::leaf::{MovementLeaf, MovementRecord, Subject};
use self::leaf::{for_each_movement, put_account, put_entry_subject, put_movement};
use super::blinding::{Blinding, Salt};
use super::merkle::Levels;
use crate::chain::block::{Block, Entry};
use crate::hash::Hash;
use crate::money::holds::Pending;
use crate::money::outcome::Outcome;
use crate::money::request::{Operation, Request};
use crate::money::verb::Verb;
use crate::names::{Account, RequestId};

/// The feature level from which blocks commit to their movements.
pub const LEVEL_MOVEMENTS: u32 = 4;

const LEAF_TAG: &[u8] = &[2];
const NODE_TAG: &[u8] = &[3];
/// Trees of up to eight leaves look alike, so that the length of a path does not show whether a purchase had a fee.
const DEPTH_MIN: u8 = 3;

impl Verb {
    /// Whether its committed entries have leaves. Every other payment states its one movement in full.
    pub fn has_movement_leaves(self) -> bool {
        matches!(self, Self::Linked | Self::Post | Self::Void | Self::Reverse | Self::Transaction)
    }
}

impl Entry {
    /// Whether its movements are in the movement tree, if its block has one.
    pub fn has_movement_leaves(&self) -> bool {
        has_leaves(&self.request, self.outcome)
    }
}

#[inline]
pub(crate) fn has_leaves(request: &Request, outcome: Outcome) -> bool {
    request.operation.kind().has_movement_leaves() && outcome == Outcome::Committed
}

impl Block {
    /// The root of its movement tree, as its header claims. `None` if it has no such tree.
    pub fn movement_root(&self) -> Option<Hash> {
        let blinding = self.blinding?;
        self.header.blinding_hash.filter(|hash| *hash != blinding.hash())
    }
}

/// The proof that a leaf is in a movement tree.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MovementPath {
    /// The leaf's salt.
    pub salt: Salt,
    /// Nearest first. The last one is the block's blinding hash.
    pub siblings: Vec<Hash>,
}

impl MovementPath {
    /// A path as a receipt states it.
    pub fn new(salt: Salt, siblings: Vec<Hash>) -> Self {
        Self { salt, siblings }
    }

    /// The root to which it leads from this leaf.
    pub fn root(&self, leaf: &MovementLeaf) -> Hash {
        let start = Hash::of(&[LEAF_TAG, &self.salt.0, &leaf.encode()]);
        self.siblings.iter().fold(start, |hash, sibling| Hash::of(&node(&hash, sibling)))
    }
}

/// The hashes of a movement tree, from which the proof of any leaf is read.
#[derive(Clone, Debug)]
pub struct MovementPaths {
    blinding: Blinding,
    levels: Levels,
    /// Of each leaf. Its hash cannot be used to find it, because its salt depends on its position.
    fingerprints: Vec<u64>,
}

impl MovementPaths {
    /// The proof of a leaf, if the tree has it.
    pub fn path(&self, leaf: &MovementLeaf) -> Option<MovementPath> {
        let bytes = leaf.encode();
        let wanted = fingerprint(&bytes);
        let candidates = self.fingerprints.iter().enumerate().filter(|(_, found)| **found == wanted);
        let (position, salt) = candidates
            .map(|(position, _)| (position, self.blinding.seed.of_movements().entry_salt(position)))
            .find(|(position, salt)| Hash::of(&[LEAF_TAG, &salt.0, &bytes]) == self.levels.0[0][*position])?;
        let mut siblings = self.levels.path(position);
        siblings.push(self.blinding.hash());
        Some(MovementPath { salt, siblings })
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        self.levels.bytes() + size_of_val(&self.fingerprints[..])
    }
}

fn fingerprint(leaf: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(leaf);
    hasher.finish()
}

/// The leaves of one block, in order.
#[derive(Debug, Default)]
pub struct MovementTree {
    bytes: Vec<u8>,
    leaves: Vec<Range<usize>>,
    /// The encoded movements of the last entry. This and `sides` are kept only for their capacity.
    movements: Vec<u8>,
    /// The payer and the payee of each of those movements.
    sides: Vec<(Account, Range<usize>)>,
}

impl MovementTree {
    /// The tree of a block. `holds` looks up the holds that its single captures and voids have ended.
    pub fn of<'a>(block: &Block, holds: impl Fn(&RequestId) -> Option<&'a Pending>) -> Self {
        let mut tree = Self::default();
        for (index, Entry { request, .. }) in (0..).zip(&block.entries).filter(|(_, entry)| entry.has_movement_leaves())
        {
            tree.push(index, request, request.operation.ended_hold_of_single_verb().and_then(&holds));
        }
        tree
    }

    /// Adds the leaves of a committed request. `hold` is the one that a single capture or void has ended.
    pub(crate) fn push(&mut self, index: u32, request: &Request, hold: Option<&Pending>) {
        let Self { bytes, leaves, movements, sides } = self;
        movements.clear();
        sides.clear();
        for_each_movement(request, hold, |line| {
            let start = movements.len();
            let ids = [line.hold, line.refunds];
            put_movement(movements, (line.kind, line.is_forced), line.accounts(), line.amount, line.memo, ids);
            sides.extend(line.accounts().map(|account| (account.clone(), start..movements.len())));
        });
        // Its entry lacks the accounts, and often the amount, so the receipt of the whole request needs a leaf too.
        if matches!(request.operation, Operation::Post { .. }) {
            let start = bytes.len();
            put_entry_subject(bytes, index, request, Outcome::Committed);
            bytes.extend_from_slice(movements);
            leaves.push(start..bytes.len());
        }
        // The sort is stable, so each account's movements stay in the order of execution.
        sides.sort_by(|(a, _), (b, _)| a.as_str().cmp(b.as_str()));
        for own in sides.chunk_by(|(a, _), (b, _)| a == b) {
            let start = bytes.len();
            put_account(bytes, index, &own[0].0, &request.id, request.date);
            for (_, movement) in own {
                bytes.extend_from_slice(&movements[movement.clone()]);
            }
            leaves.push(start..bytes.len());
        }
    }

    /// The root, unless there are no leaves.
    pub fn root(&self, blinding: &Blinding) -> Option<Hash> {
        (!self.leaves.is_empty()).then(|| self.reduce(blinding, |_| {}))
    }

    /// The proof of a leaf, if the tree has it.
    pub fn path(&self, blinding: &Blinding, leaf: &MovementLeaf) -> Option<MovementPath> {
        self.paths(blinding)?.path(leaf)
    }

    /// The proofs of all leaves, unless there are none.
    pub fn paths(&self, blinding: &Blinding) -> Option<MovementPaths> {
        self.leaves.first()?;
        let mut levels = Vec::new();
        self.reduce(blinding, |level| levels.push(level.to_vec()));
        let fingerprints = self.leaves.iter().map(|leaf| fingerprint(&self.bytes[leaf.clone()])).collect();
        Some(MovementPaths { blinding: *blinding, levels: Levels(levels), fingerprints })
    }

    /// Computes the root, and shows `visit` each level from the leaves up, padded to an even length.
    fn reduce(&self, blinding: &Blinding, mut visit: impl FnMut(&[Hash])) -> Hash {
        let seed = blinding.seed.of_movements();
        let count = self.leaves.len();
        let mut level = Vec::with_capacity(count + 1);
        let mut above = Vec::new();
        let salted = seed.entry_salts_in(0..count, &mut above).zip(&self.leaves);
        Hash::of_each(salted.map(|(salt, leaf)| [LEAF_TAG, salt, &self.bytes[leaf.clone()]]), &mut level);
        let mut depth = 0;
        while level.len() > 1 || depth < DEPTH_MIN {
            if level.len() % 2 == 1 {
                level.push(seed.padding(depth));
            }
            visit(&level);
            above.clear();
            Hash::of_each(level.as_chunks().0.iter().map(|[a, b]| node(a, b)), &mut above);
            std::mem::swap(&mut level, &mut above);
            depth += 1;
        }
        Hash::of(&node(&level[0], &blinding.hash()))
    }
}

/// The hashed parts of a node. The smaller child comes first, so a path needs no position.
fn node<'a>(a: &'a Hash, b: &'a Hash) -> [&'a [u8]; 3] {
    [NODE_TAG, &a.min(b).0, &a.max(b).0]
}
