//! Hashes many messages at once. The rounds of one SHA-256 depend on each other, so a single message leaves most
//! of the CPU idle.

use sha2::block_api::compress256;

use super::Hash;
use super::padded::{BLOCK_BYTES, Blocks, INITIAL, Padded, longest, padded_copy};
use crate::counts;

/// The number of messages in a full group.
pub(crate) const LANES: usize = 16;
/// AVX-512 takes as long for one message as for [`LANES`], so smaller groups are faster without it.
const AVX512_MIN: usize = 9;
/// Likewise for AVX2, which pays only on a CPU without SHA instructions.
#[cfg(target_arch = "x86_64")]
const AVX2_MIN: usize = 4;
/// Without vectors, the blocks of this many messages alternate, which lets the CPU compute two at once.
const INTERLEAVED: usize = 4;

impl Hash {
    /// Appends the hash of each message, which is the concatenation of its parts.
    #[inline]
    pub(crate) fn of_each<'a, const PARTS: usize>(
        messages: impl IntoIterator<Item = [&'a [u8]; PARTS]>,
        hashes: &mut Vec<Self>,
    ) {
        let messages = messages.into_iter();
        // Clearing a full group costs as much as hashing a message.
        let (mut small, mut full);
        let group: &mut [Padded] = if messages.size_hint().1.is_some_and(|count| count < AVX512_MIN) {
            small = [Padded::EMPTY; INTERLEAVED];
            &mut small
        } else {
            full = [Padded::EMPTY; LANES];
            &mut full
        };
        let mut waiting = 0;
        let mut long = Vec::new();
        for parts in messages {
            let length = parts.iter().map(|part| part.len()).sum();
            counts::hashed(length);
            if length > Padded::BYTES_MAX {
                // An idle lane keeps its place, so that it does not split a group of short messages.
                long.push((length, hashes.len() + waiting, parts));
                group[waiting] = Padded::EMPTY;
            } else {
                group[waiting].set(&parts, 0);
            }
            waiting += 1;
            if waiting == group.len() {
                hash_group(&INITIAL, group, hashes);
                waiting = 0;
            }
        }
        hash_group(&INITIAL, &group[..waiting], hashes);
        if !long.is_empty() {
            hash_long(long.iter().map(|(length, place, parts)| (*length, *place, &parts[..])).collect(), hashes);
        }
    }
}

/// Hashes long messages, each given with its length and its place in `hashes`.
fn hash_long(mut messages: Vec<(usize, usize, &[&[u8]])>, hashes: &mut [Hash]) {
    // A group takes as long as its longest message.
    messages.sort_unstable_by_key(|(length, ..)| *length);
    for group in messages.rchunks(LANES) {
        let busy = group.iter().map(|(length, ..)| length).sum::<usize>() / group[group.len() - 1].0;
        let Some(kernel) = vector_kernel(busy) else {
            for (_, place, parts) in group {
                hashes[*place] = Hash::of_long(parts);
            }
            continue;
        };
        let padded: Vec<_> = group.iter().map(|(.., parts)| padded_copy(parts)).collect();
        let mut found = Vec::new();
        kernel(&INITIAL, &padded.iter().map(|bytes| bytes.as_chunks().0).collect::<Vec<_>>(), &mut found);
        for ((_, place, _), hash) in group.iter().zip(found) {
            hashes[*place] = hash;
        }
    }
}

/// Appends the hashes of up to [`LANES`] messages, each continued from the state `start`.
fn hash_group(start: &[u32; 8], group: &[Padded], hashes: &mut Vec<Hash>) {
    let mut lanes: [&Blocks; LANES] = [&[]; LANES];
    for (lane, message) in lanes.iter_mut().zip(group) {
        *lane = message.blocks();
    }
    let lanes = &lanes[..group.len()];
    match vector_kernel(lanes.iter().filter(|lane| !lane.is_empty()).count()) {
        Some(kernel) => kernel(start, lanes, hashes),
        None => {
            for lanes in lanes.chunks(INTERLEAVED) {
                hash_interleaved(start, lanes, hashes);
            }
        }
    }
}

/// Does what [`hash_group`] does.
type Kernel = fn(&[u32; 8], &[&Blocks], &mut Vec<Hash>);

/// The SIMD kernel for this CPU, if it beats scalar code with `busy` lanes in use.
#[cfg(target_arch = "x86_64")]
fn vector_kernel(busy: usize) -> Option<Kernel> {
    use fearless_simd::Level;

    use super::vector::hash_group;

    if busy >= AVX512_MIN && Level::new().as_avx512().is_some() {
        Some(|start, lanes, hashes| hash_group(Level::new().as_avx512().expect("detected"), start, lanes, hashes))
    } else if busy >= AVX2_MIN && !is_x86_feature_detected!("sha") && Level::new().as_avx2().is_some() {
        Some(|start, lanes, hashes| hash_group(Level::new().as_avx2().expect("detected"), start, lanes, hashes))
    } else {
        None
    }
}

#[cfg(not(target_arch = "x86_64"))]
fn vector_kernel(_: usize) -> Option<Kernel> {
    None
}

fn hash_interleaved(start: &[u32; 8], group: &[&Blocks], hashes: &mut Vec<Hash>) {
    let mut states = [*start; INTERLEAVED];
    for at in 0..longest(group) {
        for (state, message) in states.iter_mut().zip(group) {
            if let Some(block) = message.get(at..=at) {
                compress256(state, block);
            }
        }
    }
    hashes.extend(states[..group.len()].iter().map(Hash::of_state));
}

