//! Short messages, padded in place (FIPS 180-4 §5.1.1). That costs a third less than the buffered general interface.

pub const BLOCK_BYTES: usize = 64;
/// The state before the first block (FIPS 180-4 §5.3.3).
pub const INITIAL: [u32; 8] =
    [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a, 0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19];
/// Enough for a transfer with a UUID as its id, long names and a short memo.
const BLOCKS_MAX: usize = 4;
/// The byte 0x80 and the eight-byte length.
const PADDING_BYTES_MIN: usize = 9;

/// The blocks of a padded message.
pub type Blocks = [[u8; BLOCK_BYTES]];

/// A padded message.
#[derive(Clone, Copy)]
pub struct Padded {
    /// With a spare block, so that the padding can always be written as 64 bytes.
    blocks: [[u8; BLOCK_BYTES]; BLOCKS_MAX + 1],
    used: usize,
}

impl Padded {
    pub const BYTES_MAX: usize = BLOCKS_MAX * BLOCK_BYTES - PADDING_BYTES_MIN;
    pub const EMPTY: Self = Self { blocks: [[0; BLOCK_BYTES]; BLOCKS_MAX + 1], used: 0 };

    /// Replaces the message with `parts`, which follow `blocks_before` blocks that are already hashed.
    // Most callers have parts of constant lengths, for which this becomes a few stores.
    #[inline(always)]
    pub fn set(&mut self, parts: &[&[u8]], blocks_before: usize) {
        let bytes = self.blocks.as_flattened_mut();
        let mut length = 0;
        for part in parts {
            bytes[length..length + part.len()].copy_from_slice(part);
            length += part.len();
        }
        bytes[length..length + BLOCK_BYTES].fill(0);
        bytes[length] = 0x80;
        self.used = (length + PADDING_BYTES_MIN).div_ceil(BLOCK_BYTES);
        let end = self.used * BLOCK_BYTES;
        let bits = 8 * (blocks_before * BLOCK_BYTES + length) as u64;
        bytes[end - 8..end].copy_from_slice(&bits.to_be_bytes());
    }

    /// Replaces eight bytes of the message.
    pub fn overwrite(&mut self, at: usize, bytes: [u8; 8]) {
        self.blocks.as_flattened_mut()[at..at + 8].copy_from_slice(&bytes);
    }

    #[inline]
    pub fn blocks(&self) -> &Blocks {
        &self.blocks[..self.used]
    }
}

/// The number of blocks of the longest message.
#[inline]
pub fn longest(group: &[&Blocks]) -> usize {
    group.iter().map(|message| message.len()).max().unwrap_or(0)
}

/// Pads a message of any length.
pub fn padded_copy(parts: &[&[u8]]) -> Vec<u8> {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    let end = (length + PADDING_BYTES_MIN).next_multiple_of(BLOCK_BYTES);
    let mut bytes = Vec::with_capacity(end);
    for part in parts {
        bytes.extend_from_slice(part);
    }
    bytes.push(0x80);
    bytes.resize(end - 8, 0);
    bytes.extend_from_slice(&(8 * length as u64).to_be_bytes());
    bytes
}
