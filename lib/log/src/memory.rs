//! A store in memory with the disk's bad habits: what was not synced can be lost, any beginning of it can survive, and
//! a sync can fail. It can be rolled back to an older image of itself, as by a restored backup; as in a folder, the
//! high-water mark stands beside the image and is not rolled back with it.
//!
//! The disk outlives the store, as a real one does: [`MemoryDisk`] is kept by the test, [`MemoryStore`] by the node.

use crate::{
    derive::Derived,
    error::StoreError,
    meta::Meta,
    shape::{Peers, Shape, check_hard},
    types::{Batch, Expected, Opened, Reader, Store},
};
use raftbank_consensus::{Durable, Entry, HardState, Index, Record, Term, Write};
use raftbank_ledger::{Block, Hash, Violation};
use raftbank_planted::planted;
use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// A disk that forgets.
#[derive(Clone)]
pub struct MemoryDisk(Arc<Mutex<Inner>>);

/// The writing side.
pub struct MemoryStore {
    disk: MemoryDisk,
    life: u64,
    failed: bool,
}

/// The reading side.
#[derive(Clone)]
pub struct MemoryReader(MemoryDisk);

/// What a disk held at some time.
#[derive(Clone)]
pub struct MemoryImage {
    meta: Meta,
    hard: HardState,
    members: Peers,
    /// From the genesis block on.
    records: Vec<Record>,
}

/// The smallest changes a power cut can tell apart.
enum Step {
    Hard(HardState),
    Cut(Index),
    Append(Record),
    /// All that is known of them.
    Members(Peers),
}

/// What the disk must hold at least, and up to where that is known to be committed: the high-water mark.
#[derive(Clone, Copy)]
struct Mark {
    hard: HardState,
    /// Version of what is known of the other members.
    members: u64,
    last_index: Index,
    committed: Index,
}

struct Inner {
    /// What survives a power cut for certain.
    synced: MemoryImage,
    /// What the running node sees.
    current: MemoryImage,
    /// The way from `synced` to `current`.
    unsynced: Vec<Step>,
    /// What the running node has in memory.
    shape: Shape,
    /// Raised by every crash and close: a store of an earlier life can do nothing any more.
    life: u64,
    in_use: bool,
    syncs: u64,
    fail_next_sync: bool,
    /// The mark as the last process wrote it, and what of it survives a power cut.
    mark: Mark,
    synced_mark: Mark,
}

impl MemoryDisk {
    /// A disk with a finished data folder.
    ///
    /// # Errors
    /// `Mismatch` if `meta` names another cluster than `genesis` makes, `Corrupt` if `genesis` does not execute.
    pub fn create(meta: &Meta, genesis: &Block) -> Result<MemoryDisk, StoreError> {
        meta.check_genesis(&name(), genesis)?;
        let record = Record { index: 0, term: 0, entry: Some(Entry::from(genesis.encode())), members: None };
        let (hard, members) = (HardState::default(), Peers::default());
        let image = MemoryImage { meta: meta.clone(), hard, members, records: vec![record] };
        let mark = Mark { hard, members: 0, last_index: 0, committed: 0 };
        Ok(MemoryDisk(Arc::new(Mutex::new(Inner {
            synced: image.clone(),
            current: image,
            unsynced: Vec::new(),
            shape: Shape::default(),
            life: 0,
            in_use: false,
            syncs: 0,
            fail_next_sync: false,
            mark,
            synced_mark: mark,
        }))))
    }

    /// Opens the store on it.
    ///
    /// # Errors
    /// `InUse` while another store is open, `Mismatch`, `Corrupt`.
    pub fn open(&self, expected: &Expected) -> Result<(MemoryStore, MemoryReader, Opened), StoreError> {
        let mut inner = self.lock();
        if inner.in_use {
            return Err(StoreError::InUse { dir: name() });
        }
        inner.current.meta.check(&name(), &expected.cluster_id, &expected.node)?;
        inner.check_mark()?;
        let opened = inner.opened()?;
        // What an open hands out counts as durable, so it is made durable, as on a real disk.
        inner.settle();
        inner.in_use = true;
        let store = MemoryStore { disk: self.clone(), life: inner.life, failed: false };
        Ok((store, MemoryReader(self.clone()), opened))
    }

