//! A chain that is built without a cluster, so that a test decides what shares a block, and then served by a node.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use raftbank_ledger::{
    Account, Amount, Asset, Block, Entry, EntryLine, HoldRef, LEVEL_MAX, Money, Operation, Original, PendingStatus,
    Request, RequestId, Seed, State, Step, Transaction,
};
use raftbank_proofs::block_json;
use raftbank_service::config::Settings;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::members;
use raftbankd::ChainWriter;
use raftbankd::config::Config;
use raftbankd::config::genesis::GenesisBlock;

use crate::http::Api;

/// The name, asset and balance of each account of the genesis file. The generators of requests expect them.
const ACCOUNTS: [(&str, &str, &str); 11] = [
    ("a0", "EUR", "10"),
    ("a1", "GOLD", "1000"),
    ("a2", "EUR", "10"),
    ("a3", "GOLD", "1000"),
    ("a4", "EUR", "0"),
    ("a5", "GOLD", "0"),
    ("alice", "EUR", "100"),
    ("shop", "EUR", "20"),
    ("kim", "USD", "50"),
    ("guest", "EUR", "100000"),
    ("hotel", "EUR", "100000"),
];
/// Every hold has expired this long after the last request.
const DAY_MS: u64 = 86_400_000;

pub struct Chain {
    /// Block 0 first.
    pub blocks: Vec<Block>,
    /// The state after the last block.
    pub state: State,
    /// For each block, the holds that it expires, in the order of their events.
    expired: Vec<Vec<RequestId>>,
}

impl Chain {
    pub fn new() -> Result<Self> {
        let genesis = GenesisBlock::parse(Path::new("genesis.toml"), &genesis_file())?.block;
        let (mut state, _) = State::new(&genesis)?;
        state.set_secret(Seed([1; 16]));
        Ok(Self { blocks: vec![genesis], state, expired: vec![Vec::new()] })
    }

    /// Executes these requests as the next block.
    pub fn push(&mut self, requests: Vec<Request>, time_ms: u64) -> Result<()> {
        let mut open: Vec<_> = self.state.pendings().open().map(|(id, hold)| (hold.expires_ms, id.clone())).collect();
        open.sort();
        let executed = self.state.execute(requests, time_ms);
        let block = executed.block(executed.seal(&self.state, 1, members::name(1)));
        self.state.commit(executed, &block.header)?;
        let has_expired = |id: &RequestId| self.state.pendings().get(id).unwrap().status == PendingStatus::Expired;
        self.expired.push(open.into_iter().map(|(_, id)| id).filter(has_expired).collect());
        self.blocks.push(block);
        Ok(())
    }

    /// Expires the open holds. Otherwise the node would do that in a block of its own, at a moment of its choice.
    pub fn expire_all(&mut self) -> Result<()> {
        if self.state.pendings().open().next().is_some() {
            self.push(Vec::new(), self.time_ms() + DAY_MS)?;
        }
        ensure!(self.state.pendings().open().next().is_none(), "a hold lasts longer than a day");
        Ok(())
    }

    pub fn height(&self) -> u64 {
        self.state.tip().height
    }

    pub fn time_ms(&self) -> u64 {
        self.state.tip().time_ms
    }

    pub fn expired_by(&self, height: u64) -> &[RequestId] {
        &self.expired[height as usize]
    }

    /// Each entry with its block's height.
    pub fn entries(&self) -> impl Iterator<Item = (u64, &Entry)> {
        self.blocks.iter().flat_map(|block| block.entries.iter().map(|entry| (block.header.height, entry)))
    }

    /// The lines of an entry that moved money.
    pub fn movements<'a>(&'a self, entry: &'a Entry) -> Vec<EntryLine<'a>> {
        let mut lines = Vec::new();
        entry.for_each_line(|id| self.state.pendings().get(id).map(HoldRef::from), |line| lines.push(line));
        lines.retain(|line| line.moved);
        lines
    }

    /// The chain as `bankctl export` prints it.
    pub fn export(&self) -> String {
        let mut text = String::new();
        for block in &self.blocks {
            writeln!(text, "{}", block_json(block)).unwrap();
        }
        text
    }

    /// Writes the chain into the only node of `plan`, and starts a gateway. The token may read everything.
    pub async fn serve(&self, plan: Plan) -> Result<Api> {
        let environment = plan.environment.clone();
        let mut cluster = Cluster::create(plan)?;
        fs::remove_dir_all(cluster.data(0))?;
        fs::write(cluster.file("genesis.toml"), genesis_file())?;
        // An import would append a block of its own.
        let environment: Vec<_> = environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        let config = Config::parse(&cluster.config(0), &fs::read_to_string(cluster.config(0))?, &environment)?;
        let genesis = GenesisBlock::of_block(self.blocks[0].clone())?;
        let mut writer = ChainWriter::create(&cluster.data(0), &config, &genesis)?;
        for block in &self.blocks[1..] {
            writer.append(block)?;
        }
        writer.finish(1)?;
        cluster.start_relay().await?;
        cluster.start_node(0)?;
        cluster.leader().await?;
        let gateway = Gateway::start(&cluster).await?;
        let token = gateway.token(&["add", "auditor", "--role", "audit"])?;
        Ok(Api { cluster, gateway, token })
    }
}

pub fn id(text: &str) -> RequestId {
    RequestId::parse(text).unwrap()
}

pub fn cents(units: u64) -> Money {
    Money { amount: Amount::new(units).unwrap(), asset: Asset::new("EUR", 2).unwrap() }
}

/// A hold from `guest` for `hotel`.
pub fn hold(units: u64, timeout_ms: u64) -> Operation {
    let from = Account::parse("guest").unwrap();
    let to = Account::parse("hotel").unwrap();
    Operation::Pending { from, to, amount: cents(units), timeout_ms, memo: "room".to_owned(), four_eyes: false }
}

pub fn partial_capture(hold: &RequestId, units: u64) -> Step {
    Step::PartialPost { hold: hold.clone(), amount: cents(units), memo: String::new() }
}

/// Refunds some of a hold's captures by the hold's id.
pub fn refund_of_hold(hold: &RequestId, units: u64) -> Operation {
    let amount = Some(cents(units));
    transaction(vec![Step::Refund { request: hold.clone(), step: None, amount, memo: String::new(), force: false }])
}

/// Refunds what is left of one step of a payment, or of all its steps.
pub fn refund_of(payment: &Request, step: Option<u8>) -> Operation {
    let refund = Step::Refund { request: payment.id.clone(), step, amount: None, memo: String::new(), force: true };
    Operation::Transaction(Box::new(Transaction::new(vec![refund], vec![Original::of(payment)])))
}

pub fn transaction(steps: Vec<Step>) -> Operation {
    Operation::Transaction(Box::new(Transaction::new(steps, Vec::new())))
}

fn genesis_file() -> String {
    let mut text = format!("name = \"random\"\nsalt = \"salt\"\ndifficulty = 0\ntime_ms = 1000\nlevel = {LEVEL_MAX}\n");
    text += &members::table(1);
    text += "[assets]\nEUR = 2\nGOLD = 0\nUSD = 2\n";
    for (name, asset, balance) in ACCOUNTS {
        writeln!(text, "[[accounts]]\nname = \"{name}\"\nasset = \"{asset}\"\nbalance = {balance}").unwrap();
    }
    text
}
