//! Writes a one-node ledger of any size offline: blocks are executed without consensus and stored in large groups.
//! `bankctl dev up` starts on the directory, and `bankctl bench` finds its accounts there.

pub mod holds;
pub mod orders;
mod payments;

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, ensure};
use raftbank_consensus::{Entry, HardState, Record, Write};
use raftbank_ledger::{
    Account, Amount, Asset, Block, Engine, Genesis, LEVEL_MAX, Operation, Outcome, Request, RequestId, State,
};
use raftbank_store::{Batch, Expected, Meta, Reader, SledReader, SledStore, StateWrite, Store};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use self::payments::Payments;
use crate::members;

/// Each account's opening balance.
const BALANCE: u64 = 1_000_000_000;
/// Requests in a block that opens accounts, each of which takes two.
const REQUESTS_MAX: usize = 16_384;
/// Blocks and bytes that are handed to the store together.
const GROUP_BLOCKS: usize = 1_024;
const GROUP_BYTES: usize = 4 << 20;
/// The term of every record.
const TERM: u64 = 1;
/// The last block is just before 2025-01-01, so that the same options always give the same chain.
const END_MS: u64 = 1_735_689_600_000;
const DAY_MS: u64 = 86_400_000;

/// The shape of the ledger.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Options {
    /// Payments, each in a block of its own
    #[arg(long)]
    pub payments: u64,
    /// Number of accounts
    #[arg(long, default_value_t = 10_000)]
    pub accounts: u64,
    /// Block times are spread evenly over this many days
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub days: u64,
    /// Half of all payments go to the first account
    #[arg(long)]
    pub hot: bool,
    /// The feature level, for an older build to open the ledger
    #[arg(long, default_value_t = LEVEL_MAX)]
    pub level: u32,
}

/// The size of the generated ledger.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Made {
    /// Blocks after the genesis block.
    pub blocks: u64,
    /// Requests in them.
    pub requests: u64,
    /// Their canonical bytes.
    pub request_bytes: u64,
}

/// Creates the directory of a development cluster with one node. `on_progress` gets the number of payments so far.
pub fn fill(dir: &Path, options: Options, on_progress: impl FnMut(u64)) -> Result<Made> {
    ensure!(options.accounts >= 2, "a transfer needs two accounts");
    let time_ms = END_MS - options.days * DAY_MS;
    let level = options.level;
    let genesis = Genesis {
        time_zone: None,
        name: "made".to_owned(),
        salt: "made".to_owned(),
        members: members::founders(1),
        // Mining would take longer than everything else.
        difficulty: 0,
        engine: Engine::Raft,
        level,
        time_ms,
        assets: BTreeMap::new(),
        accounts: Vec::new(),
        transfers: Vec::new(),
    };
    std::fs::create_dir_all(dir)?;
    let settings = format!("name = \"made\"\nsalt = \"made\"\ndifficulty = 0\nlevel = {level}\ntime_ms = {time_ms}\n");
    std::fs::write(dir.join("genesis.toml"), settings + &members::table(1))?;
    std::fs::write(dir.join("n1.key"), members::signer(1).secret())?;
    Writer::create(&dir.join("n1"), &genesis.block()?)?.fill(options, on_progress)
}

fn request(id: &str, operation: Operation) -> Result<Request> {
    Ok(Request::new(RequestId::parse(id)?, operation)?)
}

/// Named as by `bankctl bench`.
fn account(number: u64) -> Result<Account> {
    Ok(Account::parse(&format!("bench:{number:07}"))?)
}

/// Two different accounts.
fn pair(rng: &mut ChaCha8Rng, accounts: u64) -> (u64, u64) {
    let from = rng.random_range(0..accounts);
    (from, (from + rng.random_range(1..accounts)) % accounts)
}

/// Appends blocks to a data directory.
struct Writer {
    store: SledStore,
    reader: SledReader,
    state: State,
    group: Batch,
    records: Vec<Record>,
    bytes: usize,
    made: Made,
}

