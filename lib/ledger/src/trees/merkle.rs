//! The Merkle tree of RFC 6962 §2.1 over a list of leaves, with its proofs.
//!
//! Proofs are built from the hashes of complete subtrees, which the caller looks up by level and index. Such a subtree
//! covers `1 << level` leaves from `index << level` on. Verifying a proof needs no tree.

use crate::hash::Hash;

/// Hash of a leaf: SHA-256(0x00 ‖ bytes). The tag keeps a leaf from passing for a node.
pub fn leaf_hash(bytes: &[u8]) -> Hash {
    Hash::of(&[&[0], bytes])
}

/// Hash of a node: SHA-256(0x01 ‖ left ‖ right).
pub fn node_hash(left: &Hash, right: &Hash) -> Hash {
    Hash::of(&[&[1], &left.0, &right.0])
}

/// Returns the root over leaf hashes; the SHA-256 of the empty string if there are none.
pub fn root(leaves: &[Hash]) -> Hash {
    match leaves {
        [] => Hash::of(&[]),
        [leaf] => *leaf,
        _ => {
            let mut level = Vec::with_capacity(leaves.len().div_ceil(2));
            put_level(leaves, &mut level);
            reduce(&mut level, &mut Vec::new())
        }
    }
}

/// Returns the root over the hashes in `level`, of which there is at least one. Overwrites both vectors.
pub(crate) fn reduce<'a>(mut level: &'a mut Vec<Hash>, mut above: &'a mut Vec<Hash>) -> Hash {
    while level.len() > 1 {
        above.clear();
        put_level(level, above);
        std::mem::swap(&mut level, &mut above);
    }
    level[0]
}

/// An unpaired node moves up unchanged, because the left subtree is always complete.
fn put_level(below: &[Hash], above: &mut Vec<Hash>) {
    let (pairs, alone) = below.as_chunks();
    above.reserve(below.len().div_ceil(2));
    Hash::of_each(pairs.iter().map(|[left, right]| [&[1_u8][..], &left.0, &right.0]), above);
    above.extend(alone);
}

/// The inclusion proof of RFC 6962 §2.1.1 for leaf `index` of `size`, the leaf's sibling first. `read` gives the hash
/// of a complete subtree by its level and index.
///
/// # Errors
/// Those of `read`.
///
/// # Panics
/// If `index` is not below `size`.
pub fn inclusion<E>(index: u64, size: u64, mut read: impl FnMut(u8, u64) -> Result<Hash, E>) -> Result<Vec<Hash>, E> {
    assert!(index < size, "leaf {index} of {size}");
    let mut low = 0;
    let mut high = size;
    let mut path = Vec::new();
    while high - low > 1 {
        let middle = low + left_part(high - low);
        if index < middle {
            path.push(subtree(middle, high, &mut read)?);
            high = middle;
        } else {
            path.push(subtree(low, middle, &mut read)?);
            low = middle;
        }
    }
    path.reverse();
    Ok(path)
}

/// [`inclusion`] over a slice of leaf hashes.
///
/// # Panics
/// If `index` is not below the number of leaves.
pub fn inclusion_of(index: usize, leaves: &[Hash]) -> Vec<Hash> {
    assert!(index < leaves.len(), "leaf {index} of {}", leaves.len());
    Levels::of(leaves.to_vec()).path(index)
}

/// All hashes of a tree, from the leaves up, so that each further inclusion proof needs no hashing.
#[derive(Clone, Debug)]
pub struct Levels(pub(crate) Vec<Vec<Hash>>);

impl Levels {
    /// Builds the tree over these leaf hashes.
    pub fn of(leaves: Vec<Hash>) -> Self {
        let mut levels = vec![leaves];
        while let Some(below) = levels.last().filter(|level| level.len() > 1) {
            let mut above = Vec::new();
            put_level(below, &mut above);
            levels.push(above);
        }
        Self(levels)
    }

    /// The siblings on the way from a leaf to the root.
    pub fn path(&self, index: usize) -> Vec<Hash> {
        (0..).zip(&self.0).filter_map(|(depth, level)| level.get((index >> depth) ^ 1).copied()).collect()
    }

    /// The memory that its hashes take.
    pub fn bytes(&self) -> usize {
        self.0.iter().map(|level| size_of_val(&level[..])).sum()
    }
}

