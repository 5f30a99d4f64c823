//! Every block that a leader has proposed, as read from the nodes' writes, and which of them are committed.

use std::collections::BTreeMap;

use raftbank_consensus::{Index, Term};
use raftbank_ledger::{Block, Day, Entry, Hash, Operation, Outcome, Request, RequestId};

use super::effects::Effects;
use super::time_zones::{local_day, may_be_by_clock, offset_set_by};

/// A block in a leader's log.
#[derive(Debug)]
pub struct Proposal {
    pub block: Block,
    pub hash: Hash,
    /// Its encoded size.
    pub bytes: usize,
    /// The blocks that were in flight when it was proposed, itself included.
    pub depth: usize,
    /// Whether one of its ids was submitted again while it was in flight.
    pub is_retried: bool,
}

impl Proposal {
    /// Whether it changes the members or the feature level.
    pub fn changes_rules(&self) -> bool {
        self.block.entries.iter().any(|entry| {
            let changes_members = matches!(entry.request.operation, Operation::Member(_));
            changes_members && entry.outcome == Outcome::Committed || entry.raised_level().is_some()
        })
    }
}

/// The entry that has taken an id in the committed chain.
#[derive(Debug)]
pub struct Recorded {
    pub height: u64,
    pub index: u32,
    pub outcome: Outcome,
    /// The digest of its request; `None` for the id of a hold within a transaction.
    pub digest: Option<Hash>,
    /// Its value date.
    pub date: Option<Day>,
    /// The digest without that date, if a leader may have chosen it.
    pub undated_digest: Option<Hash>,
    /// Whether a client was told that its own submission created it.
    pub is_claimed: bool,
}

impl Recorded {
    /// Whether a request with this digest is the one that was recorded.
    pub fn is_of(&self, digest: &Hash) -> bool {
        [self.digest, self.undated_digest].contains(&Some(*digest))
    }
}

/// The end of the chain, and the feature level, after a committed record.
#[derive(Clone, Copy, Debug)]
pub struct Committed {
    pub term: Term,
    pub height: u64,
    pub hash: Hash,
    pub level: u32,
}

/// The blocks of one run.
#[derive(Debug)]
pub struct Blocks {
    pub proposed: BTreeMap<(Term, Index), Proposal>,
    /// The timestamp of each block, by its hash.
    pub times: BTreeMap<Hash, u64>,
    pub recorded: BTreeMap<RequestId, Recorded>,
    pub effects: Effects,
    /// The height and the UTC offset of each committed time zone.
    pub zones: Vec<(u64, i32)>,
    /// By index. Index 0 stands for block 0.
    committed: Vec<Committed>,
}

impl Blocks {
    /// Starts with block 0 and its feature level.
    pub fn new(genesis: &Block, level: u32) -> Self {
        Self {
            proposed: BTreeMap::new(),
            times: BTreeMap::from([(genesis.hash(), genesis.header.time_ms)]),
            recorded: BTreeMap::new(),
            effects: Effects::default(),
            zones: Vec::new(),
            committed: vec![Committed { term: 0, height: 0, hash: genesis.hash(), level }],
        }
    }

    /// The blocks of a term's leader after the index that it has applied, oldest first.
    pub fn in_flight(&self, term: Term, applied: Index) -> impl DoubleEndedIterator<Item = &Proposal> {
        self.proposed.range((term, applied + 1)..(term + 1, 0)).map(|(_, proposal)| proposal)
    }

    /// The chain after the record at this index, if it is committed.
    pub fn at(&self, index: Index) -> Option<Committed> {
        self.committed.get(index as usize).copied()
    }

    /// The chain after the last committed record.
    pub fn end(&self) -> Committed {
        *self.committed.last().expect("block 0")
    }

    /// Commits the next record, which is of this term.
    pub fn commit(&mut self, term: Term) {
        let mut end = Committed { term, ..self.end() };
        if let Some(Proposal { block, hash, .. }) = self.proposed.get(&(term, self.committed.len() as Index)) {
            end.height = block.header.height;
            end.hash = *hash;
            for (entry, index) in block.entries.iter().zip(0..) {
                end.level = entry.raised_level().unwrap_or(end.level);
                self.effects.record((end.height, index), entry);
                self.zones.extend(offset_set_by(entry).map(|offset_s| (end.height, offset_s)));
                let Entry { request, outcome } = entry;
                let is_local =
                    |(_, offset_s): &(u64, i32)| request.date == Some(local_day(block.header.time_ms, *offset_s));
                let parent_ms = self.times.get(&block.header.previous).copied();
                let is_chosen =
                    self.zones.iter().any(is_local) || may_be_by_clock(request.date, block.header.time_ms, parent_ms);
                let undated = is_chosen.then(|| Request { date: None, ..request.clone() });
                for id in entry.ids() {
                    let is_own = *id == request.id;
                    let recorded = Recorded {
                        height: end.height,
                        index,
                        outcome: *outcome,
                        digest: is_own.then(|| request.digest()),
                        date: request.date,
                        undated_digest: undated.as_ref().filter(|_| is_own).map(Request::digest),
                        is_claimed: false,
                    };
                    self.recorded.insert(id.clone(), recorded);
                }
            }
        }
        self.committed.push(end);
    }
}
