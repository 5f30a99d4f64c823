//! Reading the log's rows.

use crate::{
    record::{self, RecordDigest, RecordHeader, StoredRecord},
    rows,
    sled_db::{Scan, SledDb, Tree},
};
use raftbank_consensus::{Index, Record, Term};
use raftbank_log::StoreError;
use std::iter::Peekable;

/// Reads consecutive records, and checks that each is intact and follows its predecessor.
pub(super) struct LogCursor<'a> {
    tree: &'a Tree,
    rows: Peekable<Scan>,
    next: Index,
    /// Term of the last record read.
    prev_term: Option<Term>,
}

impl<'a> LogCursor<'a> {
    pub fn at(tree: &'a Tree, index: Index) -> Result<Self, StoreError> {
        Ok(Self { tree, rows: rows_from(tree, index)?.peekable(), next: index, prev_term: None })
    }

    pub fn has_ended(&mut self) -> bool {
        self.rows.peek().is_none()
    }

    /// Returns the length of the next entry according to its header, or 0 if that is unreadable.
    pub fn next_length(&mut self) -> usize {
        let row = self.rows.peek().and_then(|row| row.as_ref().ok());
        row.and_then(|(_, value)| Some(RecordHeader::decode(value)?.0.length)).unwrap_or(0) as usize
    }

    /// Reads the next record.
    ///
    /// # Errors
    /// `Io`; `Corrupt` if it is missing, fails its digest, or does not follow its predecessor.
    pub fn read(&mut self) -> Result<StoredRecord, StoreError> {
        let index = self.next;
        let mut parts: Vec<sled::IVec> = Vec::new();
        while let Some(row) = self.rows.next_if(|row| match row {
            Ok((key, _)) => rows::parse_record_key(key) == Some((index, parts.len() as u16)),
            // The error may concern a later record, so judge this one by the parts already read.
            Err(_) => parts.is_empty(),
        }) {
            parts.push(row?.1);
        }
        let Some(stored) = record::assemble(index, &parts) else {
            // The missing parts may be in the page that could not be read.
            if let Some(Err(error)) = self.rows.next_if(|row| matches!(row, Err(StoreError::Io { .. }))) {
                return Err(error);
            }
            return Err(self.tree.corrupt(format!("record {index} is missing, or does not match its digest")));
        };
        if let Some(prev_term) = self.prev_term.filter(|prev_term| *prev_term != stored.prev_term) {
            return Err(self.tree.corrupt(format!(
                "record {index} was written after a record of term {}, but now follows one of term {prev_term}",
                stored.prev_term
            )));
        }
        self.next = index + 1;
        self.prev_term = Some(stored.record.term);
        Ok(stored)
    }
}

/// A record's cost beyond its entry, in sled's cache and in a range's size.
const RECORD_OVERHEAD_BYTES: u64 = 256;
/// sled's cache is unbounded, so a scan reopens the database after this many bytes. Only format 7 gets that large.
const READ_BYTES_MAX: u64 = if cfg!(test) { 64 << 10 } else { 96 << 20 };

pub(super) fn weight(record: &Record) -> u64 {
    RECORD_OVERHEAD_BYTES + record.entry.as_ref().map_or(0, |entry| entry.len() as u64)
}

/// Visits each record from `from` on, or the error in its place, until `each` returns false. Returns the database,
/// which it may have reopened.
pub(super) fn scan<E: From<StoreError>>(
    mut sled: SledDb,
    from: Index,
    mut each: impl FnMut(Index, Result<StoredRecord, StoreError>) -> Result<bool, E>,
) -> Result<SledDb, E> {
    let mut next = from;
    let mut prev_term = None;
    loop {
        let mut log = LogCursor { prev_term, ..LogCursor::at(sled.tree(), next)? };
        let mut bytes = 0;
        while bytes < READ_BYTES_MAX {
            let stored = (!log.has_ended()).then(|| log.read());
            bytes += stored.iter().flatten().map(|stored| weight(&stored.record)).sum::<u64>();
            if !stored.map_or(Ok(false), |stored| each(next, stored))? {
                drop(log);
                return Ok(sled);
            }
            next += 1;
        }
        prev_term = log.prev_term;
        drop(log);
        sled = sled.reopen()?;
    }
}

fn rows_from(tree: &Tree, from: Index) -> Result<Scan, StoreError> {
    tree.scan(rows::record_key(from, 0)..=rows::record_key(Index::MAX, u16::MAX))
}

/// Returns the stored digest of a record.
pub(super) fn digest_at(tree: &Tree, index: Index) -> Result<RecordDigest, StoreError> {
    tree.get(&rows::record_key(index, 0))?
        .and_then(|part| RecordHeader::decode(&part).map(|(head, _)| head.digest))
        .ok_or_else(|| tree.corrupt(format!("record {index} is missing or corrupt")))
}

/// Returns the keys of all rows from record `from` on.
pub(super) fn keys(tree: &Tree, from: Index) -> Result<Vec<sled::IVec>, StoreError> {
    rows_from(tree, from)?.map(|row| row.map(|(key, _)| key)).collect()
}

/// Returns true if any record from `from` on is intact, whatever precedes it.
pub(super) fn has_intact(tree: &Tree, from: Index) -> Result<bool, StoreError> {
    let index = |key: &[u8]| rows::parse_record_key(key).map(|(index, _)| index);
    let rows = rows_from(tree, from)?.collect::<Result<Vec<_>, _>>()?;
    Ok(rows.chunk_by(|(one, _), (other, _)| index(one) == index(other)).any(|rows| {
        let parts: Vec<&sled::IVec> = rows.iter().map(|(_, value)| value).collect();
        index(&rows[0].0).is_some_and(|index| record::assemble(index, &parts).is_some())
    }))
}
