//! The in-memory summary of the log that both stores keep, and the invariants that they enforce on every batch.

use crate::block_map::BlockMap;
use crate::error::StoreError;
use crate::types::{Batch, StateWrite};
use raftbank_consensus::{HardState, Index, NodeId, Record, Term, TermRun};
use raftbank_ledger::Hash;
use std::collections::BTreeMap;

/// Rejects a term that decreases, and a vote that changes within a term.
pub fn check_hard(old: &HardState, new: &HardState) -> Result<(), StoreError> {
    let vote_changed = new.term == old.term && old.vote.is_some() && new.vote != old.vote;
    if new.term < old.term || vote_changed {
        return Err(StoreError::corrupt(format!("attempt to roll term and vote back from {old:?} to {new:?}")));
    }
    Ok(())
}

/// The accepted incarnation of each peer. The table is stored as one row, so that no part of it can be rolled back
/// alone. The watermark records its version, which exposes a rollback of the whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Incarnations {
    /// Incremented on each change.
    pub version: u64,
    /// The incarnations, by member.
    pub by_node: BTreeMap<NodeId, u64>,
}

impl Incarnations {
    /// Merges the incarnations in a batch. Returns true if the table changed.
    pub fn merge(&mut self, batch: &Batch) -> bool {
        let mut changed = false;
        for (node, incarnation) in &batch.peers {
            changed |= self.by_node.insert(*node, *incarnation) != Some(*incarnation);
        }
        self.version += u64::from(changed);
        changed
    }
}

/// The terms and bounds of the log, and the positions of its blocks. All of it is derived from the records.
#[derive(Debug, Default)]
pub struct LogSummary {
    /// The terms of the records from index 1 on. A run begins wherever the term changes.
    pub runs: Vec<TermRun>,
    /// Index of the last record.
    pub last_index: Index,
    /// Index of the last applied record.
    pub applied: Index,
    /// The blocks in the applied records.
    pub block_map: BlockMap,
    /// Hash of the last applied block.
    pub head: Hash,
}

impl LogSummary {
    /// Returns the term of the record at `index`. The genesis block has term 0.
    pub fn term_at(&self, index: Index) -> Term {
        let after = self.runs.partition_point(|run| run.first <= index);
        after.checked_sub(1).map_or(0, |at| self.runs[at].term)
    }

    /// Checks that a splice leaves no gap, replaces no applied record, and ascends in index and term.
    pub fn check_splice(&self, from: Index, records: &[Record]) -> Result<(), StoreError> {
        if from <= self.applied {
            return Err(StoreError::corrupt(format!(
                "attempt to replace record {from}, which is committed and applied (up to {})",
                self.applied
            )));
        }
        if from > self.last_index + 1 {
            return Err(StoreError::corrupt(format!(
                "attempt to write record {from} after record {}, which would leave a gap",
                self.last_index
            )));
        }
        let mut term = self.term_at(from - 1);
        for (record, index) in records.iter().zip(from..) {
            if record.index != index || record.term < term || record.term == 0 {
                return Err(StoreError::corrupt(format!(
                    "attempt to write record {} of term {} at index {index} after term {term}",
                    record.index, record.term
                )));
            }
            term = record.term;
        }
        Ok(())
    }

    /// Drops the records from `from` on.
    pub fn truncate(&mut self, from: Index) {
        self.runs.retain(|run| run.first < from);
        self.last_index = from - 1;
    }

    /// Appends a record.
    pub fn push(&mut self, index: Index, term: Term) {
        if self.runs.last().is_none_or(|run| run.term != term) && index > 0 {
            self.runs.push(TermRun { first: index, term });
        }
        self.last_index = index;
    }

    /// Marks a record as applied. It must be the next one, and match the log.
    pub fn apply(&mut self, write: &StateWrite) -> Result<(), StoreError> {
        let term = self.term_at(write.index);
        let height = self.block_map.blocks();
        let block_fits = match (&write.height, &write.delta) {
            (None, None) => true,
            (Some(found), Some(delta)) => *found == height && delta.tip.height == height,
            _ => false,
        };
        if write.index != self.applied + 1 || write.index > self.last_index || write.term != term || !block_fits {
            return Err(StoreError::corrupt(format!(
                "attempt to write the result of record {} (term {}, height {:?}) after record {} of {} (height {}), \
                 where the log has term {term}",
                write.index,
                write.term,
                write.height,
                self.applied,
                self.last_index,
                height - 1
            )));
        }
        self.applied = write.index;
        if let Some(delta) = &write.delta {
            self.block_map.push(write.index, &delta.log);
            self.head = delta.tip.hash;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(index: Index, term: Term) -> Record {
        Record { index, term, entry: None, members: None }
    }

    fn summary(terms: &[Term]) -> LogSummary {
        let mut summary = LogSummary::default();
        for (index, term) in (0..).zip(terms) {
            summary.push(index, *term);
        }
        summary
    }

    #[test]
    fn terms_follow_appends_and_truncations() {
        let mut summary = summary(&[0, 1, 1, 4, 4, 6]);
        assert_eq!(summary.runs.iter().map(|run| run.first).collect::<Vec<_>>(), [1, 3, 5]);
        assert_eq!([0, 1, 2, 3, 4, 5, 9].map(|index| summary.term_at(index)), [0, 1, 1, 4, 4, 6, 6]);
        summary.truncate(4);
        assert_eq!((summary.last_index, summary.term_at(4)), (3, 4));
        summary.truncate(1);
        assert_eq!((summary.last_index, summary.runs.len()), (0, 0));
    }

    #[test]
    fn splice_rejects_gaps_applied_records_and_falling_terms() {
        let summary = LogSummary { applied: 6, ..summary(&[0, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3]) };
        summary.check_splice(7, &[record(7, 3), record(8, 3)]).unwrap();
        summary.check_splice(11, &[record(11, 4)]).unwrap();
        summary.check_splice(7, &[]).unwrap();
        for (from, records) in [
            (6, vec![record(6, 3)]),
            (12, vec![record(12, 3)]),
            (7, vec![record(8, 3)]),
            (7, vec![record(7, 2)]),
            (7, vec![record(7, 4), record(8, 3)]),
        ] {
            assert_eq!(summary.check_splice(from, &records).unwrap_err().exit_code(), 6);
        }
    }
}
