//! Bounds the work and the size of one page.

use raftbank_api::PAGE_ROWS_MAX;
use raftbank_ledger::Metadata;

use crate::sink::check_connected;
use crate::{Error, Position, Sink};

/// The work of one page, in index records: about a tenth of a second.
const WORK_MAX: u64 = 4_000_000;
/// The cost of decoding an entry next to the previous one.
const ENTRY_COST: u64 = 20;
/// The cost of a random read.
pub const SEEK_COST: u64 = 400;
/// Entries that the index stores together.
const NEIGHBOURS: u64 = 64;
/// Work between two checks of the connection.
const CHECK_EVERY: u64 = 100_000;
/// A page ends once its rows reach this size. The rows of one request can exceed it, but never a frame.
const BYTES_MAX: usize = 1 << 20;
/// A generous estimate of a row without its memo and metadata.
const ROW_BYTES: usize = 240;

pub struct Budget<'a, K> {
    sink: &'a K,
    work: u64,
    next_check: u64,
    last_read: Option<Position>,
    rows_left: u32,
    bytes: usize,
}

impl<'a, K: Sink> Budget<'a, K> {
    pub fn new(limit: u32, sink: &'a K) -> Self {
        Self { sink, work: 0, next_check: 0, last_read: None, rows_left: limit.clamp(1, PAGE_ROWS_MAX), bytes: 0 }
    }

    /// Counts work, and aborts the page if its client has disconnected.
    #[inline]
    pub fn spend(&mut self, work: u64) -> Result<(), Error> {
        self.work += work;
        if self.work < self.next_check {
            return Ok(());
        }
        self.next_check = self.work + CHECK_EVERY;
        check_connected(self.sink)
    }

    /// Counts reading an entry and the holds that it depends on.
    pub fn read(&mut self, position: Position, holds: usize) -> Result<(), Error> {
        let is_near =
            self.last_read.replace(position).is_some_and(|last| last.0 / NEIGHBOURS == position.0 / NEIGHBOURS);
        self.spend(ENTRY_COST + SEEK_COST * (u64::from(!is_near) + holds as u64))
    }

    /// Counts a row with this many bytes of text.
    pub fn add_row(&mut self, text_bytes: usize) {
        self.rows_left = self.rows_left.saturating_sub(1);
        self.bytes += ROW_BYTES + text_bytes;
    }

    pub fn is_full(&self) -> bool {
        self.rows_left == 0 || self.bytes >= BYTES_MAX
    }

    pub fn is_spent(&self) -> bool {
        self.work >= WORK_MAX
    }
}

/// The size of metadata in a row, with an allowance for each pair's allocations.
pub fn metadata_bytes(metadata: &Metadata) -> usize {
    metadata.iter().map(|(key, value)| 64 + key.len() + value.len()).sum()
}
