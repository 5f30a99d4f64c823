//! An entry with its position and the holds that its lines depend on.

use raftbank_ledger::{Day, Entry, EntryLine, HoldRef, Metadata, RelatedHold, RequestId};

use crate::{Error, Position, Source, related_holds};

/// A request that involves an account or moves money.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved {
    /// Height of the containing block.
    pub height: u64,
    /// Zero-based index in the block.
    pub index: u32,
    /// Time of the block, in Unix milliseconds.
    pub time_ms: u64,
    /// The request with its outcome.
    pub entry: Entry,
    /// Every hold that its lines depend on. Empty in a list that does not show lines.
    pub related: Vec<RelatedHold>,
}

impl Moved {
    /// Reads an entry with its related holds.
    pub(crate) fn read(source: &impl Source, position: Position) -> Result<Self, Error> {
        let (time_ms, entry) = source.entry(position)?;
        let related = related_holds(source, &entry, position)?;
        Ok(Self { height: position.height(), index: position.index(), time_ms, entry, related })
    }

    /// The request's value date.
    pub(crate) fn date(&self) -> Day {
        self.entry.request.date.unwrap_or_else(|| Day::of(self.time_ms))
    }

    /// The request's author; empty if none was recorded.
    pub(crate) fn author(&self) -> String {
        self.entry.request.by.as_ref().map(|by| by.as_str().to_owned()).unwrap_or_default()
    }

    /// The request's metadata, completed by the pairs that one of its lines inherits.
    pub(crate) fn metadata_of(&self, line: &EntryLine<'_>) -> Metadata {
        let own = &self.entry.request.metadata;
        if line.inherited().next().is_none() { own.clone() } else { Metadata::merged(line.metadata(own)) }
    }

    /// The entry's lines.
    pub fn lines(&self) -> Vec<EntryLine<'_>> {
        let mut lines = Vec::new();
        self.entry.for_each_line(|id| self.related_hold(id), |line| lines.push(line));
        lines
    }

    pub(crate) fn related_hold(&self, id: &RequestId) -> Option<HoldRef<'_>> {
        RelatedHold::find(&self.related, id)
    }
}
