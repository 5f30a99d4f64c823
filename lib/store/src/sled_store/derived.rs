//! Brings the index up to date with the log, and derives the state from it.
//!
//! The index holds blocks, not records. The rest of a record (its log index, term, preceding no-ops and members) is
//! stored as a note, but only on the few blocks where it cannot be inferred from the previous block.
//!
//! The index is usable only up to its first bad segment. If the log is damaged in the blocks that a rebuild needs, the
//! start fails and leaves the index as it is, even if a later segment still has those blocks.

use std::collections::BTreeMap;

use raftbank_consensus::{Index, Members, NodeId, Record, Term, TermRun};
use raftbank_index::{Error as IndexError, Indexer, Inventory, View};
use raftbank_ledger::{Block, State, Violation};
use raftbank_log::summary::LogSummary;
use raftbank_log::{BlockMap, Meta, StoreError};

use super::feed::Decoded;
use super::layout::Layout;
use super::ranges::Range;
use crate::progress::{Counter, OnProgress, Progress};
use crate::sled_db::SledDb;

/// A block's log index, the terms that began since the previous block, and the voters and learners that it sets.
type Note = (Index, Vec<(Index, Term)>, Option<(Vec<u16>, Vec<u16>)>);

/// The members of each applied record that changes them.
pub(super) type MemberChanges = BTreeMap<Index, Members>;

/// Returns the note for the block in `record`, which `summary` holds but has not applied yet.
pub(super) fn note(summary: &LogSummary, record: &Record) -> Option<Vec<u8>> {
    let next = summary
        .block_map
        .blocks()
        .checked_sub(1)
        .and_then(|last| summary.block_map.index_of(last))
        .map(|index| index + 1);
    let new_runs =
        summary.runs.iter().rev().take_while(|run| Some(run.first) >= next).filter(|run| run.first <= record.index);
    let mut runs: Vec<_> = new_runs.map(|run| (run.first, run.term)).collect();
    runs.reverse();
    let numbers = |ids: &[NodeId]| ids.iter().map(|id| id.0).collect();
    let members = record.members.as_ref().map(|members| (numbers(&members.voters), numbers(&members.learners)));
    let is_plain = next == Some(record.index) && runs.is_empty() && members.is_none();
    (!is_plain).then(|| raftbank_codec::encode::<Note>(&(record.index, runs, members)))
}

/// Reconstructs the log's summary up to the last block of a view.
pub(super) fn read_notes(view: &View) -> Result<(LogSummary, MemberChanges), IndexError> {
    let mut summary = LogSummary::default();
    let mut changes = MemberChanges::new();
    let mut positions = Vec::new();
    for (height, note) in view.notes()? {
        let malformed = |_| IndexError::Corrupt(format!("the note on block {height} is malformed"));
        let (index, runs, members) = raftbank_codec::decode::<Note>(&note, note.len() as u64).map_err(malformed)?;
        positions.push((height, index));
        summary.runs.extend(runs.into_iter().map(|(first, term)| TermRun { first, term }));
        let ids = |numbers: Vec<u16>| numbers.into_iter().map(NodeId).collect();
        changes.extend(
            members.map(|(voters, learners)| (index, Members { voters: ids(voters), learners: ids(learners) })),
        );
    }
    summary.block_map = BlockMap::without_tree(view.archived().map_or(0, |last| last + 1), positions);
    summary.applied = summary.block_map.index_of(view.height()).unwrap_or(0);
    summary.last_index = summary.applied;
    Ok((summary, changes))
}

/// Converts an error of the index. The log is intact, so a restart repairs it.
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

/// Whether [`of_index`] has made this error of a corrupt index.
pub fn is_index_corrupt(error: &StoreError) -> bool {
    matches!(error, StoreError::Io { source, .. } if source.kind() == std::io::ErrorKind::InvalidData)
}

/// The state derived from the committed records.
pub(super) struct Derived {
    pub indexer: Indexer,
    pub state: State,
    /// Ends at the last committed record.
    pub summary: LogSummary,
    pub changes: MemberChanges,
}

/// The committed part of a log.
pub(super) struct Committed<'a> {
    pub layout: &'a Layout,
    pub meta: &'a Meta,
    pub ranges: &'a [Range],
    pub last: Index,
    /// The hash of its last block, according to the watermark.
    pub head: [u8; 32],
    pub limits: raftbank_index::Limits,
}

pub(super) enum DeriveError {
    Log(StoreError),
    Index(IndexError),
    /// The chain is valid, but it is not this node's.
    OtherChain,
}

impl From<StoreError> for DeriveError {
    fn from(error: StoreError) -> Self {
        Self::Log(error)
    }
}

