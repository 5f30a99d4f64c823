//! The format versions of a data directory.

use raftbank_ledger::{LEVEL_BLINDED, LEVEL_MOVEMENTS, LEVEL_SETTINGS, SOURCES_LEVEL};

/// The newest format of a data directory. Raised with any change that an older program would misread.
///
/// Formats 7 and 8 keep the whole log in one sled database. Format 9 adds sealed ranges and the index.
/// The logs of formats 10 to 13 may hold feature levels 3 to 6.
pub const FORMAT: u32 = 13;
/// The oldest format whose sealed ranges may be compressed.
pub const FORMAT_COMPRESSED: u32 = 12;
/// The format of a directory until its log reaches feature level 3.
pub const FORMAT_UNBLINDED: u32 = 9;
/// The oldest format that this build opens.
pub const FORMAT_MIN: u32 = 7;

/// The oldest format whose log may hold this feature level. A directory has no newer one, so that a node can be rolled
/// back in place until the upgrade is finalized.
pub fn format_for(level: u32) -> u32 {
    match level {
        SOURCES_LEVEL.. => FORMAT,
        LEVEL_SETTINGS => 12,
        LEVEL_MOVEMENTS => 11,
        LEVEL_BLINDED => 10,
        _ => FORMAT_UNBLINDED,
    }
}
