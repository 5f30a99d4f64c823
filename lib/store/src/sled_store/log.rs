//! Reading the log's rows.

use crate::{
    record::{self, Head, RecordDigest, Stored},
    rows,
    sled_db::{Scan, SledDb, Tree},
};
use raftbank_consensus::{Index, Record, Term};
use raftbank_log::StoreError;
use std::iter::Peekable;

/// Reads records one after the other. Each must be whole, and belong behind the one before.
pub(super) struct Log<'a> {
    tree: &'a Tree,
    rows: Peekable<Scan>,
    next: Index,
    /// Term of the record that was read last.
    before: Option<Term>,
}

impl<'a> Log<'a> {
    /// Begins at a record.
    pub fn at(tree: &'a Tree, index: Index) -> Result<Self, StoreError> {
        Ok(Self { tree, rows: rows_from(tree, index)?.peekable(), next: index, before: None })
    }

    /// True if there are no more rows.
    pub fn has_ended(&mut self) -> bool {
        self.rows.peek().is_none()
    }

    /// Length of the next entry, as far as that can be read before the whole.
    pub fn next_length(&mut self) -> usize {
        let row = self.rows.peek().and_then(|row| row.as_ref().ok());
        row.and_then(|(_, value)| Some(Head::decode(value)?.0.length)).unwrap_or(0) as usize
    }

    /// The next record.
    ///
    /// # Errors
    /// `Io`; `Corrupt` if it is missing, damaged, or does not follow the one before.
    pub fn read(&mut self) -> Result<Stored, StoreError> {
        let index = self.next;
        let mut parts: Vec<sled::IVec> = Vec::new();
        while let Some(row) = self.rows.next_if(|row| match row {
            Ok((key, _)) => rows::parse_record_key(key) == Some((index, parts.len() as u16)),
            // Of a later record, perhaps: this one is judged by what there is.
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
        if let Some(before) = self.before.filter(|before| *before != stored.before) {
            return Err(self.tree.corrupt(format!(
                "record {index} was written after a record of term {}, but now follows one of term {before}",
                stored.before
            )));
        }
        (self.next, self.before) = (index + 1, Some(stored.record.term));
        Ok(stored)
    }
}

/// What a record counts for beside its entry, in sled's cache and in a range's size.
const RECORD_OVERHEAD_BYTES: u64 = 256;
/// sled's cache is not bounded, so a database is reopened after so much was read. Only one of format 7 is that large.
const READ_BYTES_MAX: u64 = if cfg!(test) { 64 << 10 } else { 96 << 20 };

pub(super) fn weight(record: &Record) -> u64 {
    RECORD_OVERHEAD_BYTES + record.entry.as_ref().map_or(0, |entry| entry.len() as u64)
}

/// Visits each record from `from` on, or the error in its place, until `each` returns false. Hands the database back.
pub(super) fn scan<E: From<StoreError>>(
    mut sled: SledDb,
    from: Index,
    mut each: impl FnMut(Index, Result<Stored, StoreError>) -> Result<bool, E>,
) -> Result<SledDb, E> {
    let (mut next, mut before) = (from, None);
    loop {
        let (mut log, mut bytes) = (Log { before, ..Log::at(sled.tree(), next)? }, 0);
        while bytes < READ_BYTES_MAX {
            let stored = (!log.has_ended()).then(|| log.read());
            bytes += stored.iter().flatten().map(|stored| weight(&stored.record)).sum::<u64>();
            if !stored.map_or(Ok(false), |stored| each(next, stored))? {
                drop(log);
                return Ok(sled);
            }
            next += 1;
        }
        before = log.before;
        drop(log);
        sled = sled.reopen()?;
    }
}

fn rows_from(tree: &Tree, from: Index) -> Result<Scan, StoreError> {
    tree.scan(rows::record_key(from, 0)..=rows::record_key(Index::MAX, u16::MAX))
}

/// The digest a record is stored with.
pub(super) fn digest_at(tree: &Tree, index: Index) -> Result<RecordDigest, StoreError> {
    tree.get(&rows::record_key(index, 0))?
        .and_then(|part| Head::decode(&part).map(|(head, _)| head.digest))
        .ok_or_else(|| tree.corrupt(format!("record {index} is missing or corrupt")))
}

/// The keys of all rows from a record on.
pub(super) fn keys(tree: &Tree, from: Index) -> Result<Vec<sled::IVec>, StoreError> {
    rows_from(tree, from)?.map(|row| row.map(|(key, _)| key)).collect()
}

/// True if any record from this one on is whole, whatever stands before it.
pub(super) fn has_whole(tree: &Tree, from: Index) -> Result<bool, StoreError> {
    let index = |key: &[u8]| rows::parse_record_key(key).map(|(index, _)| index);
    let rows = rows_from(tree, from)?.collect::<Result<Vec<_>, _>>()?;
    Ok(rows.chunk_by(|(one, _), (other, _)| index(one) == index(other)).any(|rows| {
        let parts: Vec<&sled::IVec> = rows.iter().map(|(_, value)| value).collect();
        index(&rows[0].0).is_some_and(|index| record::assemble(index, &parts).is_some())
    }))
}
