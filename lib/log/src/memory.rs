//! An in-memory store with a disk's failure modes: a crash keeps any prefix of the unsynced writes, and a sync can
//! fail. It can also be rolled back to an older image, like a restored backup. As in a data directory, the watermark is
//! kept apart and is not rolled back.
//!
//! The disk outlives the store: the test keeps the [`MemoryDisk`], and the node the [`MemoryStore`].

use crate::{
    error::StoreError,
    meta::Meta,
    replay::Replayer,
    rules,
    summary::{Incarnations, LogSummary, check_hard},
    types::{Batch, Expected, Opened, Reader, Store},
};
use raftbank_consensus::{Durable, Entry, HardState, Index, Record, Term, Write};
use raftbank_ledger::{Block, Hash, Violation};
use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// A simulated disk that holds one data directory.
#[derive(Clone)]
pub struct MemoryDisk(Arc<Mutex<Inner>>);

/// The writer of a [`MemoryDisk`].
pub struct MemoryStore {
    disk: MemoryDisk,
    generation: u64,
    failed: bool,
}

/// A reader of a [`MemoryDisk`].
#[derive(Clone)]
pub struct MemoryReader(MemoryDisk);

/// The contents of a disk at one point in time.
#[derive(Clone)]
pub struct MemoryImage {
    meta: Meta,
    hard: HardState,
    incarnations: Incarnations,
    /// Starts with the genesis block.
    records: Vec<Record>,
}

/// An atomic write: a power cut keeps all of it or none.
enum Step {
    Hard(HardState),
    Truncate(Index),
    Append(Record),
    /// Replaces the whole table.
    Incarnations(Incarnations),
}

/// A lower bound on the disk's contents, and the commit index.
#[derive(Clone, Copy)]
struct Watermark {
    hard: HardState,
    /// Version of the incarnation table.
    incarnations: u64,
    last_index: Index,
    committed: Index,
}

struct Inner {
    /// The contents that are certain to survive a power cut.
    synced: MemoryImage,
    /// The contents that the running node sees.
    current: MemoryImage,
    /// The writes that lead from `synced` to `current`.
    unsynced: Vec<Step>,
    summary: LogSummary,
    /// Incremented by every crash and close, which invalidates the open store.
    generation: u64,
    in_use: bool,
    syncs: u64,
    fail_next_sync: bool,
    /// The watermark as last written, and as last synced.
    watermark: Watermark,
    synced_watermark: Watermark,
}

impl MemoryDisk {
    /// Creates a disk with a complete data directory.
    ///
    /// # Errors
    /// `Mismatch` if `meta` and `genesis` name different clusters; `Corrupt` if `genesis` does not execute.
    pub fn create(meta: &Meta, genesis: &Block) -> Result<MemoryDisk, StoreError> {
        meta.check_genesis(&name(), genesis)?;
        let record = Record { index: 0, term: 0, entry: Some(Entry::from(genesis.encode())), members: None };
        let hard = HardState::default();
        let incarnations = Incarnations::default();
        let image = MemoryImage { meta: meta.clone(), hard, incarnations, records: vec![record] };
        let watermark = Watermark { hard, incarnations: 0, last_index: 0, committed: 0 };
        Ok(Self::with(image, watermark))
    }

    fn with(image: MemoryImage, watermark: Watermark) -> MemoryDisk {
        MemoryDisk(Arc::new(Mutex::new(Inner {
            synced: image.clone(),
            current: image,
            unsynced: Vec::new(),
            summary: LogSummary::default(),
            generation: 0,
            in_use: false,
            syncs: 0,
            fail_next_sync: false,
            watermark,
            synced_watermark: watermark,
        })))
    }

