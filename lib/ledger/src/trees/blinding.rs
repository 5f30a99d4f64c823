//! Salts that keep a Merkle proof from disclosing its neighbours (feature level 3).
//!
//! Entries and state leaves hold guessable values, so an unsalted sibling hash can be matched by trying names and
//! amounts. Each block therefore has a secret [`Seed`] in its body. The salts of its entries, and of the state leaves
//! that it changes, derive from that seed, and a proof carries only its own salt. A header holds just a hash of the
//! seed.

use std::fmt;
use std::ops::Range;

use super::smt::{Leaf, LeafKind};
use crate::bytes::{DecodeError, Reader};
use crate::collections::prefetch::PER_PASS;
use crate::hash::Hash;

/// The feature level from which blocks are blinded.
pub const LEVEL_BLINDED: u32 = 3;

const BLINDING_DOMAIN: &[u8] = b"raftbank/blinding/1\n";
const SEED_DOMAIN: &[u8] = b"raftbank/seed/1\n";
const TABLES_DOMAIN: &[u8] = b"raftbank/tables/1\n";
// These are short so that each message fits one SHA-256 block.
const ENTRY_TAG: &[u8] = b"entry";
const STATE_TAG: &[u8] = b"state";
const MOVEMENTS_TAG: &[u8] = b"movements";
const PADDING_TAG: &[u8] = b"padding";
const BLINDED_TAG: &[u8] = b"blinded";

/// A secret from which salts derive. Only those who may read whole blocks may learn it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Seed(pub [u8; 16]);

/// The salt of one entry or state leaf.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Salt(pub [u8; 16]);

/// The part of a blinded block between its header and its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Blinding {
    /// Chosen by the proposer.
    pub seed: Seed,
    /// The first key that the [backfill](crate::BACKFILL_PER_BLOCK) has not reached after this block. `None` once every
    /// leaf of the state is blinded.
    pub cursor: Option<Hash>,
}

impl Seed {
    /// Derives the seed of the block after `previous` from the proposer's secret.
    pub(crate) fn of_block_after(self, previous: &Hash) -> Self {
        Self(halves(Hash::of(&[SEED_DOMAIN, &self.0, &previous.0]))[0])
    }

    /// Derives the salt for [`State::salt_tables`](crate::State::salt_tables) from a node's secret.
    #[doc(hidden)]
    pub fn table_salt(self) -> u64 {
        u64::from_be_bytes(Hash::of(&[TABLES_DOMAIN, &self.0]).0.as_chunks().0[0])
    }

    /// The seed of the block's movement tree. With the block's own, an entry's salt would unblind a leaf of that tree.
    pub(crate) fn of_movements(self) -> Self {
        Self(halves(Hash::of(&[MOVEMENTS_TAG, &self.0]))[0])
    }

    /// A hash that cannot be told from a subtree of the movement tree at this depth.
    pub(crate) fn padding(self, depth: u8) -> Hash {
        Hash::of(&[PADDING_TAG, &self.0, &[depth]])
    }

    /// The salts of a block's entries, in order.
    pub fn entry_salts(self, count: usize) -> Vec<Salt> {
        let mut hashes = Vec::new();
        self.entry_salts_in(0..count, &mut hashes).map(|salt| Salt(*salt)).collect()
    }

    /// The salt of the entry at a position.
    pub fn entry_salt(self, index: usize) -> Salt {
        let mut hashes = Vec::new();
        Salt(*self.entry_salts_in(index & !1..index + 1, &mut hashes).last().expect("the range is not empty"))
    }

    /// The salts of a range of entries, which starts at an even position. Each hash yields two. Overwrites `hashes`.
    pub(crate) fn entry_salts_in(
        self,
        entries: Range<usize>,
        hashes: &mut Vec<Hash>,
    ) -> impl Iterator<Item = &[u8; 16]> {
        let number = |pair| u32::try_from(pair).expect("blocks are bounded").to_be_bytes();
        let pairs: Vec<[u8; 4]> = (entries.start / 2..entries.end.div_ceil(2)).map(number).collect();
        hashes.clear();
        hashes.reserve(pairs.len());
        Hash::of_each(pairs.iter().map(|pair| [ENTRY_TAG, &self.0, pair]), hashes);
        let hashes = &*hashes;
        (0..entries.len()).map(|at| &hashes[at / 2].0.as_chunks().0[at % 2])
    }

    /// Blinds the values of these leaves, each as by [`Seed::leaf_salt`] and [`Salt::blind`].
    pub(crate) fn blind_leaves(self, leaves: &mut [Leaf]) {
        let capacity = leaves.len().min(PER_PASS);
        let mut salts = Vec::with_capacity(capacity);
        let mut values = Vec::with_capacity(capacity);
        for leaves in leaves.chunks_mut(PER_PASS) {
            salts.clear();
            Hash::of_each(leaves.iter().map(|leaf| [STATE_TAG, &self.0, &leaf.key.0]), &mut salts);
            let salted = salts.iter().zip(&*leaves);
            Hash::of_each(salted.map(|(salt, leaf)| [BLINDED_TAG, &salt.0[..16], &leaf.value.0]), &mut values);
            for (leaf, value) in leaves.iter_mut().zip(values.drain(..)) {
                leaf.value = value;
                leaf.kind = LeafKind::Blinded;
            }
        }
    }

    /// The salt of the state leaf with this key.
    pub fn leaf_salt(self, key: &Hash) -> Salt {
        Salt(halves(Hash::of(&[STATE_TAG, &self.0, &key.0]))[0])
    }
}

impl fmt::Debug for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Seed(..)")
    }
}

impl Salt {
    /// Returns the blinded hash that the state tree stores for a value. Blinding the hash instead of the value lets the
    /// backfill work on the tree alone, without the values that a node has evicted.
    pub fn blind(&self, value: &Hash) -> Hash {
        Hash::of(&[BLINDED_TAG, &self.0, &value.0])
    }
}

impl Blinding {
    /// Canonical bytes: the seed, then 0, or 1 and the cursor.
    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.seed.0);
        put_optional(out, self.cursor.map(|cursor| cursor.0));
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { seed: Seed(reader.array("seed")?), cursor: read_optional(reader, "backfill cursor")?.map(Hash) })
    }

    /// The commitment in [`Header::blinding_hash`](crate::Header::blinding_hash).
    pub fn hash(&self) -> Hash {
        let mut bytes = Vec::new();
        self.encode_into(&mut bytes);
        Hash::of(&[BLINDING_DOMAIN, &bytes])
    }
}

fn halves(hash: Hash) -> [[u8; 16]; 2] {
    let (halves, _) = hash.0.as_chunks();
    [halves[0], halves[1]]
}

pub(crate) fn put_optional<const N: usize>(out: &mut Vec<u8>, bytes: Option<[u8; N]>) {
    out.push(bytes.is_some().into());
    out.extend(bytes.into_iter().flatten());
}

pub(crate) fn read_optional<const N: usize>(
    reader: &mut Reader<'_>,
    field: &'static str,
) -> Result<Option<[u8; N]>, DecodeError> {
    match reader.u8(field)? {
        0 => Ok(None),
        1 => reader.array(field).map(Some),
        other => Err(DecodeError::field(field, format!("expected 0 or 1, not {other}"))),
    }
}
