//! The audit's replay, which adds up the rows that the blocks imply.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::Bound;
use std::sync::Arc;

use raftbank_ledger::{Block, Changes, Outline, Replay};
use raftbank_query::Position;

use super::fingerprint::{self, Fingerprint};
use super::{Audit, OnStep, Subject};
use crate::memtable::Memtable;
use crate::rows::{OpenRows, metadata};
use crate::snapshot::{Snapshot, WORK_PER_EVICTION, broken, work_of};
use crate::{Error, View, account_metadata, blocks, keys};

/// A run of blocks ends after this much work, so that its rows stay in the processor's cache.
const WORK_PER_RUN: u64 = WORK_PER_EVICTION / 8;

/// The rows of a run of blocks within one segment.
struct Run {
    memtable: Memtable,
    rows: OpenRows,
    sums: BTreeMap<Subject, u64>,
    work: u64,
}

pub fn wrong_snapshot(snapshot: &Snapshot) -> Error {
    Error::Corrupt(format!("{} differs from the state that the blocks give", snapshot.path.display()))
}

impl Audit<'_> {
    pub(super) fn replay(
        &self,
        from: Option<&Snapshot>,
        to: Option<&Snapshot>,
        on_step: OnStep<'_>,
    ) -> Result<(), Error> {
        // The indexer's code expects a view that ends before the next block.
        let mut view = self.view.clone();
        let genesis = view.decoded_block(0)?;
        let (mut replay, opening) =
            Replay::new(&genesis, view.salt).map_err(|_| view.defect(0, "has a wrong block 0"))?;
        if let Some(snapshot) = from {
            replay = snapshot.load(&view, &genesis)?.ok_or_else(|| wrong_snapshot(snapshot))?;
            self.add(snapshot.height, Subject::Snapshot, state_sum(&mut replay, view.salt).wrapping_neg());
        }
        let last = to.map_or(view.height(), |snapshot| snapshot.height);
        let mut run = Run::new(view.salt);
        let mut unevicted_work = 0;
        for height in from.map_or(0, |snapshot| snapshot.height + 1)..=last {
            view.blocks = height;
            let bytes = view.unchecked_block(height)?;
            if height == 0 {
                run.push(&view, &mut replay, &bytes, genesis.clone(), Arc::clone(&opening.changes))?;
            } else {
                let wrong = |violation| view.defect(height, &format!("has a wrong block {height}: {violation}"));
                let block = replay.state().read_block(&bytes).map_err(wrong)?;
                let changes = replay.derive(&block, &view.references(&replay, &block)?).map_err(wrong)?;
                run.push(&view, &mut replay, &bytes, block, changes)?;
            }
            let end_of_part = self.view.end_of_part(height);
            if run.work >= WORK_PER_RUN.max(replay.leaves() / 16) || height == end_of_part.min(last) {
                unevicted_work += run.work;
                self.add_run(std::mem::replace(&mut run, Run::new(view.salt)), end_of_part)?;
            }
            if unevicted_work >= WORK_PER_EVICTION && Some(height) <= view.archived() {
                replay.evict();
                unevicted_work = 0;
            }
            if !on_step(1) {
                return Ok(());
            }
        }
        if to.is_some() {
            self.add(last, Subject::Snapshot, state_sum(&mut replay, view.salt));
        }
        Ok(())
    }

    fn add_run(&self, mut run: Run, end_of_part: u64) -> Result<(), Error> {
        let mut fingerprint = Fingerprint::new(self.view, end_of_part);
        for row in std::mem::take(&mut run.memtable).range(Bound::Unbounded, Bound::Unbounded) {
            let row = row?;
            let kind = row.0[0];
            if kind != keys::IDS {
                run.add(Subject::Rows(kind), fingerprint.of(&row).ok_or_else(|| Error::malformed("row"))?);
            }
        }
        for (subject, sum) in run.sums {
            self.add(end_of_part, subject, sum);
        }
        Ok(())
    }
}

impl Run {
    fn new(salt: u64) -> Self {
        Self { memtable: Memtable::default(), rows: OpenRows::new(salt), sums: BTreeMap::new(), work: 0 }
    }

    fn add(&mut self, subject: Subject, value: u64) {
        let sum = self.sums.entry(subject).or_default();
        *sum = sum.wrapping_add(value);
    }

    /// Applies the block after `view`, and collects its rows.
    fn push(
        &mut self,
        view: &View,
        replay: &mut Replay,
        bytes: &[u8],
        block: Block,
        changes: Arc<Changes>,
    ) -> Result<(), Error> {
        let height = view.blocks;
        // A forgotten id is a double payment, so this does not rely on the indexer's code.
        for (index, entry) in (0..).zip(&block.entries) {
            for id in entry.ids() {
                self.add(Subject::Rows(keys::IDS), fingerprint::of_id(view.hash(id), Position::new(height, index).0));
            }
        }
        if Some(height) <= view.archived() {
            self.add(Subject::Requests, block.entries.len() as u64);
        }
        let block = Outline::read_with(bytes, block.entries).map_err(|error| broken(height)(error.into()))?;
        self.rows.prepare(&changes, replay);
        if height > 0 {
            blocks::write_nodes(&mut self.memtable, &replay.adopt(&block.header, Arc::clone(&changes)).log);
        }
        self.rows.write(&mut self.memtable, &block, &changes, replay);
        let (of_holds, bare) = metadata::rows(view, &block)?;
        for (key, value) in of_holds.into_iter().chain(account_metadata::rows(view, &block)?) {
            self.memtable.insert(key, value);
        }
        for key in &bare {
            self.add(Subject::Rows(keys::METADATA), fingerprint::of_bytes(view.salt, key, &[]));
        }
        self.work += work_of(&block.header, &changes);
        Ok(())
    }
}

/// Adds up the hashes of everything that a snapshot of this ledger holds.
fn state_sum(replay: &mut Replay, salt: u64) -> u64 {
    let mut sum = 0_u64;
    replay.evict();
    let Ok(()) = replay.write_snapshot(|row| {
        sum = sum.wrapping_add(keys::hash(salt, row));
        Ok::<_, Infallible>(())
    });
    sum
}