    /// Cuts the power. `keep` is told how many steps were not synced and says how many of them, from the oldest on,
    /// reached the disk all the same. Returns how many were lost. The open store, if any, is dead from here on.
    pub fn crash(&self, keep: impl FnOnce(usize) -> usize) -> usize {
        let mut inner = self.lock();
        let steps = std::mem::take(&mut inner.unsynced);
        let kept = keep(steps.len()).min(steps.len());
        for step in &steps[..kept] {
            inner.synced.apply(step);
        }
        inner.mark = inner.synced_mark;
        inner.end_life();
        steps.len() - kept
    }

    /// What a power cut would leave for certain.
    #[must_use]
    pub fn image(&self) -> MemoryImage {
        self.lock().synced.clone()
    }

    /// Puts an older image of this disk in the place of what it holds. The open store, if any, is dead from here on.
    pub fn roll_back(&self, image: MemoryImage) {
        let mut inner = self.lock();
        inner.unsynced.clear();
        inner.synced = image;
        inner.end_life();
    }

    /// Puts the row with what is known of the other members from an older image in the place of the one that it holds, as
    /// damage to a newer page does. The open store, if any, is dead from here on.
    pub fn roll_back_members(&self, image: &MemoryImage) {
        let mut inner = self.lock();
        inner.unsynced.retain(|step| !matches!(step, Step::Members(_)));
        inner.synced.members = image.members.clone();
        inner.end_life();
    }

    /// The high-water mark knows, after a power cut, of newer things about the other members than this image has.
    #[must_use]
    pub fn knows_members_better_than(&self, image: &MemoryImage) -> bool {
        image.members.version < self.lock().synced_mark.members
    }

    /// Term, vote and last record that a power cut would leave for certain.
    #[must_use]
    pub fn synced_promises(&self) -> (HardState, Index) {
        self.lock().synced.promises()
    }

    /// The same as far as the high-water mark knows it after a power cut.
    #[must_use]
    pub fn marked_promises(&self) -> (HardState, Index) {
        let inner = self.lock();
        (inner.synced_mark.hard, inner.synced_mark.last_index)
    }

    /// Takes back [`fail_next_sync`](Self::fail_next_sync).
    pub fn mend(&self) {
        self.lock().fail_next_sync = false;
    }

    /// Term of a record, if a power cut would leave it for certain.
    #[must_use]
    pub fn synced_term(&self, index: Index) -> Option<Term> {
        self.lock().synced.records.get(index as usize).map(|record| record.term)
    }

    /// Kills the process: the page cache survives, so nothing is lost that was handed over. The open store is dead from here on.
    pub fn kill(&self) {
        self.lock().end_life();
    }

    /// The next sync that has something to do fails, as on a device that reports an error.
    pub fn fail_next_sync(&self) {
        self.lock().fail_next_sync = true;
    }

    /// How many steps a power cut could lose now.
    #[must_use]
    pub fn unsynced(&self) -> usize {
        self.lock().unsynced.len()
    }

    /// How many syncs had something to do, since the disk was made.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.lock().syncs
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl MemoryImage {
    /// Term, vote and last record.
    #[must_use]
    pub fn promises(&self) -> (HardState, Index) {
        (self.hard, self.records.len() as Index - 1)
    }

    fn apply(&mut self, step: &Step) {
        match step {
            Step::Hard(hard) => self.hard = *hard,
            Step::Cut(from) => self.records.truncate(*from as usize),
            Step::Append(record) => self.records.push(record.clone()),
            Step::Members(members) => self.members = members.clone(),
        }
    }
}

impl Inner {
    fn settle(&mut self) {
        for step in std::mem::take(&mut self.unsynced) {
            self.synced.apply(&step);
        }
        let (hard, last_index) = self.synced.promises();
        let members = self.synced.members.version;
        self.mark = Mark { hard, members, last_index, committed: self.shape.applied };
        // A promise's mark is synced at once, a record's later (`sync_mark`).
        let Mark { last_index, committed, .. } = self.synced_mark;
        self.synced_mark = Mark { last_index, committed, ..self.mark };
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        if !self.unsynced.is_empty() {
            if std::mem::take(&mut self.fail_next_sync) {
                return Err(refused("injected sync failure"));
            }
            self.syncs += 1;
        }
        if !planted!(SyncDoesNothing) {
            self.settle();
        }
        Ok(())
    }

    fn sync_mark(&mut self) -> Result<(), StoreError> {
        self.sync()?;
        self.synced_mark = self.mark;
        Ok(())
    }

