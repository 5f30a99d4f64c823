//! The position of a request in the chain.

/// A request's position: its block's height, then 16 bits for its index in the block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position(pub u64);

impl Position {
    /// Values that are too large saturate.
    pub fn new(height: u64, index: u32) -> Self {
        Self(height.min(u64::MAX >> 17) << 16 | u64::from(index.min(0xffff)))
    }

    /// The position after every request of a block.
    pub fn end_of(height: u64) -> Self {
        Self::new(height, u32::MAX)
    }

    /// The first position after the request with this height and index, or the first of all.
    pub(crate) fn following(after: Option<(u64, u32)>) -> Self {
        after.map_or(Self(0), |(height, index)| Self(Self::new(height, index).0 + 1))
    }

    /// The block's height.
    pub fn height(self) -> u64 {
        self.0 >> 16
    }

    /// The index in the block.
    pub fn index(self) -> u32 {
        u32::from(self.0 as u16)
    }
}