/// The consistency proof of RFC 6962 §2.1.2 between the trees of sizes `old` and `new`; empty if they are equal.
///
/// # Errors
/// Those of `read`.
///
/// # Panics
/// If `old` is 0 or above `new`.
pub fn consistency<E>(old: u64, new: u64, mut read: impl FnMut(u8, u64) -> Result<Hash, E>) -> Result<Vec<Hash>, E> {
    assert!(0 < old, "from {old} to {new}");
    assert!(old <= new, "from {old} to {new}");
    let mut low = 0;
    let mut high = new;
    // True while the current subtree starts at leaf 0. If it then equals the old tree, the verifier knows its hash.
    let mut whole = true;
    let mut path = Vec::new();
    while old != high {
        let middle = low + left_part(high - low);
        if old <= middle {
            path.push(subtree(middle, high, &mut read)?);
            high = middle;
        } else {
            path.push(subtree(low, middle, &mut read)?);
            low = middle;
            whole = false;
        }
    }
    if !whole {
        path.push(subtree(low, high, &mut read)?);
    }
    path.reverse();
    Ok(path)
}

/// The largest power of two below `size`, which is above 1.
fn left_part(size: u64) -> u64 {
    1 << (63 - (size - 1).leading_zeros())
}

/// Hashes the leaves `low..high`, which must form a subtree.
fn subtree<E>(low: u64, high: u64, read: &mut impl FnMut(u8, u64) -> Result<Hash, E>) -> Result<Hash, E> {
    let size = high - low;
    if size.is_power_of_two() {
        let level = size.trailing_zeros();
        // At most 63.
        return read(level as u8, low >> level);
    }
    let middle = low + left_part(size);
    Ok(node_hash(&subtree(low, middle, read)?, &subtree(middle, high, read)?))
}

/// The reason why a proof is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MerkleError {
    /// The leaf is beyond the tree, or the older tree is empty or larger than the newer one.
    #[error("no such proof: {0} is out of range for a tree of size {1}")]
    OutOfRange(u64, u64),
    /// The number of hashes is wrong for this position.
    #[error("the proof has the wrong number of hashes")]
    Length,
    /// The hashes lead to another older root.
    #[error("the proof does not match the older root")]
    OldRoot,
    /// The hashes lead to another newer root.
    #[error("the proof does not match the newer root")]
    NewRoot,
}

/// The root that an inclusion proof leads to (RFC 9162 §2.1.3.2). The caller compares it with one that it trusts.
///
/// # Errors
/// There is no such leaf, or the proof has a wrong length.
pub fn root_by_inclusion(leaf: Hash, index: u64, size: u64, proof: &[Hash]) -> Result<Hash, MerkleError> {
    if index >= size {
        return Err(MerkleError::OutOfRange(index, size));
    }
    let mut node = index;
    let mut last = size - 1;
    let mut hash = leaf;
    for sibling in proof {
        if last == 0 {
            return Err(MerkleError::Length);
        }
        if node & 1 == 1 || node == last {
            hash = node_hash(sibling, &hash);
            while node & 1 == 0 && node != 0 {
                node >>= 1;
                last >>= 1;
            }
        } else {
            hash = node_hash(&hash, sibling);
        }
        node >>= 1;
        last >>= 1;
    }
    if last == 0 { Ok(hash) } else { Err(MerkleError::Length) }
}

/// Checks that the tree of size `old` is a prefix of the tree of size `new` (RFC 9162 §2.1.4.2).
///
/// # Errors
/// The proof is invalid.
pub fn check_consistency(
    (old, old_root): (u64, Hash),
    (new, new_root): (u64, Hash),
    proof: &[Hash],
) -> Result<(), MerkleError> {
    if old == 0 || old > new {
        return Err(MerkleError::OutOfRange(old, new));
    }
    if old == new {
        return match proof {
            [] if old_root == new_root => Ok(()),
            [] => Err(MerkleError::NewRoot),
            _ => Err(MerkleError::Length),
        };
    }
    let mut hashes = proof.iter().copied();
    // If the old tree is complete, the proof omits its root.
    let first = if old.is_power_of_two() { Some(old_root) } else { hashes.next() };
    let Some(first) = first else { return Err(MerkleError::Length) };
    let shift = (old - 1).trailing_ones();
    let mut node = (old - 1) >> shift;
    let mut last = (new - 1) >> shift;
    let mut from_old = first;
    let mut from_new = first;
    for hash in hashes {
        if last == 0 {
            return Err(MerkleError::Length);
        }
        if node & 1 == 1 || node == last {
            from_old = node_hash(&hash, &from_old);
            from_new = node_hash(&hash, &from_new);
            while node & 1 == 0 && node != 0 {
                node >>= 1;
                last >>= 1;
            }
        } else {
            from_new = node_hash(&from_new, &hash);
        }
        node >>= 1;
        last >>= 1;
    }
    if last != 0 {
        return Err(MerkleError::Length);
    }
    if from_old != old_root {
        return Err(MerkleError::OldRoot);
    }
    if from_new != new_root {
        return Err(MerkleError::NewRoot);
    }
    Ok(())
}