/// Encoded values that wait to be hashed together.
pub(crate) struct Messages {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl Messages {
    /// Makes room for `count` messages of `length` bytes.
    pub fn with_capacity(count: usize, length: usize) -> Self {
        Self { bytes: Vec::with_capacity(count * length), ends: Vec::with_capacity(count) }
    }

    /// Adds the message that `encode` appends.
    #[inline]
    pub fn push(&mut self, encode: impl FnOnce(&mut Vec<u8>)) {
        encode(&mut self.bytes);
        self.ends.push(self.bytes.len());
    }

    /// Appends the hash of `prefix` followed by each message, and forgets the messages.
    #[inline]
    pub fn hash_all<const N: usize>(&mut self, prefix: &[u8; N], hashes: &mut Vec<Hash>) {
        let mut start = 0;
        let messages =
            self.ends.drain(..).map(|end| [&prefix[..], &self.bytes[std::mem::replace(&mut start, end)..end]]);
        Hash::of_each(messages, hashes);
        self.bytes.clear();
    }
}

/// The SHA-256 state after a prefix that many messages share. They differ only in their last eight bytes.
pub(crate) struct Midstate {
    length: usize,
    state: [u32; 8],
    /// The prefix's last partial block, room for the suffix, and the padding.
    tails: [Padded; LANES],
    hashes: Vec<Hash>,
}

impl Midstate {
    pub(crate) fn new(bytes: &[u8]) -> Self {
        let (whole, rest) = bytes.as_chunks();
        let mut state = INITIAL;
        let mut tail = Padded::EMPTY;
        compress256(&mut state, whole);
        tail.set(&[rest, &[0; 8]], whole.len());
        Self { length: bytes.len(), state, tails: [tail; LANES], hashes: Vec::with_capacity(LANES) }
    }

    /// Hashes the prefix followed by each suffix.
    pub(crate) fn hashes_with(&mut self, suffixes: [[u8; 8]; LANES]) -> &[Hash] {
        for (tail, suffix) in self.tails.iter_mut().zip(suffixes) {
            counts::hashed_after(self.length, suffix.len());
            tail.overwrite(self.length % BLOCK_BYTES, suffix);
        }
        self.hashes.clear();
        hash_group(&self.state, &self.tails, &mut self.hashes);
        &self.hashes
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use sha2::{Digest, Sha256};

    use super::{Hash, INITIAL, INTERLEAVED, LANES, Midstate, Padded, hash_group, hash_interleaved, padded_copy};

    /// No two messages share a byte at any position.
    fn message(number: usize, length: usize) -> Vec<u8> {
        (0..length).map(|at| (number * 11 + at * 7) as u8).collect()
    }

    fn expected(bytes: &[u8]) -> Hash {
        Hash(Sha256::digest(bytes).into())
    }

    proptest! {
        #[test]
        fn batch_hashing_matches_sha2(lengths in prop::collection::vec(0..2 * Padded::BYTES_MAX, 0..70)) {
            let all: Vec<Vec<u8>> = (0..).zip(&lengths).map(|(number, length)| message(number, *length)).collect();
            let mut hashes = vec![Hash::ZERO];
            Hash::of_each(all.iter().map(|bytes| [&bytes[..bytes.len() / 3], &bytes[bytes.len() / 3..]]), &mut hashes);
            prop_assert_eq!(&hashes[1..], all.iter().map(|bytes| expected(bytes)).collect::<Vec<_>>());
        }
    }

    #[test]
    fn every_length_in_every_lane_matches_sha2_on_the_fastest_and_the_portable_path() {
        let mut group = [Padded::EMPTY; LANES];
        for first in 0..=Padded::BYTES_MAX {
            let all: [_; LANES] = std::array::from_fn(|at| message(at, (first + 37 * at) % (Padded::BYTES_MAX + 1)));
            for (padded, bytes) in group.iter_mut().zip(&all) {
                padded.set(&[bytes], 0);
            }
            let mut fastest = Vec::new();
            let mut portable = Vec::new();
            hash_group(&INITIAL, &group, &mut fastest);
            let lanes = group.each_ref().map(Padded::blocks);
            for lanes in lanes.chunks(INTERLEAVED) {
                hash_interleaved(&INITIAL, lanes, &mut portable);
            }
            assert_eq!(fastest, all.map(|bytes| expected(&bytes)));
            assert_eq!(portable, fastest);
        }
    }

    #[test]
    fn long_messages_match_sha2_on_the_fastest_and_the_portable_path() {
        let lengths = (Padded::BYTES_MAX..Padded::BYTES_MAX + 200).chain([70_000, 3]).chain(9_000..9_040);
        let all: Vec<_> = lengths.enumerate().map(|(number, length)| message(number, length)).collect();
        let mut fastest = Vec::new();
        let mut portable = Vec::new();
        Hash::of_each(all.iter().map(|bytes| [&bytes[..]]), &mut fastest);
        for bytes in &all {
            hash_interleaved(&INITIAL, &[padded_copy(&[bytes]).as_chunks().0], &mut portable);
        }
        assert_eq!(fastest, all.iter().map(|bytes| expected(bytes)).collect::<Vec<_>>());
        assert_eq!(portable, fastest);
    }

    #[test]
    fn midstate_matches_sha2_for_any_suffix() {
        let bytes: Vec<u8> = (0..=255).collect();
        for length in 0..bytes.len() {
            let suffixes = std::array::from_fn(|lane| (0x1111_1111_1111_1111 * lane as u64).to_be_bytes());
            let wanted = suffixes.map(|suffix| expected(&[&bytes[..length], &suffix].concat()));
            assert_eq!(Midstate::new(&bytes[..length]).hashes_with(suffixes), wanted, "after {length} bytes");
        }
    }
}
