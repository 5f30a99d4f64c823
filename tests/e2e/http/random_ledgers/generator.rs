//! Mixes the requests of three generators into one chain.
//!
//! The simulator's generator has every verb, value dates and closed periods. That of the test vectors has dense blocks
//! of transactions. Both seldom use one hold more than twice, so a third keeps capturing and refunding the same hold.

use anyhow::Result;
use raftbank_ledger::{Block, Metadata, Operation, Original, Request, Step};
use raftbank_tests::simulators::cluster::{Counts, random_chain};
use raftbank_tests::simulators::kernel::Rng;
use raftbank_tests::vectors::SampleLedger;

use super::chain::{Chain, cents, hold, id, partial_capture, refund_of, refund_of_hold, transaction};

/// The blocks of a ledger. Each of the first 100 has requests of [`BusyHolds`].
#[derive(Clone, Copy)]
pub struct Size {
    /// How many of those also have the simulator's requests.
    simulated: u64,
    /// How many blocks of the vectors' generator follow.
    dense: u64,
}

impl Size {
    pub const SHORT: Self = Self { simulated: 25, dense: 4 };
    pub const LONG: Self = Self { simulated: 100, dense: 60 };
}

pub fn random_ledger(seed: u64, size: Size) -> Result<Chain> {
    let mut chain = Chain::new()?;
    let mut holds = BusyHolds { rng: Rng::new(seed), count: 0, current: None, captures: Vec::new() };
    for block in &random_chain(seed, &mut Counts::default())?[1..] {
        let mut requests = if block.header.height <= size.simulated { requests_of(block) } else { Vec::new() };
        for _ in 0..holds.rng.range(1, 2) {
            requests.push(holds.request(&chain)?);
        }
        chain.push(requests, block.header.time_ms)?;
    }
    for block in &SampleLedger::random(seed, size.dense)?.blocks[1..] {
        // Their holds last a few milliseconds.
        chain.push(requests_of(block), chain.time_ms() + 1)?;
    }
    super::carts::add(&mut chain, seed)?;
    chain.expire_all()?;
    Ok(chain)
}

fn requests_of(block: &Block) -> Vec<Request> {
    block.entries.iter().map(|entry| entry.request.clone()).collect()
}

/// Works on one hold until it has ended. A hold that a block expires is still open when its requests are chosen.
struct BusyHolds {
    rng: Rng,
    count: u64,
    /// The request that placed the hold.
    current: Option<Request>,
    /// The transactions that tried to capture some of it.
    captures: Vec<Request>,
}

impl BusyHolds {
    fn request(&mut self, chain: &Chain) -> Result<Request> {
        self.count += 1;
        let own = id(&format!("busy-{}", self.count));
        let has_ended = |placed: &Request| chain.state.pendings().get(&placed.id).is_some_and(|hold| !hold.is_open());
        let Some(placed) = self.current.clone().filter(|placed| !has_ended(placed)) else {
            // The simulator's blocks are 300 ms apart.
            let operation = hold(self.rng.range(30, 90), 300 * self.rng.range(2, 6));
            let placed = Request::new(own, operation)?.with_metadata(Metadata::new([("booking", "7")])?)?;
            self.current = Some(placed.clone());
            self.captures.clear();
            return Ok(placed);
        };
        let request = Request::new(own, self.operation(&placed))?;
        if request.transaction().is_some() && request.operation.steps().any(|step| step.kind.captures()) {
            self.captures.push(request.clone());
        }
        Ok(request)
    }

    fn operation(&mut self, placed: &Request) -> Operation {
        let hold = &placed.id;
        let units = self.rng.range(1, 4);
        let kind = if self.captures.is_empty() { 0 } else { self.rng.below(20) };
        match kind {
            0..7 => {
                let mut steps = Vec::new();
                for _ in 0..self.rng.range(1, 3) {
                    steps.push(partial_capture(hold, self.rng.range(1, 6)));
                }
                match self.rng.below(20) {
                    0 => steps.push(Step::Post { hold: hold.clone(), amount: Some(cents(units)), memo: String::new() }),
                    1 => steps.push(Step::Void { hold: hold.clone() }),
                    _ => {}
                }
                transaction(steps)
            }
            7..11 => {
                let capture = &self.captures[self.rng.below(self.captures.len() as u64) as usize];
                refund_of(capture, self.rng.pick(&[None, Some(0), Some(0)]))
            }
            11..16 => refund_of_hold(hold, units),
            16..18 => {
                let original = Box::new(Original::of(placed));
                Operation::Reverse { original, amount: Some(cents(units)), memo: String::new() }
            }
            18 => transaction(vec![Step::Adjust { hold: hold.clone(), amount: None, timeout_ms: Some(300 * units) }]),
            _ if self.rng.chance(500) => Operation::Void { pending: hold.clone() },
            _ => Operation::Post { pending: hold.clone(), amount: Some(cents(units)), memo: String::new() },
        }
    }
}
