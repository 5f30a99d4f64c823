//! Brings the index up to date with the log, and derives the state from it.
//!
//! The index holds blocks, not records. What else a record has (its index, its term, the no-ops before it, its members)
//! goes into a note on the few blocks where it does not simply continue from the block before.

use std::collections::BTreeMap;

use raftbank_consensus::{Index, Members, NodeId, Record, Term, TermRun};
use raftbank_index::{Error as IndexError, Indexer, View};
use raftbank_ledger::{Header, State, Violation};
use raftbank_log::shape::Shape;
use raftbank_log::{Chain, Meta, StoreError};

use super::layout::Layout;
use super::log;
use super::ranges::Range;
use crate::progress::{Counter, OnProgress, Progress};
use crate::sled_db::SledDb;

/// A block's record index, the terms that began since the block before, and the voters and learners that it sets.
type Note = (Index, Vec<(Index, Term)>, Option<(Vec<u16>, Vec<u16>)>);

/// The members of each applied record that changes them.
pub(super) type MemberChanges = BTreeMap<Index, Members>;

/// The note for the block in `record`, which `shape` holds but has not applied yet.
pub(super) fn note(shape: &Shape, record: &Record) -> Option<Vec<u8>> {
    let next = shape.chain.blocks().checked_sub(1).and_then(|last| shape.chain.index_of(last)).map(|index| index + 1);
    let new_runs =
        shape.runs.iter().rev().take_while(|run| Some(run.first) >= next).filter(|run| run.first <= record.index);
    let mut runs: Vec<_> = new_runs.map(|run| (run.first, run.term)).collect();
    runs.reverse();
    let numbers = |ids: &[NodeId]| ids.iter().map(|id| id.0).collect();
    let members = record.members.as_ref().map(|members| (numbers(&members.voters), numbers(&members.learners)));
    let is_plain = next == Some(record.index) && runs.is_empty() && members.is_none();
    (!is_plain).then(|| raftbank_codec::encode::<Note>(&(record.index, runs, members)))
}

/// The log up to the last block of a view.
fn read_notes(view: &View) -> Result<(Shape, MemberChanges), IndexError> {
    let (mut shape, mut changes, mut places) = (Shape::default(), MemberChanges::new(), Vec::new());
    for (height, note) in view.notes()? {
        let malformed = |_| IndexError::Corrupt(format!("the note on block {height} is malformed"));
        let (index, runs, members) = raftbank_codec::decode::<Note>(&note, note.len() as u64).map_err(malformed)?;
        places.push((height, index));
        shape.runs.extend(runs.into_iter().map(|(first, term)| TermRun { first, term }));
        let ids = |numbers: Vec<u16>| numbers.into_iter().map(NodeId).collect();
        changes.extend(
            members.map(|(voters, learners)| (index, Members { voters: ids(voters), learners: ids(learners) })),
        );
    }
    shape.chain = Chain::without_tree(view.archived().map_or(0, |last| last + 1), places);
    shape.applied = shape.chain.index_of(view.height()).unwrap_or(0);
    shape.last_index = shape.applied;
    Ok((shape, changes))
}

/// An error of the index while the node runs. The log is intact, so a restart repairs it.
pub fn of_index(error: IndexError) -> StoreError {
    match error {
        IndexError::Io { what, source } => StoreError::Io { what, source },
        IndexError::Behind(_) => StoreError::Io {
            what: "waiting for the index".to_owned(),
            source: std::io::Error::new(std::io::ErrorKind::TimedOut, error.to_string()),
        },
        other => StoreError::Io {
            what: "the index is corrupt; the next start rebuilds it from the log".to_owned(),
            source: std::io::Error::new(std::io::ErrorKind::InvalidData, other.to_string()),
        },
    }
}

/// Everything that follows from the committed records.
pub(super) struct Derived {
    pub indexer: Indexer,
    pub state: State,
    /// Ends at the last committed record.
    pub shape: Shape,
    pub changes: MemberChanges,
}

/// The committed part of a log.
pub(super) struct Committed<'a> {
    pub layout: &'a Layout,
    pub meta: &'a Meta,
    pub ranges: &'a [Range],
    pub last: Index,
    /// The hash of its last block, as the watermark has it.
    pub head: Option<[u8; 32]>,
    pub limits: raftbank_index::Limits,
}

enum Failure {
    Log(StoreError),
    Index(IndexError),
    /// The chain is valid, but it is not this node's.
    OtherChain,
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::Log(error)
    }
}

impl From<IndexError> for Failure {
    fn from(error: IndexError) -> Self {
        Self::Index(error)
    }
}