    /// Opens the store.
    ///
    /// # Errors
    /// `InUse` while another store is open, `Mismatch`, `Corrupt`.
    pub fn open(&self, expected: &Expected) -> Result<(MemoryStore, MemoryReader, Opened), StoreError> {
        let mut inner = self.lock();
        if inner.in_use {
            return Err(StoreError::InUse { dir: name() });
        }
        inner.current.meta.check(&name(), &expected.cluster_id, &expected.node)?;
        inner.check_watermark()?;
        let opened = inner.opened()?;
        // The caller treats everything that it reads as durable, so sync it, as the real store does.
        inner.make_durable();
        inner.in_use = true;
        let store = MemoryStore { disk: self.clone(), generation: inner.generation, failed: false };
        Ok((store, MemoryReader(self.clone()), opened))
    }

    /// Cuts the power and invalidates the open store. `keep` receives the number of unsynced writes, and returns how
    /// many of the oldest survive. Returns the number that were lost.
    pub fn crash(&self, keep: impl FnOnce(usize) -> usize) -> usize {
        let mut inner = self.lock();
        let steps = std::mem::take(&mut inner.unsynced);
        let kept = keep(steps.len()).min(steps.len());
        for step in &steps[..kept] {
            inner.synced.apply(step);
        }
        inner.watermark = inner.synced_watermark;
        inner.invalidate_store();
        steps.len() - kept
    }

    /// Returns the synced contents.
    #[must_use]
    pub fn image(&self) -> MemoryImage {
        self.lock().synced.clone()
    }

    /// Returns an independent disk with the synced contents and their watermark, like a virtual machine's snapshot.
    #[must_use]
    pub fn snapshot(&self) -> MemoryDisk {
        let inner = self.lock();
        Self::with(inner.synced.clone(), inner.synced_watermark)
    }

    /// Returns a new member's disk with this disk's committed records, like a join from a copy. It has no vote, and
    /// remembers no peer.
    #[must_use]
    pub fn adopted_by(&self, meta: Meta) -> MemoryDisk {
        let inner = self.lock();
        let committed = inner.synced_watermark.committed;
        let records = inner.synced.records[..=committed as usize].to_vec();
        let hard = HardState { term: records[committed as usize].term, vote: None };
        let image = MemoryImage { meta, hard, incarnations: Incarnations::default(), records };
        Self::with(image, Watermark { hard, incarnations: 0, last_index: committed, committed })
    }

    /// Replaces the contents with an older image, and invalidates the open store.
    pub fn roll_back(&self, image: MemoryImage) {
        let mut inner = self.lock();
        inner.unsynced.clear();
        inner.synced = image;
        inner.invalidate_store();
    }

    /// Replaces only the incarnation table with that of an older image, as a corrupt page would, and invalidates the
    /// open store.
    pub fn roll_back_incarnations(&self, image: &MemoryImage) {
        let mut inner = self.lock();
        inner.unsynced.retain(|step| !matches!(step, Step::Incarnations(_)));
        inner.synced.incarnations = image.incarnations.clone();
        inner.invalidate_store();
    }

    /// Returns true if the synced watermark covers a newer incarnation table than the image has.
    #[must_use]
    pub fn has_newer_incarnations_than(&self, image: &MemoryImage) -> bool {
        image.incarnations.version < self.lock().synced_watermark.incarnations
    }

    /// Returns the synced term, vote and last log index.
    #[must_use]
    pub fn synced_state(&self) -> (HardState, Index) {
        self.lock().synced.raft_state()
    }

    /// Returns the term, vote and last log index in the synced watermark.
    #[must_use]
    pub fn watermark_state(&self) -> (HardState, Index) {
        let inner = self.lock();
        (inner.synced_watermark.hard, inner.synced_watermark.last_index)
    }

    /// Cancels [`fail_next_sync`](Self::fail_next_sync).
    pub fn cancel_sync_failure(&self) {
        self.lock().fail_next_sync = false;
    }

    /// Returns the term of a synced record.
    #[must_use]
    pub fn synced_term(&self, index: Index) -> Option<Term> {
        self.lock().synced.records.get(index as usize).map(|record| record.term)
    }

