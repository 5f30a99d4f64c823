//! What both stores keep in memory about the log and the state, and the rules that every batch must keep.

use crate::chain::Chain;
use crate::error::StoreError;
use crate::types::{Batch, StateWrite};
use raftbank_consensus::{HardState, Index, NodeId, Record, Term, TermRun};
use raftbank_ledger::Hash;
use std::collections::BTreeMap;

/// A term never goes back, and within a term a vote is given once.
pub fn check_hard(old: &HardState, new: &HardState) -> Result<(), StoreError> {
    let vote_changed = new.term == old.term && old.vote.is_some() && new.vote != old.vote;
    if new.term < old.term || vote_changed {
        return Err(StoreError::corrupt(format!("attempt to roll term and vote back from {old:?} to {new:?}")));
    }
    Ok(())
}

/// What this node knows of the other members, and decides from. It is stored as a whole, so that no part of it can be older
/// than the rest; the high-water mark has the version, so that all of it cannot be older than what was promised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peers {
    /// Raised with each change.
    pub version: u64,
    /// Incarnations that were accepted.
    pub peers: BTreeMap<NodeId, u64>,
}

impl Peers {
    /// Takes over what a batch says of them. True if that is news.
    pub fn take(&mut self, batch: &Batch) -> bool {
        let mut changed = false;
        for (node, incarnation) in &batch.peers {
            changed |= self.peers.insert(*node, *incarnation) != Some(*incarnation);
        }
        self.version += u64::from(changed);
        changed
    }
}

/// What both stores keep in memory about the log and the chain: it follows from the records.
#[derive(Debug, Default)]
pub struct Shape {
    /// The terms of records 1 to the last: each run begins where the term changes.
    pub runs: Vec<TermRun>,
    /// Index of the last record.
    pub last_index: Index,
    /// Index of the last applied record.
    pub applied: Index,
    /// Of the applied records.
    pub chain: Chain,
    /// Hash of the last block of it.
    pub head: Hash,
}

impl Shape {
    /// The term of the record at `index`; the genesis block has term 0.
    pub fn term_at(&self, index: Index) -> Term {
        let after = self.runs.partition_point(|run| run.first <= index);
        after.checked_sub(1).map_or(0, |at| self.runs[at].term)
    }

    /// A splice must leave no gap, keep what is applied, and ascend in index and term.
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

    /// Forgets the records from `from` on.
    pub fn cut(&mut self, from: Index) {
        self.runs.retain(|run| run.first < from);
        self.last_index = from - 1;
    }

    /// Takes the next record.
    pub fn push(&mut self, index: Index, term: Term) {
        if self.runs.last().is_none_or(|run| run.term != term) && index > 0 {
            self.runs.push(TermRun { first: index, term });
        }
        self.last_index = index;
    }

    /// Takes the result of a record. It must be the next one, and the record that is in the log there.
    pub fn apply(&mut self, write: &StateWrite) -> Result<(), StoreError> {
        let (term, height) = (self.term_at(write.index), self.chain.blocks());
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
            self.chain.push(write.index, &delta.log);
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

    fn shape(terms: &[Term]) -> Shape {
        let mut shape = Shape::default();
        (0..).zip(terms).for_each(|(index, term)| shape.push(index, *term));
        shape
    }

    #[test]
    fn terms_follow_pushes_and_cuts() {
        let mut shape = shape(&[0, 1, 1, 4, 4, 6]);
        assert_eq!(shape.runs.iter().map(|run| run.first).collect::<Vec<_>>(), [1, 3, 5]);
        assert_eq!([0, 1, 2, 3, 4, 5, 9].map(|index| shape.term_at(index)), [0, 1, 1, 4, 4, 6, 6]);
        shape.cut(4);
        assert_eq!((shape.last_index, shape.term_at(4)), (3, 4));
        shape.cut(1);
        assert_eq!((shape.last_index, shape.runs.len()), (0, 0));
    }

    #[test]
    fn a_splice_may_neither_leave_a_gap_nor_touch_applied_records_nor_go_back_in_term() {
        let shape = Shape { applied: 6, ..shape(&[0, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3]) };
        shape.check_splice(7, &[record(7, 3), record(8, 3)]).unwrap();
        shape.check_splice(11, &[record(11, 4)]).unwrap();
        shape.check_splice(7, &[]).unwrap();
        for (from, records) in [
            (6, vec![record(6, 3)]),
            (12, vec![record(12, 3)]),
            (7, vec![record(8, 3)]),
            (7, vec![record(7, 2)]),
            (7, vec![record(7, 4), record(8, 3)]),
        ] {
            assert_eq!(shape.check_splice(from, &records).unwrap_err().exit_code(), 6);
        }
    }
}