impl Committed<'_> {
    /// If the index contradicts the log, it is deleted and rebuilt. The log is corrupt only if its blocks are
    /// rejected even then: a new index that cannot be written or read back says nothing about them.
    pub fn derive(
        &self,
        mut sled: SledDb,
        on_progress: OnProgress<'_>,
        notes: &mut Vec<String>,
    ) -> Result<(SledDb, Derived), StoreError> {
        let dir = self.layout.index();
        if !dir.exists() && !self.ranges.is_empty() && !self.layout.is_copy() {
            notes.push("the index was missing, and was rebuilt from the log".to_owned());
        }
        let mut is_rebuild = false;
        loop {
            let mut next = 0;
            let contradiction = match self.attempt(sled, &mut next, on_progress, notes) {
                Ok(derived) => return Ok(derived),
                Err(Failure::Log(error)) => return Err(error),
                Err(Failure::Index(IndexError::Chain { violation, .. })) if violation.is_newer() => {
                    return Err(StoreError::Newer {
                        dir: self.layout.shown.clone(),
                        index: next,
                        why: violation.to_string(),
                    });
                }
                Err(Failure::OtherChain) => "the blocks are not those that were applied".to_owned(),
                Err(Failure::Index(error @ IndexError::Chain { .. })) => error.to_string(),
                Err(Failure::Index(IndexError::Corrupt(what))) if !is_rebuild => what,
                Err(Failure::Index(error)) => return Err(of_index(error)),
            };
            if is_rebuild {
                return Err(StoreError::corrupt(format!(
                    "the committed records up to record {next} do not form a valid chain: {contradiction} (data \
                     directory {})",
                    self.layout.shown.display()
                )));
            }
            notes.push(format!("the index was rebuilt from the log: {contradiction}"));
            crate::crashsafe::remove_dir_all(&dir)?;
            (sled, is_rebuild) = (SledDb::open(&self.layout.sled(), &self.layout.shown)?, true);
        }
    }

    /// Leaves the index of the record that it was working on in `at`.
    fn attempt(
        &self,
        sled: SledDb,
        at: &mut Index,
        on_progress: OnProgress<'_>,
        notes: &mut Vec<String>,
    ) -> Result<(SledDb, Derived), Failure> {
        // The index may hold blocks that were committed, but not yet covered by the watermark.
        let mut is_committed = |view: &View| Ok(read_notes(view)?.0.applied <= self.last);
        let mut indexer = Indexer::open(
            &self.layout.index(),
            self.meta.incarnation,
            self.limits,
            &mut is_committed,
            on_progress,
            notes,
        )?;
        let (mut shape, mut changes) = read_notes(&indexer.index().view())?;
        let from = if shape.chain.blocks() == 0 { 0 } else { shape.applied + 1 };
        let mut counter = Counter::new("records indexed", Some((self.last + 1).saturating_sub(from)), on_progress);
        let mut each = |record: Record, on_progress: OnProgress<'_>| {
            *at = record.index;
            counter.add(&record, on_progress);
            shape.push(record.index, record.term);
            if let Some(entry) = &record.entry {
                let broken = |violation| IndexError::Chain { height: shape.chain.blocks(), violation };
                let found = Header::of_block(entry).map_err(|error| broken(error.into()))?.term;
                if found != record.term {
                    return Err(broken(Violation::Term { expected: record.term, found }).into());
                }
                indexer.push_watched(entry, note(&shape, &record), on_progress)?;
                shape.chain.push(record.index, &[]);
                changes.extend(record.members.map(|members| (record.index, *members)));
            }
            shape.applied = record.index;
            Ok::<_, Failure>(record.index < self.last)
        };
        for range in self.ranges.iter().filter(|range| from < range.last) {
            // It is read for its checksums, for the copy, and by sled.
            on_progress(Progress::Opening { bytes: range.seal.bytes() });
            range.each(self.layout, from.max(range.first), &mut |record| each(record, on_progress))?;
        }
        let active = from.max(self.ranges.last().map_or(0, |range| range.last));
        let sled = if active <= self.last {
            log::scan(sled, active, |_, stored| each(stored?.record, on_progress))?
        } else {
            sled
        };
        if shape.applied != self.last {
            return Err(sled.tree().corrupt(format!("committed record {} is missing", shape.applied + 1)).into());
        }
        *at = self.last;
        if shape.chain.blocks() == 0 {
            return Err(Failure::OtherChain);
        }
        let state = indexer.state_watched(on_progress)?;
        shape.head = state.tip().hash;
        if state.cluster_id() != self.meta.cluster_id || self.head.is_some_and(|head| head != shape.head.0) {
            return Err(Failure::OtherChain);
        }
        Ok((sled, Derived { indexer, state, shape, changes }))
    }
}
