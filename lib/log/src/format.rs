//! The format versions of a data directory.

/// The newest format of a data directory. Raised with any change that an older program would misread.
///
/// Formats 7 and 8 keep the whole log in one sled database. Format 9 adds sealed ranges and the index.
/// Format 10 has the same files, but its log may hold feature level 3.
pub const FORMAT: u32 = 10;
/// The format of a directory until its log reaches feature level 3, so that a node can be rolled back in place.
pub const FORMAT_UNBLINDED: u32 = 9;
/// The oldest format that this build opens.
pub const FORMAT_MIN: u32 = 7;