    /// What a process finds: the log, and what follows from the records that are known to be committed.
    fn opened(&mut self) -> Result<Opened, StoreError> {
        let MemoryImage { meta, hard, members, records } = &self.current;
        let applied = if planted!(ReplaySkipped) { 0 } else { self.mark.committed };
        let (chain, state) = self.derived(applied).and_then(Derived::finish).map_err(wrong)?;
        self.shape = Shape { applied, chain, ..Shape::default() };
        records.iter().for_each(|record| self.shape.push(record.index, record.term));
        Ok(Opened {
            meta: meta.clone(),
            durable: Durable {
                hard: *hard,
                terms: self.shape.runs.clone(),
                last_index: self.shape.last_index,
                committed: applied,
                tail: records[applied as usize + 1..].to_vec(),
                ..Durable::default()
            },
            applied,
            state,
            peers: members.peers.clone(),
            notes: Vec::new(),
        })
    }

    fn derived(&self, applied: Index) -> Result<Derived, Violation> {
        let mut derived = Derived::new(self.current.meta.cluster_id, 0);
        self.current.records[..=applied as usize].iter().try_for_each(|record| derived.push(record))?;
        Ok(derived)
    }

    fn check_mark(&self) -> Result<(), StoreError> {
        let ((hard, last_index), promised) = (self.current.promises(), self.mark);
        let vote_lost =
            hard.term == promised.hard.term && promised.hard.vote.is_some() && hard.vote != promised.hard.vote;
        let members_lost = self.current.members.version < promised.members && !planted!(MembersNotMarked);
        let promises_lost = hard.term < promised.hard.term || vote_lost || members_lost;
        let records_lost = last_index < promised.last_index;
        if last_index < promised.committed || (promises_lost || records_lost) && !planted!(MarkNotChecked) {
            return Err(StoreError::corrupt("the disk holds less than its durability watermark records".to_owned()));
        }
        Ok(())
    }

    fn end_life(&mut self) {
        self.life += 1;
        self.in_use = false;
        self.fail_next_sync = false;
        self.current = self.synced.clone();
        for step in &self.unsynced {
            self.current.apply(step);
        }
    }

    fn take(&mut self, step: Step) {
        self.current.apply(&step);
        self.unsynced.push(step);
    }

    fn write(&mut self, batch: &Batch) -> Result<(), StoreError> {
        for write in &batch.writes {
            match write {
                Write::Hard(hard) => {
                    check_hard(&self.current.hard, hard)?;
                    self.take(Step::Hard(*hard));
                }
                Write::Splice { from, records } => self.splice(*from, records)?,
            }
        }
        if self.current.members.take(batch) {
            self.unsynced.push(Step::Members(self.current.members.clone()));
        }
        batch.state.iter().try_for_each(|write| self.shape.apply(write))?;
        Ok(())
    }

    fn splice(&mut self, from: Index, records: &[Record]) -> Result<(), StoreError> {
        self.shape.check_splice(from, records)?;
        if from <= self.shape.last_index {
            for mark in [&mut self.mark, &mut self.synced_mark] {
                mark.last_index = mark.last_index.min(from - 1);
            }
            self.shape.cut(from);
            self.take(Step::Cut(from));
        }
        for record in records {
            self.shape.push(record.index, record.term);
            self.take(Step::Append(record.clone()));
        }
        Ok(())
    }
}

impl MemoryStore {
    fn attempt(&mut self, work: impl FnOnce(&mut Inner) -> Result<(), StoreError>) -> Result<(), StoreError> {
        let mut inner = self.disk.lock();
        if self.failed || inner.life != self.life {
            return Err(refused("the store stopped after an earlier error, or its machine crashed"));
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

    fn sync_mark(&mut self) -> Result<(), StoreError> {
        self.attempt(Inner::sync_mark)
    }

    fn close(mut self) -> Result<(), StoreError> {
        self.attempt(Inner::sync_mark)
    }
}

impl Drop for MemoryStore {
    fn drop(&mut self) {
        let mut inner = self.disk.lock();
        if inner.life == self.life {
            inner.end_life();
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
        Ok(inner.shape.chain.index_of(height).and_then(|index| inner.current.records[index as usize].entry.clone()))
    }

    fn applied(&self) -> (Index, u64) {
        let inner = self.0.lock();
        (inner.shape.applied, inner.shape.chain.blocks())
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Option<Hash>, StoreError> {
        Ok(self.0.lock().shape.chain.node(level, index))
    }
}

fn wrong(violation: Violation) -> StoreError {
    StoreError::corrupt(format!("replaying the applied records failed: {violation}"))
}

fn name() -> PathBuf {
    PathBuf::from("(memory)")
}

fn refused(why: &'static str) -> StoreError {
    StoreError::io("writing to", Path::new("(memory)"), io::Error::other(why))
}
