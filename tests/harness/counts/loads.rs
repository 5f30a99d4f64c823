//! The cluster workloads, and their measurement.

use std::collections::{BTreeMap, VecDeque};

use anyhow::{Result, ensure};
use raftbank_api::{Many, NodeRequest, Write};
use raftbank_ledger::{
    Account, Amount, Asset, Engine, Genesis, GenesisAccount, LEVEL_MAX, Leg, Operation, Request, RequestId, Step,
    Transaction,
};

use super::record::Counts;
use super::tally::{KINDS, Meter, written};
use super::world::World;
use crate::simulators::kernel::Rng;

/// Accounts of every load.
pub(super) const ACCOUNTS: u64 = 10_000;
/// The accounts in the genesis file, where each takes two of a block's 16,384 requests.
const GENESIS_ACCOUNTS: u64 = 8_000;
/// The initial balance of each account.
const BALANCE: u64 = 1_000_000_000;
/// The largest amount of a transfer.
const AMOUNT_MAX: u64 = 10;
/// Longer than any workload.
const HOLD_MS: u64 = 3_600_000;
/// Deadline of each request, in simulated milliseconds.
const TIMEOUT_MS: u32 = 60_000;
/// The time for followers to apply everything after a workload.
const REST_US: u64 = 200_000;

/// A workload with a fixed number of transfers per block.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// Its name in the record.
    pub name: &'static str,
    /// Transfers in a block.
    pub width: usize,
    /// Blocks.
    pub blocks: usize,
    /// Whether a block's transfers are sent as one batch, or as separate requests.
    pub together: bool,
    /// Whether each request is a capture with a fee instead of a transfer.
    pub captures: bool,
}

impl Load {
    /// Every workload.
    pub const ALL: [Self; 4] = [
        Self { name: "one at a time", width: 1, blocks: 1_000, together: false, captures: false },
        Self { name: "blocks of 64", width: 64, blocks: 100, together: false, captures: false },
        Self { name: "batches of 8000", width: 8_000, blocks: 5, together: true, captures: false },
        Self { name: "captures with a fee", width: 64, blocks: 20, together: false, captures: true },
    ];
}

/// Runs a workload on a new cluster. Returns the counts per transfer, and the mean transfers per block.
pub fn measure(load: Load, meter: Meter) -> Result<(Counts, f64)> {
    let dir = tempfile::Builder::new().prefix("rb").tempdir()?;
    let mut world = World::new(dir.path(), &genesis()?, meter)?;
    let mut generator = Transfers::new(1);
    let leader = world.leader()?;
    open_others(&mut world)?;
    let transfers = 1 + load.width * load.blocks;
    if load.captures {
        let holds: Vec<Request> = (0..transfers).map(|_| generator.hold()).collect::<Result<_>>()?;
        let answered = world.answered;
        world.ask(messages(&holds, true)?)?;
        world.until_answered(answered + transfers)?;
        world.rest(REST_US)?;
    }
    let spent = world.spent();
    let height = world.height()?;
    let bytes = written()?;

    let answered = world.answered;
    // Start with a block of one, so that the first full block queues behind it as all later ones do.
    world.ask(messages(&[generator.request()?], load.together)?)?;
    for block in 0..load.blocks {
        if load.width == 1 {
            // A single closed-loop client.
            world.until_answered(answered + 1 + block)?;
        }
        let requests: Vec<Request> = (0..load.width).map(|_| generator.request()).collect::<Result<_>>()?;
        world.ask(messages(&requests, load.together)?)?;
        world.until_answered(answered + 1 + block * load.width)?;
    }
    world.until_answered(answered + transfers)?;
    world.rest(REST_US)?;

    ensure!(world.leader()? == leader, "the leader changed during {}", load.name);
    let blocks = world.height()? - height;
    let bytes = written()? - bytes;
    let mut counts = Counts::default();
    let mut note = |what: String, number: u64, nodes: usize| {
        counts.set(format!("{}/{what}", load.name), number as f64 / nodes as f64 / transfers as f64);
    };
    let after = world.spent();
    let mut follower = super::Tally::default();
    let followers = after.len() - 1;
    for (at, (after, before)) in after.into_iter().zip(spent).enumerate() {
        if at == leader.0 {
            let used = (after - before).0;
            for (kind, number) in KINDS.iter().zip(used) {
                note(format!("leader/{kind}"), number, 1);
            }
        } else {
            follower = follower + (after - before);
        }
    }
    for (kind, number) in KINDS.iter().zip(follower.0) {
        note(format!("follower/{kind}"), number, followers);
    }
    note("node/bytes written".to_owned(), bytes, followers + 1);
    note("chain/blocks".to_owned(), blocks, 1);
    Ok((counts, transfers as f64 / blocks as f64))
}

