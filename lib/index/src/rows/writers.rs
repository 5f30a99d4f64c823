//! The writers of postings for the accounts that the current memtable has seen, found by account number.

use std::collections::HashMap;

use raftbank_ledger::{Account, BookedLine, Changes, Replay};

use crate::memtable::Memtable;
use crate::postings::Writer;

/// In [`Writers::by_number`], an account without a writer.
const NONE: u32 = u32::MAX;
/// The cache lines that so many lines touch must all fit the first-level cache.
const PREFETCHED_LINES: usize = 64;

#[derive(Default)]
pub struct Writers {
    all: Vec<Writer>,
    /// Positions in `all`.
    by_number: Vec<u32>,
    /// The same for names without an account: a refused request has postings too.
    missing: HashMap<Account, u32>,
    /// The same for the slots of the current block.
    by_slot: Vec<u32>,
}

impl Writers {
    /// Finds or adds the writer for each slot of the changes, which `replay` has not adopted yet.
    pub fn resolve(&mut self, changes: &Changes, replay: &Replay) {
        let position = |(slot, number): (usize, Option<u32>)| match number
            .and_then(|number| self.by_number.get(number as usize))
        {
            Some(&position) if position != NONE => position,
            _ => self.find_or_add(changes, replay, slot as u32, number),
        };
        self.by_slot = changes.numbers().enumerate().map(position).collect();
    }

    fn find_or_add(&mut self, changes: &Changes, replay: &Replay, slot: u32, number: Option<u32>) -> u32 {
        let account = replay.named(changes, slot);
        let position = account.before.is_none().then(|| self.missing.get(account.name).copied()).flatten();
        let position = position.unwrap_or_else(|| {
            self.all.push(Writer::new(account.before));
            self.all.len() as u32 - 1
        });
        match number.map(|number| number as usize) {
            Some(number) => {
                self.by_number.resize(self.by_number.len().max(number + 1), NONE);
                self.by_number[number] = position;
            }
            None => _ = self.missing.insert(account.name.clone(), position),
        }
        position
    }

    #[inline]
    pub fn get_mut(&mut self, slot: u32) -> &mut Writer {
        &mut self.all[self.by_slot[slot as usize] as usize]
    }

    /// Brings the writers and rows of the first few lines into the processor's cache, and returns the number of those
    /// lines. The processor overlaps cache misses only within loops as short as these.
    pub fn prefetch(&self, lines: &[BookedLine], memtable: &Memtable) -> usize {
        let mut rows = [[None; 2]; PREFETCHED_LINES];
        let row_of = |slot: u32| self.all[self.by_slot[slot as usize] as usize].row();
        for (rows, line) in rows.iter_mut().zip(lines) {
            *rows = [row_of(line.from), row_of(line.to)];
        }
        let count = lines.len().min(PREFETCHED_LINES);
        let lengths = rows[..count].as_flattened().iter().flatten().map(|row| memtable.length(*row));
        std::hint::black_box(lengths.fold(0, |all, length| all ^ length));
        count
    }
}
