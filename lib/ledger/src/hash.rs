//! SHA-256 values.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sha2::block_api::compress256;
use sha2::{Digest, Sha256};

use crate::counts;

const BLOCK_BYTES: usize = 64;
/// The number of messages hashed in parallel. A tree node takes 85 ns alone, and 64, 59 or 57 ns in groups of two, four
/// or eight.
pub(crate) const LANES: usize = 4;
/// The longest message that fits two blocks with its padding: the byte 0x80 and the eight-byte length.
const SHORT_BYTES_MAX: usize = 2 * BLOCK_BYTES - 9;
/// FIPS 180-4 §5.3.3.
const INITIAL: [u32; 8] =
    [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a, 0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19];

/// A SHA-256 value; shown as lower-case hexadecimal.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Hash(pub [u8; 32]);

impl Hash {
    /// 32 zero bytes.
    pub const ZERO: Self = Self([0; 32]);

    /// Hashes the concatenation of `parts`.
    pub fn of(parts: &[&[u8]]) -> Self {
        let length = parts.iter().map(|part| part.len()).sum();
        counts::hashed(length);
        if length > SHORT_BYTES_MAX {
            return Self::of_long(parts);
        }
        let mut message = HashInput::EMPTY;
        message.put(parts, length);
        let mut state = INITIAL;
        compress256(&mut state, &message.blocks[..message.used]);
        Self::of_state(&state)
    }

    /// Appends the hash of each message, which is the concatenation of its parts.
    ///
    /// Each round of SHA-256 depends on the previous one. Interleaving the blocks of several messages lets the CPU
    /// compute two at once, which takes two thirds of the time.
    pub(crate) fn of_each<'a, const PARTS: usize>(
        messages: impl IntoIterator<Item = [&'a [u8]; PARTS]>,
        hashes: &mut Vec<Self>,
    ) {
        let mut group = [HashInput::EMPTY; LANES];
        let mut waiting = 0;
        for parts in messages {
            let length = parts.iter().map(|part| part.len()).sum();
            counts::hashed(length);
            if length > SHORT_BYTES_MAX {
                Self::hash_group(&group[..std::mem::take(&mut waiting)], hashes);
                hashes.push(Self::of_long(&parts));
                continue;
            }
            group[waiting].put(&parts, length);
            waiting += 1;
            if waiting == LANES {
                Self::hash_group(&group, hashes);
                waiting = 0;
            }
        }
        Self::hash_group(&group[..waiting], hashes);
    }

    fn hash_group(group: &[HashInput], hashes: &mut Vec<Self>) {
        let mut states = [INITIAL; LANES];
        compress_interleaved(&mut states, group);
        hashes.extend(states.iter().zip(group).map(|(state, _)| Self::of_state(state)));
    }

    fn of_state(state: &[u32; 8]) -> Self {
        let mut hash = [0; 32];
        for (word, bytes) in state.iter().zip(hash.chunks_exact_mut(4)) {
            bytes.copy_from_slice(&word.to_be_bytes());
        }
        Self(hash)
    }

    fn of_long(parts: &[&[u8]]) -> Self {
        let mut hasher = Sha256::new();
        for part in parts {
            hasher.update(part);
        }
        Self(hasher.finalize().into())
    }

    /// The number of leading zero bits, 0 to 256.
    pub fn leading_zero_bits(&self) -> u32 {
        let zeros = self.0.iter().take_while(|byte| **byte == 0).count();
        let partial = self.0.get(zeros).map_or(0, |byte| byte.leading_zeros());
        u32::try_from(zeros).unwrap_or(32) * 8 + partial
    }
}

/// A padded message of one or two blocks (FIPS 180-4 §5.1.1). Nearly every message is a tree node of this size, and
/// padding it in place costs a third less than the buffered general interface.
#[derive(Clone, Copy)]
struct HashInput {
    blocks: [[u8; BLOCK_BYTES]; 2],
    used: usize,
}

impl HashInput {
    const EMPTY: Self = Self { blocks: [[0; BLOCK_BYTES]; 2], used: 0 };

    fn put(&mut self, parts: &[&[u8]], length: usize) {
        self.used = if length < BLOCK_BYTES - 8 { 1 } else { 2 };
        let bytes = self.blocks.as_flattened_mut();
        let mut at = 0;
        for part in parts {
            bytes[at..at + part.len()].copy_from_slice(part);
            at += part.len();
        }
        let end = self.used * BLOCK_BYTES;
        bytes[at] = 0x80;
        bytes[at + 1..end - 8].fill(0);
        bytes[end - 8..end].copy_from_slice(&(8 * length as u64).to_be_bytes());
    }
}

