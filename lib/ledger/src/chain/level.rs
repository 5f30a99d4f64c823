//! The feature level of a chain, which determines the verbs and rules that its blocks may use. It starts at 1 and never
//! decreases.
//!
//! The level is recorded as a `put` of [`LEVEL_KEY`] rather than as a new verb, so that clients of level 1 can still
//! decode the block. Such a `put` raises the level only if it has no author and is the first request of its block. A
//! node gives every client's request an author, so a user's `put` of that key is refused as `reserved_key` at every
//! level, and old chains that contain one replay unchanged. Being first lets a node recognise the block without
//! decoding all of it.

use super::block::{Block, Entry, Header, first_entry};
use super::outline::Outline;
use super::violation::Violation;
use crate::bytes::DecodeError;
use crate::money::outcome::Outcome;
use crate::money::request::{Metadata, Operation, Request};
use crate::money::verb::{SOURCES_LEVEL, Verb};
use crate::names::RequestId;
use crate::trees::blinding::LEVEL_BLINDED;

/// The level of a chain that records none.
pub const LEVEL_MIN: u32 = 1;
/// The highest level that this build supports.
pub const LEVEL_MAX: u32 = 6;
/// Key of the value that holds the level, in decimal. Absent at level 1.
pub const LEVEL_KEY: &[u8] = b"raftbank/level";

/// The `put` that records a level.
pub(crate) fn record(level: u32) -> Operation {
    Operation::Put { key: LEVEL_KEY.to_vec(), value: level.to_string().into_bytes() }
}

/// Reads the value under [`LEVEL_KEY`]. Each level has one spelling, and level 1 has none.
pub(crate) fn parse(value: &[u8]) -> Option<u32> {
    let level: u32 = std::str::from_utf8(value).ok()?.parse().ok()?;
    (level > LEVEL_MIN && level.to_string().as_bytes() == value).then_some(level)
}

/// Refuses a level whose rules this build does not have.
pub(crate) fn supported(level: u32) -> Result<u32, DecodeError> {
    if level > LEVEL_MAX { Err(DecodeError::newer("feature level", level)) } else { Ok(level) }
}

/// Checks that a block uses only the header version and the verbs of `level`, and raises it no further than this build
/// can follow.
pub(crate) fn check(block: &Block, level: u32) -> Result<(), Violation> {
    check_entries(&block.header, block.blinding.is_some(), block.entries.iter(), level)
}

/// [`check`] for an outline. Plain entries are allowed at every level.
pub(crate) fn check_outline(block: &Outline<'_>, level: u32) -> Result<(), Violation> {
    check_entries(&block.header, block.blinding.is_some(), block.decoded.iter().map(|(_, entry)| entry), level)
}

fn check_entries<'a>(
    header: &Header,
    is_blinded: bool,
    mut entries: impl Iterator<Item = &'a Entry> + Clone,
    level: u32,
) -> Result<(), Violation> {
    entries.clone().next().and_then(Entry::raised_level).map(supported).transpose()?;
    if is_blinded != (level >= LEVEL_BLINDED) {
        return Err(Violation::Version { found: header.version, level });
    }
    // No request needs a higher level.
    if level >= SOURCES_LEVEL {
        return Ok(());
    }
    match entries.find(|entry| entry.request.level() > level) {
        Some(entry) => Err(Violation::Level { verb: entry.request.verb(), level }),
        None => Ok(()),
    }
}

impl Request {
    /// The request that raises a chain to `level`.
    pub fn raise_level(id: RequestId, level: u32) -> Self {
        Self { id, by: None, date: None, metadata: Metadata::default(), operation: record(level), limit: None }
    }

    /// The level that this request would raise the chain to, if it is such a request.
    pub fn raises_level(&self) -> Option<u32> {
        match &self.operation {
            Operation::Put { key, value } if key == LEVEL_KEY && self.by.is_none() => parse(value),
            _ => None,
        }
    }
}

impl Entry {
    /// The level that this entry claims to have raised the chain to.
    pub fn raised_level(&self) -> Option<u32> {
        self.request.raises_level().filter(|_| self.outcome == Outcome::Committed)
    }
}

/// The level that an encoded block after block 0 raises its chain to. Reads only the first entry.
pub fn level_raised_by(block: &[u8]) -> Option<u32> {
    // An entry starts with the four-byte length of its request.
    let entry = first_entry(block).filter(|entry| entry.get(4..).and_then(Verb::of) == Some(Verb::Put))?;
    Entry::decode(entry).ok()?.raised_level()
}
