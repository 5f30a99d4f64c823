//! Reads the rows of consecutive blocks with one scan.
//!
//! Finding a row in a segment costs several times as much as reading the next one. That adds up where each block has a
//! single request.

use lsm_tree::Slice;
use raftbank_query::Position;

use crate::blocks::chunk_key;
use crate::segment::{Row, Segment};
use crate::{Error, keys};

/// The first scan reads this much, and each further one in a row twice as much as the one before.
const BYTES_MIN: usize = 4 << 10;
const BYTES_MAX: usize = 256 << 10;

/// The rows around a reader's place in the chain. Single reads elsewhere, such as of a capture's hold, leave them alone.
#[derive(Default)]
pub struct ReadAhead {
    /// In chain order.
    rows: Vec<(Position, Slice)>,
    bytes: usize,
    /// The height of the last row that was read on its own.
    single: Option<u64>,
    #[cfg(test)]
    pub seeks: u64,
}

impl ReadAhead {
    /// The row of the chunk at `first`, which is in `segment`.
    pub fn get(&mut self, segment: &Segment, first: Position) -> Result<Option<Slice>, Error> {
        if let Some(row) = self.find(first) {
            return Ok(Some(row));
        }
        #[cfg(test)]
        {
            self.seeks += 1;
        }
        let height = first.height();
        let is_next_to = |other: u64| other.abs_diff(height) == 1 && first.index() == 0;
        let ends = [self.rows.first(), self.rows.last()].into_iter().flatten();
        let previous = if let Some(end) = ends.map(|(end, _)| end.height()).find(|end| is_next_to(*end)) {
            self.bytes = BYTES_MAX.min(2 * self.bytes);
            end
        } else if let Some(single) = self.single.filter(|single| is_next_to(*single)) {
            self.bytes = BYTES_MIN;
            single
        } else {
            self.single = Some(height);
            return segment.get(&chunk_key(first));
        };
        let key = chunk_key(first);
        if previous < height {
            self.fill(segment.range(&key[..]..=&chunk_key(Position(u64::MAX))[..]))?;
        } else {
            self.fill(segment.range(&chunk_key(Position(0))[..]..=&key[..]).rev())?;
            self.rows.reverse();
        }
        Ok(self.find(first))
    }

    fn find(&self, first: Position) -> Option<Slice> {
        let at = self.rows.binary_search_by_key(&first, |(position, _)| *position).ok()?;
        Some(self.rows[at].1.clone())
    }

    fn fill(&mut self, mut rows: impl Iterator<Item = Result<Row, Error>>) -> Result<(), Error> {
        self.rows.clear();
        let mut bytes = 0;
        while bytes < self.bytes
            && let Some((key, value)) = rows.next().transpose().inspect_err(|_| self.rows.clear())?
        {
            bytes += value.len();
            self.rows.push((Position(keys::suffix(&key)), value));
        }
        Ok(())
    }
}