    /// Kills the process, which invalidates the open store. The page cache survives, so no write is lost.
    pub fn kill(&self) {
        self.lock().invalidate_store();
    }

    /// Makes the next sync that has pending writes fail.
    pub fn fail_next_sync(&self) {
        self.lock().fail_next_sync = true;
    }

    /// Returns the number of unsynced writes.
    #[must_use]
    pub fn unsynced(&self) -> usize {
        self.lock().unsynced.len()
    }

    /// Returns the number of syncs that had pending writes.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.lock().syncs
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl MemoryImage {
    /// Returns the term, vote and last log index.
    #[must_use]
    pub fn raft_state(&self) -> (HardState, Index) {
        (self.hard, self.records.len() as Index - 1)
    }

    fn apply(&mut self, step: &Step) {
        match step {
            Step::Hard(hard) => self.hard = *hard,
            Step::Truncate(from) => self.records.truncate(*from as usize),
            Step::Append(record) => self.records.push(record.clone()),
            Step::Incarnations(incarnations) => self.incarnations = incarnations.clone(),
        }
    }
}

impl Inner {
    fn make_durable(&mut self) {
        for step in std::mem::take(&mut self.unsynced) {
            self.synced.apply(&step);
        }
        let (hard, last_index) = self.synced.raft_state();
        let incarnations = self.synced.incarnations.version;
        self.watermark = Watermark { hard, incarnations, last_index, committed: self.summary.applied };
        // The watermark is synced at once for a term, vote or incarnation, and by `sync_watermark` for records.
        let Watermark { last_index, committed, .. } = self.synced_watermark;
        self.synced_watermark = Watermark { last_index, committed, ..self.watermark };
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        if !self.unsynced.is_empty() {
            if std::mem::take(&mut self.fail_next_sync) {
                return Err(io_error("injected sync failure"));
            }
            self.syncs += 1;
        }
        self.make_durable();
        Ok(())
    }

    fn sync_watermark(&mut self) -> Result<(), StoreError> {
        self.sync()?;
        self.synced_watermark = self.watermark;
        Ok(())
    }

    /// Recovers the log, and replays the records that are known to be committed.
    fn opened(&mut self) -> Result<Opened, StoreError> {
        let MemoryImage { meta, hard, incarnations, records } = &self.current;
        let applied = self.watermark.committed;
        let (block_map, state) = self.replayed(applied).and_then(Replayer::finish).map_err(replay_failed)?;
        self.summary = LogSummary { applied, block_map, ..LogSummary::default() };
        for record in records {
            self.summary.push(record.index, record.term);
        }
        Ok(Opened {
            meta: meta.clone(),
            durable: Durable {
                hard: *hard,
                terms: self.summary.runs.clone(),
                last_index: self.summary.last_index,
                committed: applied,
                tail: records[applied as usize + 1..].to_vec(),
                ..Durable::default()
            },
            applied,
            state,
            peers: incarnations.by_node.clone(),
            notes: Vec::new(),
        })
    }

    fn replayed(&self, applied: Index) -> Result<Replayer, Violation> {
        let mut replayed = Replayer::new(self.current.meta.cluster_id);
        for record in &self.current.records[..=applied as usize] {
            replayed.push(record)?;
        }
        Ok(replayed)
    }

    fn check_watermark(&self) -> Result<(), StoreError> {
        let (hard, last_index) = self.current.raft_state();
        let watermark = self.watermark;
        if last_index < watermark.committed
            || rules::hard_state_lost(hard, watermark.hard)
            || rules::incarnations_lost(self.current.incarnations.version, watermark.incarnations)
            || rules::records_lost(last_index, watermark.last_index)
        {
            return Err(StoreError::corrupt("the disk holds less than its durability watermark records".to_owned()));
        }
        Ok(())
    }