impl From<IndexError> for DeriveError {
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
                Err(DeriveError::Log(error)) => return Err(error),
                Err(DeriveError::Index(IndexError::Chain { violation, .. })) if violation.is_newer() => {
                    return Err(StoreError::Newer {
                        dir: self.layout.shown.clone(),
                        index: next,
                        why: violation.to_string(),
                    });
                }
                Err(DeriveError::OtherChain) => "the blocks are not those that were applied".to_owned(),
                Err(DeriveError::Index(error @ IndexError::Chain { .. })) => error.to_string(),
                Err(DeriveError::Index(IndexError::Corrupt(what))) if !is_rebuild => what,
                Err(DeriveError::Index(error)) => return Err(of_index(error)),
            };
            if is_rebuild {
                return Err(StoreError::corrupt(format!(
                    "the committed records up to record {next} do not form a valid chain: {contradiction} (data \
                     directory {})",
                    self.layout.shown.display()
                )));
            }
            self.check_ranges(0, on_progress)?;
            notes.push(format!("the index was rebuilt from the log: {contradiction}"));
            crate::crashsafe::remove_dir_all(&dir)?;
            sled = SledDb::open(&self.layout.sled(), &self.layout.shown)?;
            is_rebuild = true;
        }
    }

    /// Reads the sealed records from `from` on before their index files are deleted, which may be the last good copy.
    fn check_ranges(&self, from: Index, on_progress: OnProgress<'_>) -> Result<(), StoreError> {
        for range in self.ranges.iter().filter(|range| from < range.last) {
            on_progress(Progress::Opening { bytes: range.bytes_to_open() });
            let mut counter = Counter::new("sealed records checked", Some(range.last - range.first), on_progress);
            let read = range.each(self.layout, range.first, &mut |record| {
                counter.add(&record, on_progress);
                Ok(true)
            });
            read.map_err(|error| range.indispensable(self.layout, error))?;
        }
        Ok(())
    }

    /// Keeps the index of the current record in `at`, for error messages.
    fn attempt(
        &self,
        sled: SledDb,
        at: &mut Index,
        on_progress: OnProgress<'_>,
        notes: &mut Vec<String>,
    ) -> Result<(SledDb, Derived), DeriveError> {
        // The index may hold blocks that were committed, but not yet covered by the watermark.
        let mut is_committed = |view: &View| Ok(read_notes(view)?.0.applied <= self.last);
        let inventory =
            Inventory::of(&self.layout.index(), self.meta.incarnation, &mut is_committed, on_progress, notes)?;
        let (mut summary, mut changes) = read_notes(&inventory.view)?;
        let from = if summary.block_map.blocks() == 0 { 0 } else { summary.applied + 1 };
        if inventory.drops_blocks {
            self.check_ranges(from, on_progress)?;
        }
        let mut indexer = Indexer::open(inventory, self.limits, on_progress)?;
        let mut counter = Counter::new("records indexed", Some((self.last + 1).saturating_sub(from)), on_progress);
        let mut push = |indexer: &mut Indexer, (record, block): Decoded, on_progress: OnProgress<'_>| {
            *at = record.index;
            counter.add(&record, on_progress);
            summary.push(record.index, record.term);
            if let Some((entry, block)) = record.entry.as_ref().zip(block) {
                if let Ok(Block { header, .. }) = &block
                    && header.term != record.term
                {
                    let violation = Violation::Term { expected: record.term, found: header.term };
                    return Err(IndexError::Chain { height: summary.block_map.blocks(), violation }.into());
                }
                indexer.push_decoded(entry, block, note(&summary, &record), on_progress)?;
                summary.block_map.push(record.index, &[]);
                changes.extend(record.members.map(|members| (record.index, *members)));
            }
            summary.applied = record.index;
            Ok(())
        };
        let sled = indexer.rebuild(on_progress, |indexer, on_progress| {
            self.feed(sled, from, on_progress, |decoded, on_progress| push(indexer, decoded, on_progress))
        })?;
        if summary.applied != self.last {
            return Err(sled.tree().corrupt(format!("committed record {} is missing", summary.applied + 1)).into());
        }
        *at = self.last;
        if summary.block_map.blocks() == 0 {
            return Err(DeriveError::OtherChain);
        }
        let state = indexer.state_watched(on_progress)?;
        summary.head = state.tip().hash;
        if state.cluster_id() != self.meta.cluster_id || self.head != summary.head.0 {
            return Err(DeriveError::OtherChain);
        }
        Ok((sled, Derived { indexer, state, summary, changes }))
    }
}
