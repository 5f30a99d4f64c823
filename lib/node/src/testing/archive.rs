//! A model of the on-disk index, for the harnesses that run a node with evictions.

use std::collections::BTreeMap;
use std::convert::Infallible;

use raftbank_ledger::{Archived, Block, Fetched, Header, IdRecord, Replay, RequestId, Seed, State, Violation};
use raftbank_log::{MemoryReader, Reader};

/// The ids, finished holds and refunds of a chain up to some height, and the ledger that remains without them.
#[derive(Debug)]
pub struct Archive {
    genesis: Block,
    last: Header,
    replay: Replay,
    rows: BTreeMap<RequestId, Archived>,
    /// The height at which each hold finished.
    finished: BTreeMap<RequestId, u64>,
    /// The seed of the block that last changed each refund total.
    seeds: BTreeMap<RequestId, Option<Seed>>,
}

impl Archive {
    /// Creates an archive that holds block 0.
    ///
    /// # Errors
    /// It is not a genesis block.
    pub fn new(genesis: &Block) -> Result<Self, Violation> {
        let (mut replay, _) = Replay::new(genesis, 0)?;
        replay.evict();
        let mut archive = Self {
            genesis: genesis.clone(),
            last: genesis.header.clone(),
            replay,
            rows: BTreeMap::new(),
            finished: BTreeMap::new(),
            seeds: BTreeMap::new(),
        };
        archive.add_ids(genesis)?;
        Ok(archive)
    }

    /// Returns the height of its last block.
    pub fn height(&self) -> u64 {
        self.last.height
    }

    /// Archives the next block.
    ///
    /// # Errors
    /// It does not extend the chain, or reuses an id.
    pub fn push(&mut self, block: &Block) -> Result<(), Violation> {
        let changes = self.replay.apply(block, &self.references(&self.replay, block))?.changes;
        self.add_ids(block)?;
        for (id, hold) in changes.finished_holds() {
            self.rows.get_mut(id).expect("a request placed the hold").hold = Some(hold.clone());
            self.finished.insert(id.clone(), block.header.height);
        }
        for (id, total) in changes.refunds() {
            self.rows.get_mut(id).expect("a request made the payment").refund = Some(total.clone());
            self.seeds.insert(id.clone(), block.seed());
        }
        self.replay.evict();
        self.last = block.header.clone();
        Ok(())
    }

    /// Archives a store's applied blocks up to `height`.
    ///
    /// # Errors
    /// As [`Archive::push`].
    ///
    /// # Panics
    /// If the store has not applied them.
    pub fn advance(&mut self, reader: &MemoryReader, height: u64) -> Result<(), Violation> {
        (self.height() + 1..=height).try_for_each(|height| self.push(&applied(reader, height)?))
    }

    /// Performs a lookup.
    pub fn fetch(&self, ids: Vec<RequestId>) -> Fetched {
        let found = ids.iter().filter_map(|id| Some((id.clone(), self.rows.get(id)?.clone()))).collect();
        Fetched { as_of: self.height(), asked: ids, found }
    }

    /// Rebuilds the state after block `height` as a restart does: from a snapshot, the evicted leaves and the later
    /// blocks.
    ///
    /// # Errors
    /// The result does not match the block's state root.
    ///
    /// # Panics
    /// If the store has not applied that block.
    pub fn restore(&self, reader: &MemoryReader, height: u64) -> Result<State, Violation> {
        let mut snapshot = Vec::new();
        let Ok(()) = self.replay.write_snapshot(|bytes| {
            snapshot.extend_from_slice(bytes);
            Ok::<_, Infallible>(())
        });
        let mut replay = Replay::from_snapshot(&self.genesis, &self.last, &snapshot, 0)?;
        for height in self.height() + 1..=height {
            let block = applied(reader, height)?;
            let parent_ms = replay.state().tip().time_ms;
            replay.apply(&block, &self.references(&replay, &block))?;
            replay.remember_ids(&block, parent_ms)?;
        }
        let mut leaves = Vec::new();
        for (id, Archived { hold, refund, .. }) in &self.rows {
            leaves.extend(
                hold.as_ref()
                    .filter(|_| Some(self.finished[id]) <= replay.finished_holds_until())
                    .and_then(|hold| replay.hold_leaf(id, hold)),
            );
            leaves.extend(
                refund
                    .iter()
                    .filter(|refund| refund.is_refunded())
                    .map(|refund| replay.refund_leaf(id, refund, self.seeds[id])),
            );
        }
        replay.finish_with(leaves)
    }

    fn references(&self, replay: &Replay, block: &Block) -> Fetched {
        self.fetch(replay.state().references(block.entries.iter().map(|entry| &entry.request)))
    }

    fn add_ids(&mut self, block: &Block) -> Result<(), Violation> {
        for (index, entry) in (0..).zip(&block.entries) {
            let id = &entry.request.id;
            let digest = entry.request.digest();
            let record = IdRecord::of(&block.header, self.last.time_ms, index, entry, digest);
            let holds = entry.other_ids().map(|id| (id, IdRecord::of_hold_step(block.header.height, index)));
            for (id, record) in holds.chain([(id, record)]) {
                if self.rows.insert(id.clone(), Archived { record, hold: None, refund: None }).is_some() {
                    return Err(Violation::IdTwice(id.to_string()));
                }
            }
        }
        Ok(())
    }
}

fn applied(reader: &MemoryReader, height: u64) -> Result<Block, Violation> {
    Ok(Block::decode(&reader.block(height).ok().flatten().expect("the block is applied"))?)
}
