//! Writes a chain into a new data directory, executing every block. Like a running node, it evicts what the index
//! holds, so memory does not grow with the chain.
//!
//! The log that it writes has other no-op records than the log that the chain came from, so the node cannot be the peer
//! of any existing one. Members that join it copy its log.

use std::path::{Path, PathBuf};

use raftbank_consensus::{Entry, HardState, Members, Record, Write};
use raftbank_ledger::{
    Block, Delta, Executed, Fetched, Header, MemberNumber, NodeName, Request, Seed, State, Violation, pow,
};
use raftbank_node::roster;
use raftbank_service::Failure;
use raftbank_store::{Batch, Expected, SledReader, SledStore, StateWrite, Store, StoreError, of_index};

use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir;
use crate::failure::{invalid, of_store};

/// Bytes of blocks that are written and synced together.
const BATCH_BYTES: usize = 2 << 20;

/// A data directory under construction.
pub struct ChainWriter {
    dir: PathBuf,
    store: SledStore,
    reader: SledReader,
    state: State,
    /// Executed, but not yet written.
    records: Vec<Record>,
    applied: Vec<StateWrite>,
    bytes: usize,
    /// The index and term of the last record.
    index: u64,
    term: u64,
}

impl ChainWriter {
    /// Creates the directory with block 0. If the operator has no genesis file for that block, also call
    /// [`data_dir::keep_genesis`].
    pub fn create(dir: &Path, config: &Config, genesis: &GenesisBlock) -> Result<Self, Failure> {
        data_dir::create(dir, config, genesis, 1)?;
        Self::resume(dir, config, genesis)
    }

    /// Continues in a directory that was just created or adopted.
    pub fn resume(dir: &Path, config: &Config, genesis: &GenesisBlock) -> Result<Self, Failure> {
        let expected = Expected { cluster_id: genesis.cluster_id, node: config.node.id.clone() };
        let (store, reader, opened) =
            SledStore::open_watched(dir, &expected, config.storage.limits(), |_| ()).map_err(of_store)?;
        let dir = dir.to_owned();
        let mut state = opened.state;
        state.set_secret(Seed(rand::random()));
        let index = opened.durable.last_index;
        let term = opened.durable.hard.term;
        Ok(Self { dir, store, reader, state, records: Vec::new(), applied: Vec::new(), bytes: 0, index, term })
    }

    /// The directory that is being written.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// The state after the last block. Old request ids, finished holds and refund totals may have been evicted.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Verifies, executes and appends the next block.
    ///
    /// # Errors
    /// `Corrupt` if it is not a valid next block; the writer is then unchanged.
    pub fn append(&mut self, block: &Block) -> Result<(), Failure> {
        let checked = block.check_static(self.state.difficulty(), self.state.cluster_id());
        checked.map_err(rejected(&block.header))?;
        self.append_checked(block, block.encode())
    }

    /// What is wrong with the execution of a block, if it were appended.
    pub fn violation(&self, block: &Block) -> Result<Option<Violation>, Failure> {
        let fetched = self.fetch(block.entries.iter().map(|entry| &entry.request))?;
        Ok(self.state.check_with(&fetched, &[], block).err())
    }

    /// [`ChainWriter::append`] for a block that has passed [`Block::check_static`], and its encoding.
    pub fn append_checked(&mut self, block: &Block, bytes: Vec<u8>) -> Result<(), Failure> {
        let fetched = self.fetch(block.entries.iter().map(|entry| &entry.request))?;
        let executed = self.state.check_with(&fetched, &[], block).map_err(rejected(&block.header))?;
        self.commit(executed, &block.header, bytes)
    }

