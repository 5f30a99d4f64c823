//! Banks of any size, made without consensus: the ledger executes blocks, and the store takes them in large groups.
//! `bankctl dev up` starts on such a folder, and `bankctl bench` finds its accounts there.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, bail};
use raftbank_consensus::{Entry, HardState, Record, Write};
use raftbank_ledger::{
    Account, Amount, Asset, Block, Engine, Genesis, NodeName, Operation, Request, RequestId, State, pow,
};
use raftbank_store::{Batch, Expected, Meta, SledStore, StateWrite, Store};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use crate::members;

const NODES: usize = 3;
/// What each account begins with.
const BALANCE: u64 = 1_000_000_000;
/// Requests of a block that makes accounts, each of which takes two.
const REQUESTS_MAX: usize = 16_384;
/// Blocks and bytes that are handed to the store together.
const GROUP_BLOCKS: usize = 1_024;
const GROUP_BYTES: usize = 4 << 20;
/// The term of all that is made.
const TERM: u64 = 1;

/// What was made.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Made {
    /// Blocks beside the genesis block.
    pub blocks: u64,
    /// Requests in them, so ids that each node knows.
    pub requests: u64,
    /// Their canonical bytes.
    pub request_bytes: u64,
}

/// Makes the folder of a bank of three with so many accounts; then transfers, one in each block, until there are so many
/// blocks.
///
/// # Errors
/// The folder's.
pub fn fill(dir: &Path, blocks: u64, accounts: u64) -> Result<Made> {
    let founders = members::founders(NODES);
    let genesis = Genesis {
        name: "made".to_owned(),
        salt: "made".to_owned(),
        members: founders.clone(),
        difficulty: 8,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: Vec::new(),
        transfers: Vec::new(),
    };
    std::fs::create_dir_all(dir)?;
    let text = format!("name = \"made\"\nsalt = \"made\"\ndifficulty = 8\ntime_ms = 1\n{}", members::table(NODES));
    std::fs::write(dir.join("genesis.toml"), text)?;
    for number in 1..=NODES as u64 {
        std::fs::write(dir.join(format!("n{number}.key")), members::signer(number).secret())?;
    }
    let genesis = genesis.block()?;
    // Each makes the same by itself, as nodes do.
    let made: Result<Vec<Made>> = std::thread::scope(|scope| {
        let node = |(number, node): (u16, &NodeName)| {
            let (node, genesis) = (node.clone(), &genesis);
            scope.spawn(move || Writer::open(&dir.join(node.as_str()), node, number, genesis)?.fill(blocks, accounts))
        };
        let threads: Vec<_> = (1..).zip(founders.keys()).map(node).collect();
        threads.into_iter().map(|thread| thread.join().unwrap_or_else(|_| bail!("a panic"))).collect()
    });
    made?.pop().context("three nodes")
}

/// A data folder that grows.
struct Writer {
    store: SledStore,
    state: State,
    group: Batch,
    records: Vec<Record>,
    bytes: usize,
    made: Made,
}

impl Writer {
    fn open(data: &Path, node: NodeName, number: u16, genesis: &Block) -> Result<Self> {
        let (cluster_id, incarnation) = (genesis.hash(), rand::random());
        SledStore::create(data, &Meta { cluster_id, node: node.clone(), number, incarnation }, genesis)?;
        let (store, _, opened) = SledStore::open(data, &Expected { cluster_id, node })?;
        let hard = Write::Hard(HardState { term: TERM, vote: None });
        let group = Batch { writes: vec![hard], ..Batch::default() };
        Ok(Self { store, state: opened.state, group, records: Vec::new(), bytes: 0, made: Made::default() })
    }

    fn fill(mut self, blocks: u64, accounts: u64) -> Result<Made> {
        let request = |id: String, operation| Ok::<_, anyhow::Error>(Request::new(RequestId::parse(&id)?, operation)?);
        // Names and ids are those of `bankctl bench`.
        let account = |number: u64| Account::parse(&format!("bench:{number:07}"));
        let mut requests = Vec::new();
        for number in 0..accounts {
            let open = Operation::Open { account: account(number)?, asset: Asset::NONE, overdraft: 0 };
            requests.push(request(format!("bench-open-{number:07}"), open)?);
            let amount = Amount::new(BALANCE)?.into();
            let pay = Operation::Credit { account: account(number)?, amount, memo: String::new() };
            requests.push(request(format!("bench-credit-{number:07}"), pay)?);
            if requests.len() == REQUESTS_MAX || number + 1 == accounts {
                self.block(std::mem::take(&mut requests))?;
            }
        }
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        while self.made.blocks < blocks {
            let from = rng.random_range(0..accounts);
            let to = (from + rng.random_range(1..accounts)) % accounts;
            let (from, to, amount) = (account(from)?, account(to)?, Amount::new(1)?.into());
            let pay = Operation::Transfer { from, to, amount, memo: String::new() };
            self.block(vec![request(format!("made-{}", self.made.blocks), pay)?])?;
        }
        self.write()?;
        self.store.close()?;
        Ok(self.made)
    }

    /// Executes and mines one block, and keeps it for the next group.
    fn block(&mut self, requests: Vec<Request>) -> Result<()> {
        self.made.blocks += 1;
        self.made.requests += requests.len() as u64;
        self.made.request_bytes += requests.iter().map(|request| request.encode().len() as u64).sum::<u64>();
        let executed = self.state.execute(requests, self.state.tip().time_ms);
        let mut header = executed.seal(&self.state, TERM, members::name(1));
        header.nonce = pow::mine(&header, 0, u64::MAX).context("a nonce")?;
        let block = Block { header, entries: executed.entries() };
        let delta = self.state.commit(executed, &block.header)?;
        let bytes = block.encode();
        self.bytes += bytes.len();
        let index = block.header.height;
        self.records.push(Record { index, term: TERM, entry: Some(Entry::from(bytes)), members: None });
        self.group.state.push(StateWrite { index, term: TERM, height: Some(index), delta: Some(delta) });
        if self.records.len() >= GROUP_BLOCKS || self.bytes >= GROUP_BYTES { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<()> {
        if let Some(first) = self.records.first() {
            let splice = Write::Splice { from: first.index, records: std::mem::take(&mut self.records) };
            self.group.writes.push(splice);
            self.bytes = 0;
            self.store.write(&std::mem::take(&mut self.group))?;
            self.store.sync()?;
        }
        Ok(())
    }
}