/// Advances each state by its message, interleaving their blocks.
fn compress_interleaved(states: &mut [[u32; 8]; LANES], messages: &[HashInput]) {
    for (state, message) in states.iter_mut().zip(messages) {
        compress256(state, &message.blocks[..1]);
    }
    for (state, message) in states.iter_mut().zip(messages).filter(|(_, message)| message.used == 2) {
        compress256(state, &message.blocks[1..]);
    }
}

/// The SHA-256 state after a prefix that many messages share. They differ only in their last eight bytes.
pub(crate) struct Midstate {
    length: usize,
    state: [u32; 8],
    /// The prefix's last partial block, room for the suffix, and the padding.
    blocks: [[u8; BLOCK_BYTES]; 2],
    used: usize,
}

impl Midstate {
    pub(crate) fn new(bytes: &[u8]) -> Self {
        let (whole, rest) = bytes.as_chunks();
        let mut state = INITIAL;
        compress256(&mut state, whole);
        let mut blocks = [[0; BLOCK_BYTES]; 2];
        let used = if rest.len() + 8 < BLOCK_BYTES - 8 { 1 } else { 2 };
        let tail = blocks.as_flattened_mut();
        tail[..rest.len()].copy_from_slice(rest);
        tail[rest.len() + 8] = 0x80;
        let bits = 8 * (bytes.len() as u64 + 8);
        tail[used * BLOCK_BYTES - 8..used * BLOCK_BYTES].copy_from_slice(&bits.to_be_bytes());
        Self { length: bytes.len(), state, blocks, used }
    }

    /// Hashes the prefix followed by each suffix.
    pub(crate) fn hashes_with(&self, suffixes: [[u8; 8]; LANES]) -> [Hash; LANES] {
        let at = self.length % BLOCK_BYTES;
        let messages = suffixes.map(|suffix| {
            counts::hashed_after(self.length, suffix.len());
            let mut blocks = self.blocks;
            blocks.as_flattened_mut()[at..at + suffix.len()].copy_from_slice(&suffix);
            HashInput { blocks, used: self.used }
        });
        let mut states = [self.state; LANES];
        compress_interleaved(&mut states, &messages);
        states.map(|state| Hash::of_state(&state))
    }
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The error for text that is not 64 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a hash must be 64 hexadecimal digits")]
pub struct HashError;

impl FromStr for Hash {
    type Err = HashError;

    fn from_str(text: &str) -> Result<Self, HashError> {
        if text.len() != 64 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(HashError);
        }
        let mut bytes = [0; 32];
        for (byte, digits) in bytes.iter_mut().zip(text.as_bytes().chunks_exact(2)) {
            let digits = std::str::from_utf8(digits).map_err(|_| HashError)?;
            *byte = u8::from_str_radix(digits, 16).map_err(|_| HashError)?;
        }
        Ok(Self(bytes))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use sha2::{Digest, Sha256};

    use super::{Hash, Midstate, SHORT_BYTES_MAX};

    #[test]
    fn matches_sha2_for_any_length_and_split() {
        let bytes: Vec<u8> = (0..=255).collect();
        for length in 0..SHORT_BYTES_MAX + 70 {
            let wanted: [u8; 32] = Sha256::digest(&bytes[..length]).into();
            for cut in [0, 1, length / 2, length] {
                let (front, back) = bytes[..length].split_at(cut.min(length));
                assert_eq!(Hash::of(&[front, &[], back]).0, wanted, "{length} bytes cut at {cut}");
            }
        }
        assert_eq!(Hash::of(&[]).0[..], Sha256::digest([])[..]);
    }

    proptest! {
        #[test]
        fn batch_hashing_matches_single_hashing(lengths in prop::collection::vec(0_usize..140, 0..20), first in any::<u8>()) {
            // No two messages share a byte at any position.
            let message = |(number, length): (u8, &usize)| vec![number.wrapping_mul(11) ^ first; *length];
            let all: Vec<Vec<u8>> = (1..).zip(&lengths).map(message).collect();
            let messages = || all.iter().map(|bytes| [&bytes[..bytes.len() / 3], &bytes[bytes.len() / 3..]]);
            let mut hashes = vec![Hash::ZERO];
            Hash::of_each(messages(), &mut hashes);
            prop_assert_eq!(&hashes[1..], messages().map(|parts| Hash::of(&parts)).collect::<Vec<_>>());
        }
    }

    #[test]
    fn midstate_matches_sha2_for_any_suffix() {
        let bytes: Vec<u8> = (0..=255).collect();
        for length in 0..bytes.len() {
            let suffixes = [[0; 8], [0xff; 8], *b"12345678", [1; 8]];
            for (hash, suffix) in Midstate::new(&bytes[..length]).hashes_with(suffixes).iter().zip(suffixes) {
                let wanted: [u8; 32] = Sha256::digest([&bytes[..length], &suffix].concat()).into();
                assert_eq!(hash.0, wanted, "after {length} bytes");
            }
        }
    }
}
