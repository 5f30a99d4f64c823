//! Sends raw entries in replies of bounded size.

use raftbank_api::{MovementRow, NodeReply};
use raftbank_ledger::Entry;

use crate::related::ended_hold;
use crate::sink::deliver;
use crate::{Error, Position, Sink, Source};

/// A reply is sent once it reaches this size.
const REPLY_BYTES: usize = 256 << 10;

pub struct Rows<'a, S, K> {
    source: &'a S,
    sink: &'a K,
    rows: Vec<MovementRow>,
    bytes: usize,
}

impl<'a, S: Source, K: Sink> Rows<'a, S, K> {
    pub fn new(source: &'a S, sink: &'a K) -> Self {
        Self { source, sink, rows: Vec::new(), bytes: 0 }
    }

    pub fn push_at(&mut self, position: Position) -> Result<(), Error> {
        let (time_ms, entry) = self.source.entry(position)?;
        self.push(position, time_ms, &entry)
    }

    pub fn push(&mut self, position: Position, time_ms: u64, entry: &Entry) -> Result<(), Error> {
        let hold = ended_hold(self.source, entry, position)?.map(|hold| (hold.pending.encode(), hold.memo));
        let entry = entry.encode();
        self.bytes += 32 + entry.len() + hold.as_ref().map_or(0, |(hold, memo)| hold.len() + memo.len());
        self.rows.push(MovementRow { height: position.height(), index: position.index(), time_ms, entry, hold });
        if self.bytes >= REPLY_BYTES { self.flush() } else { Ok(()) }
    }

    pub fn flush(&mut self) -> Result<(), Error> {
        self.bytes = 0;
        match std::mem::take(&mut self.rows) {
            rows if rows.is_empty() => Ok(()),
            rows => deliver(self.sink, &NodeReply::Movements { rows }),
        }
    }
}
