//! Sends raw entries in replies of bounded size.

use raftbank_api::{MovementRow, NodeReply};
use raftbank_ledger::Entry;

use crate::sink::deliver;
use crate::{Error, Position, Sink};

/// A reply is sent once it reaches this size.
const REPLY_BYTES: usize = 256 << 10;

pub struct Rows<'a, K> {
    sink: &'a K,
    rows: Vec<MovementRow>,
    bytes: usize,
}

impl<'a, K: Sink> Rows<'a, K> {
    pub fn new(sink: &'a K) -> Self {
        Self { sink, rows: Vec::new(), bytes: 0 }
    }

    pub fn push(&mut self, position: Position, time_ms: u64, entry: &Entry) -> Result<(), Error> {
        let entry = entry.encode();
        self.bytes += 32 + entry.len();
        self.rows.push(MovementRow { height: position.height(), index: position.index(), time_ms, entry });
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
