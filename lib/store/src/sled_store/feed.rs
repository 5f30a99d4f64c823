//! Reads and decodes the log on a thread of its own, ahead of the indexer.

use std::sync::mpsc::{self, SyncSender};
use std::thread;

use raftbank_consensus::{Index, Record};
use raftbank_ledger::{Block, DecodeError};
use raftbank_log::StoreError;

use super::derived::{Committed, DeriveError};
use super::log;
use crate::progress::{OnProgress, Progress};
use crate::sled_db::SledDb;

/// Records are handed over in batches of this [`log::weight`].
const BATCH_BYTES: u64 = 256 << 10;
/// The batches that wait for the indexer. Among sealed ranges they must last while the next one is opened.
const QUEUED: usize = 2;
const QUEUED_AMONG_RANGES: usize = 48;

/// A record with its block, if it has one.
pub(super) type Decoded = (Record, Option<Result<Block, DecodeError>>);

enum Message {
    Opening { bytes: u64 },
    Records(Vec<Decoded>),
}

struct Feed {
    sender: SyncSender<Message>,
    batch: Vec<Decoded>,
    bytes: u64,
}

impl Committed<'_> {
    /// Calls `each` with the committed records from `from` on. Returns the active range, which it may have reopened.
    pub(super) fn feed(
        &self,
        sled: SledDb,
        from: Index,
        on_progress: OnProgress<'_>,
        mut each: impl FnMut(Decoded, OnProgress<'_>) -> Result<(), DeriveError>,
    ) -> Result<SledDb, DeriveError> {
        thread::scope(|scope| {
            let has_ranges = self.ranges.last().is_some_and(|range| from < range.last);
            let (sender, receiver) = mpsc::sync_channel(if has_ranges { QUEUED_AMONG_RANGES } else { QUEUED });
            let reader = thread::Builder::new().name("log-reader".to_owned()).spawn_scoped(scope, move || {
                let mut feed = Feed { sender, batch: Vec::new(), bytes: 0 };
                let read = self.read(sled, from, &mut feed);
                // Also after an error: one in an earlier record comes first.
                feed.flush();
                read
            });
            let reader = reader.map_err(|source| StoreError::Io { what: "starting a thread".to_owned(), source })?;
            // An error drops the receiver, which stops the reader.
            for message in receiver {
                match message {
                    Message::Opening { bytes } => on_progress(Progress::Opening { bytes }),
                    Message::Records(records) => {
                        for record in records {
                            each(record, on_progress)?;
                        }
                    }
                }
            }
            Ok(reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?)
        })
    }

    fn read(&self, sled: SledDb, from: Index, feed: &mut Feed) -> Result<SledDb, StoreError> {
        let push = |feed: &mut Feed, record: Record| {
            let is_last = record.index >= self.last;
            let is_wanted = feed.push(record);
            Ok(is_wanted && !is_last)
        };
        for range in self.ranges.iter().filter(|range| from < range.last) {
            let is_wanted = feed.opening(range.bytes_to_open());
            if !is_wanted {
                return Ok(sled);
            }
            let read = range.each(self.layout, from.max(range.first), &mut |record| push(feed, record));
            let wants_more = read.map_err(|error| range.indispensable(self.layout, error))?;
            if !wants_more {
                return Ok(sled);
            }
        }
        let active = from.max(self.ranges.last().map_or(0, |range| range.last));
        if active > self.last {
            return Ok(sled);
        }
        log::scan(sled, active, |_, stored| push(feed, stored?.record))
    }
}

/// Each method returns false once the indexer has stopped.
impl Feed {
    fn push(&mut self, record: Record) -> bool {
        let block = record.entry.as_deref().map(Block::decode);
        self.bytes += log::weight(&record);
        self.batch.push((record, block));
        if self.bytes < BATCH_BYTES { true } else { self.flush() }
    }

    fn opening(&mut self, bytes: u64) -> bool {
        let is_wanted = self.flush();
        if is_wanted { self.sender.send(Message::Opening { bytes }).is_ok() } else { false }
    }

    fn flush(&mut self) -> bool {
        // A large block takes several places in the queue, which keeps that bounded in bytes.
        let places = (std::mem::take(&mut self.bytes) / BATCH_BYTES).max(1);
        (0..places).all(|_| self.sender.send(Message::Records(std::mem::take(&mut self.batch))).is_ok())
    }
}