impl Writer {
    fn create(data: &Path, genesis: &Block) -> Result<Self> {
        let cluster_id = genesis.hash();
        let node = members::name(1);
        let incarnation = rand::random();
        SledStore::create(data, &Meta { cluster_id, node: node.clone(), number: 1, incarnation }, genesis)?;
        let (store, reader, mut opened) = SledStore::open(data, &Expected { cluster_id, node })?;
        opened.state.set_secret(raftbank_ledger::Seed(rand::random()));
        let hard = Write::Hard(HardState { term: TERM, vote: None });
        let group = Batch { writes: vec![hard], ..Batch::default() };
        Ok(Self { store, reader, state: opened.state, group, records: Vec::new(), bytes: 0, made: Made::default() })
    }

    fn fill(mut self, options: Options, mut on_progress: impl FnMut(u64)) -> Result<Made> {
        let Options { payments, accounts, days, hot, .. } = options;
        let start_ms = self.state.tip().time_ms;
        let mut requests = Vec::new();
        for number in 0..accounts {
            // With the ids of `bankctl bench`, which then skips its own setup.
            let open = Operation::Open { account: account(number)?, asset: Asset::NONE, overdraft: 0 };
            requests.push(request(&format!("bench-open-{number:07}"), open)?);
            let amount = Amount::new(BALANCE)?.into();
            let pay = Operation::Credit { account: account(number)?, amount, memo: String::new() };
            requests.push(request(&format!("bench-credit-{number:07}"), pay)?);
            if requests.len() == REQUESTS_MAX || number + 1 == accounts {
                self.block(std::mem::take(&mut requests), start_ms)?;
            }
        }
        let mut source = Payments::new(accounts, hot);
        for number in 0..payments {
            let elapsed_ms = u64::try_from(u128::from(days * DAY_MS) * u128::from(number) / u128::from(payments))?;
            let time_ms = start_ms + elapsed_ms;
            self.block(vec![source.request(number, time_ms)?], time_ms)?;
            on_progress(number + 1);
        }
        self.write()?;
        self.store.close()?;
        Ok(self.made)
    }

    /// Executes one block, and keeps it for the next group.
    fn block(&mut self, requests: Vec<Request>, time_ms: u64) -> Result<()> {
        self.made.blocks += 1;
        self.made.requests += requests.len() as u64;
        self.made.request_bytes += requests.iter().map(|request| request.encode().len() as u64).sum::<u64>();
        let fetched = self.reader.fetch(self.state.lookup(requests.iter()), self.state.archived().unwrap_or(0))?;
        let executed = self.state.execute_with(&fetched, requests, time_ms);
        let header = executed.seal(&self.state, TERM, members::name(1));
        let block = executed.block(header);
        ensure!(block.entries.iter().all(|entry| entry.outcome == Outcome::Committed), "refused: {:?}", block.entries);
        let delta = self.state.commit(executed, &block.header)?;
        let bytes = block.encode();
        self.bytes += bytes.len();
        let index = block.header.height;
        self.records.push(Record { index, term: TERM, entry: Some(Entry::from(bytes)), members: None });
        self.group.state.push(StateWrite { index, term: TERM, height: Some(index), delta: Some(delta) });
        if self.records.len() >= GROUP_BLOCKS || self.bytes >= GROUP_BYTES { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<()> {
        let Some(first) = self.records.first() else { return Ok(()) };
        // A node applies only what it has synced, and the index relies on that.
        let state = std::mem::take(&mut self.group.state);
        self.group.writes.push(Write::Splice { from: first.index, records: std::mem::take(&mut self.records) });
        self.bytes = 0;
        self.store.write(&std::mem::take(&mut self.group))?;
        self.store.sync()?;
        self.store.write(&Batch { state, ..Batch::default() })?;
        if let Some(height) = self.reader.archived().filter(|height| Some(*height) > self.state.archived()) {
            self.state.evict(height);
        }
        Ok(())
    }
}