    fn invalidate_store(&mut self) {
        self.generation += 1;
        self.in_use = false;
        self.fail_next_sync = false;
        self.current = self.synced.clone();
        for step in &self.unsynced {
            self.current.apply(step);
        }
    }

    fn record_step(&mut self, step: Step) {
        self.current.apply(&step);
        self.unsynced.push(step);
    }

    fn write(&mut self, batch: &Batch) -> Result<(), StoreError> {
        for write in &batch.writes {
            match write {
                Write::Hard(hard) => {
                    check_hard(&self.current.hard, hard)?;
                    self.record_step(Step::Hard(*hard));
                }
                Write::Splice { from, records } => self.splice(*from, records)?,
            }
        }
        if self.current.incarnations.merge(batch) {
            self.unsynced.push(Step::Incarnations(self.current.incarnations.clone()));
        }
        for write in &batch.state {
            self.summary.apply(write)?;
        }
        Ok(())
    }

    fn splice(&mut self, from: Index, records: &[Record]) -> Result<(), StoreError> {
        self.summary.check_splice(from, records)?;
        if from <= self.summary.last_index {
            for watermark in [&mut self.watermark, &mut self.synced_watermark] {
                watermark.last_index = watermark.last_index.min(from - 1);
            }
            self.summary.truncate(from);
            self.record_step(Step::Truncate(from));
        }
        for record in records {
            self.summary.push(record.index, record.term);
            self.record_step(Step::Append(record.clone()));
        }
        Ok(())
    }
}

impl MemoryStore {
    fn attempt(&mut self, work: impl FnOnce(&mut Inner) -> Result<(), StoreError>) -> Result<(), StoreError> {
        let mut inner = self.disk.lock();
        if self.failed || inner.generation != self.generation {
            return Err(io_error("the store stopped after an earlier error, or its machine crashed"));
        }
        let result = work(&mut inner);
        self.failed = result.is_err();
        result
    }
}

impl Store for MemoryStore {
    fn write(&mut self, batch: &Batch) -> Result<(), StoreError> {
        self.attempt(|inner| inner.write(batch))
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        self.attempt(Inner::sync)
    }

    fn sync_watermark(&mut self) -> Result<(), StoreError> {
        self.attempt(Inner::sync_watermark)
    }

    fn close(mut self) -> Result<(), StoreError> {
        self.attempt(Inner::sync_watermark)
    }
}

impl Drop for MemoryStore {
    fn drop(&mut self) {
        let mut inner = self.disk.lock();
        if inner.generation == self.generation {
            inner.invalidate_store();
        }
    }
}

impl Reader for MemoryReader {
    fn records(&self, from: Index, bytes_max: usize) -> Result<Vec<Record>, StoreError> {
        let inner = self.0.lock();
        let mut bytes = 0_usize;
        let mut records = Vec::new();
        for record in inner.current.records.iter().skip(from as usize) {
            bytes = bytes.saturating_add(record.entry.as_ref().map_or(0, |entry| entry.len()));
            if bytes > bytes_max && !records.is_empty() {
                break;
            }
            records.push(record.clone());
        }
        Ok(records)
    }

    fn block(&self, height: u64) -> Result<Option<Entry>, StoreError> {
        let inner = self.0.lock();
        Ok(inner
            .summary
            .block_map
            .index_of(height)
            .and_then(|index| inner.current.records[index as usize].entry.clone()))
    }

    fn applied(&self) -> (Index, u64) {
        let inner = self.0.lock();
        (inner.summary.applied, inner.summary.block_map.blocks())
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Option<Hash>, StoreError> {
        Ok(self.0.lock().summary.block_map.node(level, index))
    }
}

fn replay_failed(violation: Violation) -> StoreError {
    StoreError::corrupt(format!("replaying the applied records failed: {violation}"))
}

fn name() -> PathBuf {
    PathBuf::from("(memory)")
}

fn io_error(why: &'static str) -> StoreError {
    StoreError::io("writing to", Path::new("(memory)"), io::Error::other(why))
}
