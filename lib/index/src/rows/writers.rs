//! The writers of postings for the accounts that the current memtable has seen, found by account number.

use std::collections::HashMap;

use raftbank_ledger::{Account, Changes, Replay};

use crate::memtable::Memtable;
use crate::postings::Writer;

/// In [`Writers::by_number`], an account without a writer.
const NONE: u32 = u32::MAX;

#[derive(Default)]
pub struct Writers {
    all: Vec<Writer>,
    /// Positions in `all`.
    by_number: Vec<u32>,
    /// The same for names without an account: a refused request has postings too.
    missing: HashMap<Account, u32>,
}

impl Writers {
    /// Returns the position of the writer for each slot of the changes, which `replay` has not adopted yet.
    pub fn resolve(&mut self, changes: &Changes, replay: &Replay) -> Vec<u32> {
        let position = |(slot, number): (usize, Option<u32>)| match number
            .and_then(|number| self.by_number.get(number as usize))
        {
            Some(&position) if position != NONE => position,
            _ => self.find_or_add(changes, replay, slot as u32, number),
        };
        changes.numbers().enumerate().map(position).collect()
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

    pub fn get_mut(&mut self, position: u32) -> &mut Writer {
        &mut self.all[position as usize]
    }

    /// Brings a writer and the end of its row into the processor's cache.
    pub fn touch(&self, position: u32, memtable: &Memtable) {
        let writer = &self.all[position as usize];
        std::hint::black_box(writer.exists());
        writer.row().into_iter().for_each(|row| memtable.touch(row));
    }

    /// Drops all writers, and keeps their memory for the next memtable.
    pub fn clear(&mut self) {
        self.all.clear();
        self.by_number.clear();
        self.missing = HashMap::new();
    }
}