/// The messages that carry these requests: one batch, or one each.
fn messages(requests: &[Request], together: bool) -> Result<Vec<NodeRequest>> {
    if !together {
        let write = |request: &Request| NodeRequest::from(Write::one(request.encode())).within(TIMEOUT_MS);
        return Ok(requests.iter().map(write).collect());
    }
    let mut many = Many::default();
    for request in requests {
        ensure!(many.push(&request.encode()), "{} requests do not fit into a batch", requests.len());
    }
    Ok(vec![NodeRequest::from(Write::many(many.into_bytes())).within(TIMEOUT_MS)])
}

fn genesis() -> Result<Genesis> {
    let accounts = (0..GENESIS_ACCOUNTS).map(|number| Ok(GenesisAccount::new(account(number)?, BALANCE)));
    Ok(Genesis {
        time_zone: None,
        name: "counts".to_owned(),
        salt: "counts".to_owned(),
        members: crate::members::founders(3),
        // The number of nonces tried is random, and says nothing about the code.
        difficulty: 0,
        engine: Engine::Raft,
        level: LEVEL_MAX,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: accounts.collect::<Result<_>>()?,
        transfers: Vec::new(),
    })
}

pub(super) fn account(number: u64) -> Result<Account> {
    Ok(Account::parse(&format!("a{number}"))?)
}

/// The requests that open and fund an account.
pub(super) fn opening_requests(number: u64) -> Result<[Request; 2]> {
    let account = account(number)?;
    let open = Operation::Open { account: account.clone(), asset: Asset::NONE, overdraft: 0 };
    let pay = Operation::Credit { account, amount: Amount::new(BALANCE)?.into(), memo: String::new() };
    Ok([
        Request::new(RequestId::parse(&format!("open-{number}"))?, open)?,
        Request::new(RequestId::parse(&format!("pay-{number}"))?, pay)?,
    ])
}

/// Opens the accounts that are not in the genesis file.
fn open_others(world: &mut World) -> Result<()> {
    let opening_requests: Vec<[Request; 2]> =
        (GENESIS_ACCOUNTS..ACCOUNTS).map(opening_requests).collect::<Result<_>>()?;
    world.ask(messages(&opening_requests.concat(), true)?)?;
    world.until_answered(2 * opening_requests.len())?;
    world.rest(REST_US)
}

/// Generates a deterministic sequence of requests.
pub(super) struct Transfers {
    rng: Rng,
    count: u64,
    /// The holds that are not captured yet, with their payees.
    holds: VecDeque<(RequestId, Account)>,
}

impl Transfers {
    pub(super) fn new(seed: u64) -> Self {
        Self { rng: Rng::new(seed), count: 0, holds: VecDeque::new() }
    }

    /// The capture of the oldest hold, whose payee pays a fee. Without holds, a transfer.
    pub(super) fn request(&mut self) -> Result<Request> {
        let Leg { from, to, amount, memo } = self.leg()?;
        let operation = match self.holds.pop_front() {
            Some((hold, payee)) => {
                let fee = Leg { to: if to == payee { from } else { to }, from: payee, amount, memo };
                let steps = vec![Step::Post { hold, amount: None, memo: String::new() }, Step::Transfer(fee)];
                Operation::Transaction(Box::new(Transaction::new(steps, Vec::new())))
            }
            None => Operation::Transfer { from, to, amount, memo },
        };
        Ok(Request::new(self.id()?, operation)?)
    }

    pub(super) fn hold(&mut self) -> Result<Request> {
        let Leg { from, to, amount, memo } = self.leg()?;
        let id = self.id()?;
        self.holds.push_back((id.clone(), to.clone()));
        Ok(Request::new(id, Operation::Pending { from, to, amount, timeout_ms: HOLD_MS, memo, four_eyes: false })?)
    }

    fn leg(&mut self) -> Result<Leg> {
        let from = self.rng.below(ACCOUNTS);
        let to = (from + 1 + self.rng.below(ACCOUNTS - 1)) % ACCOUNTS;
        let amount = Amount::new(1 + self.rng.below(AMOUNT_MAX))?.into();
        Ok(Leg { from: account(from)?, to: account(to)?, amount, memo: String::new() })
    }

    /// Ids have a constant length.
    fn id(&mut self) -> Result<RequestId> {
        self.count += 1;
        Ok(RequestId::parse(&format!("t-{:07}", self.count))?)
    }
}