    /// Executes requests as the next block, mines it and appends it. A request whose id is taken is left out.
    ///
    /// # Errors
    /// `Corrupt` if the block would be empty or its term would fall.
    pub fn execute(
        &mut self,
        requests: Vec<Request>,
        time_ms: u64,
        term: u64,
        proposer: NodeName,
    ) -> Result<Block, Failure> {
        let executed = self.state.execute_with(&self.fetch(requests.iter())?, requests, time_ms);
        let header = executed.seal(&self.state, term, proposer);
        if executed.is_empty() {
            return Err(rejected(&header)(Violation::Empty));
        }
        if term < self.term {
            return Err(rejected(&header)(Violation::TermFell { previous: self.term, found: term }));
        }
        let nonce = pow::mine(&header, 0, u64::MAX).expect("the difficulty is at most 24 bits");
        let block = executed.block(Header { nonce, ..header });
        self.commit(executed, &block.header, block.encode())?;
        Ok(block)
    }

    /// Syncs and closes the directory as that of the member with this number. Returns the final state.
    pub fn finish(mut self, number: MemberNumber) -> Result<State, Failure> {
        self.flush()?;
        // A member can join from a copy of these files only if they reach the block that gives the cluster its identity.
        if self.reader.sealed_records() > 0 {
            self.store.flush_index().map_err(of_store)?;
        }
        drop(self.reader);
        self.store.close().map_err(of_store)?;
        SledStore::renumber(&self.dir, number).map_err(of_store)?;
        Ok(self.state)
    }

    fn fetch<'a>(&self, requests: impl Iterator<Item = &'a Request>) -> Result<Fetched, Failure> {
        fetch(&self.state, &self.reader, requests).map_err(of_store)
    }

    fn commit(&mut self, executed: Executed, header: &Header, bytes: Vec<u8>) -> Result<(), Failure> {
        let members = executed.members().map(|members| Box::new(roster(members)));
        let delta = self.state.commit(executed, header).map_err(rejected(header))?;
        // A leader changes the membership only after its no-op is committed, and followers check that.
        if members.is_some() && header.term != self.term {
            self.push(header.term, None, None, None);
        }
        self.bytes += bytes.len();
        self.push(header.term, Some(Entry::from(bytes)), members, Some((header.height, delta)));
        if self.bytes >= BATCH_BYTES { self.flush() } else { Ok(()) }
    }

    fn push(&mut self, term: u64, entry: Option<Entry>, members: Option<Box<Members>>, done: Option<(u64, Delta)>) {
        let index = self.index + 1;
        self.index = index;
        self.term = term;
        self.records.push(Record { index, term, entry, members });
        let (height, delta) = done.unzip();
        self.applied.push(StateWrite { index, term, height, delta });
    }

    fn flush(&mut self) -> Result<(), Failure> {
        let Some(from) = self.records.first().map(|record| record.index) else { return Ok(()) };
        let hard = Write::Hard(HardState { term: self.term, vote: None });
        let splice = Write::Splice { from, records: std::mem::take(&mut self.records) };
        let records = Batch { writes: vec![hard, splice], ..Batch::default() };
        let applied = Batch { state: std::mem::take(&mut self.applied), ..Batch::default() };
        for batch in [records, applied] {
            self.store.write(&batch).and_then(|()| self.store.sync()).map_err(of_store)?;
        }
        self.bytes = 0;
        if let Some(height) = self.reader.index().archived().map_err(|error| of_store(of_index(error)))? {
            self.state.evict(height);
        }
        Ok(())
    }
}

/// Reads from the index what `state` has evicted, and needs in order to execute the requests.
pub(super) fn fetch<'a>(
    state: &State,
    reader: &SledReader,
    requests: impl Iterator<Item = &'a Request>,
) -> Result<Fetched, StoreError> {
    let Some(as_of) = state.archived() else { return Ok(Fetched::default()) };
    reader.index().view().fetch(state.lookup(requests), as_of).map_err(of_index)
}

fn rejected(header: &Header) -> impl FnOnce(Violation) -> Failure {
    let height = header.height;
    move |violation| {
        let what = if violation.is_newer() { "cannot be executed" } else { "is not valid" };
        invalid(&violation, format!("block {height} {what}: {violation}"))
    }
}
