//! SHA-256 values.

mod batch;
mod known_answers;
mod padded;
#[cfg(any(target_arch = "x86_64", test))]
mod vector;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use sha2::block_api::compress256;
use sha2::{Digest, Sha256};

pub(crate) use self::batch::{LANES, Messages, Midstate};
pub use self::known_answers::{HashingFault, check_hashing};
use self::padded::{INITIAL, Padded};
use crate::counts;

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
        if length > Padded::BYTES_MAX {
            return Self::of_long(parts);
        }
        let mut message = Padded::EMPTY;
        let mut state = INITIAL;
        message.set(parts, 0);
        compress256(&mut state, message.blocks());
        Self::of_state(&state)
    }

    #[inline]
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

impl AsRef<[u8]> for Hash {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The gateway does this for every request, and formatting each byte would be a sixth of its work.
        let digit = |nibble: u8| b"0123456789abcdef"[usize::from(nibble)];
        let digits = self.0.map(|byte| [digit(byte >> 4), digit(byte & 15)]);
        f.write_str(str::from_utf8(digits.as_flattened()).map_err(|_| fmt::Error)?)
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
    use sha2::{Digest, Sha256};

    use super::{Hash, Padded};

    #[test]
    fn matches_sha2_for_any_length_and_split() {
        let bytes: Vec<u8> = (0..=255).cycle().take(Padded::BYTES_MAX + 70).collect();
        for length in 0..bytes.len() {
            let wanted: [u8; 32] = Sha256::digest(&bytes[..length]).into();
            for cut in [0, 1, length / 2, length] {
                let (front, back) = bytes[..length].split_at(cut.min(length));
                assert_eq!(Hash::of(&[front, &[], back]).0, wanted, "{length} bytes cut at {cut}");
            }
        }
        assert_eq!(Hash::of(&[]).0[..], Sha256::digest([])[..]);
    }
}
