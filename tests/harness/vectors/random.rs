//! A chain of random requests on a few accounts, to compare two implementations of the rules. It is not published.

use anyhow::Result;
use raftbank_ledger::{
    Account, Amount, AmountLimit, Genesis, LEVEL_MAX, Leg, Money, Operation, Original, Outcome, Request, RequestId,
    Step, Transaction,
};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::SampleLedger;
use super::money::{account, eur, genesis, money, request};

/// Only the last few holds and payments are named, so that requests meet.
const RECENT: usize = 6;

impl SampleLedger {
    /// A ledger at the newest level with this many blocks after block 0.
    pub fn random(seed: u64, blocks: u64) -> Result<Self> {
        let mut ledger = Self::begin(&Genesis { level: LEVEL_MAX, ..genesis()? })?;
        let random = ChaCha8Rng::seed_from_u64(seed);
        let mut generator = Generator { random, ids: 0, holds: vec![RequestId::parse("none")?], payments: Vec::new() };
        for number in 0..blocks {
            // Those that break a static limit are dropped.
            let batch = std::iter::repeat_with(|| generator.request()).flatten().take(20).collect();
            ledger.push(batch, number)?;
            let entries = ledger.blocks.last().into_iter().flat_map(|block| &block.entries);
            for request in entries.filter(|entry| entry.outcome == Outcome::Committed).map(|entry| &entry.request) {
                generator.learn(request);
            }
        }
        Ok(ledger)
    }
}

struct Generator {
    random: ChaCha8Rng,
    ids: u64,
    holds: Vec<RequestId>,
    payments: Vec<Original>,
}

impl Generator {
    fn learn(&mut self, request: &Request) {
        self.holds.extend(request.transaction().into_iter().flat_map(Transaction::hold_ids).cloned());
        let is_hold = matches!(request.operation, Operation::Pending { .. });
        self.holds.extend(is_hold.then(|| request.id.clone()));
        self.payments.extend((is_hold || request.operation.moves_money()).then(|| Original::of(request)));
    }

    fn request(&mut self) -> Result<Request> {
        let mut originals = Vec::new();
        let operation = match self.random.random_range(0..50) {
            0 => Operation::Freeze { account: self.account()? },
            1..=4 => Operation::Unfreeze { account: self.account()? },
            5 => Operation::Close { account: self.account()? },
            6 => Operation::Annotate { account: self.account()? },
            7..=9 => {
                let original = Box::new(recent(&mut self.random, &self.payments)?);
                Operation::Reverse { original, amount: self.money_or_all()?, memo: self.memo() }
            }
            21..=22 => {
                let id = self.id()?;
                let operation = Operation::Transaction(Box::new(Transaction::new(
                    vec![self.hold_on_several(id.clone())?],
                    originals,
                )));
                return request(id.as_str(), "kim", Ok(operation));
            }
            20 => Operation::Linked { legs: vec![self.leg()?, self.leg()?] },
            10..=19 => self.step(&mut originals)?.operation().ok_or_else(|| anyhow::anyhow!("no single verb"))?,
            _ => {
                let count = self.random.random_range(0..5_usize).saturating_sub(1).max(1);
                let steps = (0..count).map(|_| self.step(&mut originals)).collect::<Result<_>>()?;
                Operation::Transaction(Box::new(Transaction::new(steps, originals)))
            }
        };
        let by = if self.random.random() { "kim" } else { "lee" };
        let request = request(self.id()?.as_str(), by, Ok(operation))?;
        if self.random.random_ratio(1, 6) {
            return Ok(request.with_limit(AmountLimit::new(Vec::from_iter(self.money_or_all()?))?)?);
        }
        Ok(request)
    }

    fn step(&mut self, originals: &mut Vec<Original>) -> Result<Step> {
        let hold = recent(&mut self.random, &self.holds)?;
        let memo = self.memo();
        // A block takes a millisecond.
        let timeout_ms = self.random.random_range(1..12);
        Ok(match self.random.random_range(0..26) {
            0..=1 => Step::Transfer(self.leg()?),
            2 => Step::ForcedTransfer(self.leg()?),
            3..=6 => Step::hold(self.id()?, self.leg()?, timeout_ms, self.random.random_ratio(1, 5)),
            24..=25 => {
                let id = self.id()?;
                self.hold_on_several(id)?
            }
            7 => Step::Post { hold, amount: self.money_or_all()?, memo },
            8 => Step::Void { hold },
            9..=11 => Step::PartialPost { hold, amount: self.money()?, memo },
            12..=13 => {
                let timeout_ms = self.random.random::<bool>().then_some(timeout_ms);
                Step::Adjust { hold, amount: self.money_or_all()?, timeout_ms }
            }
            14..=17 => {
                let from = (0..self.random.random_range(1..=3)).map(|_| self.account()).collect::<Result<_>>()?;
                Step::Draw { from, to: self.account()?, amount: self.money_or_all()?, memo }
            }
            18 => Step::Open { account: self.account()?, asset: eur()?, overdraft: self.random.random_range(0..30) },
            kind => {
                let request = if kind == 19 {
                    hold
                } else {
                    let original = recent(&mut self.random, &self.payments)?;
                    originals.push(original.clone());
                    original.id
                };
                let step = self.random.random_ratio(1, 3).then(|| self.random.random_range(0..2));
                Step::Refund { request, step, amount: self.money_or_all()?, memo, force: self.random.random() }
            }
        })
    }

    /// A later step of the same request can name it.
    fn hold_on_several(&mut self, id: RequestId) -> Result<Step> {
        let mut from = vec![account("a")?, account("b")?, account("c")?];
        from.shuffle(&mut self.random);
        from.truncate(self.random.random_range(2..=3));
        if self.random.random() {
            from.push(account("world:EUR")?);
        }
        if self.random.random_ratio(1, 3) {
            self.holds.push(id.clone());
        }
        let amount = Money { amount: Amount::new(self.random.random_range(1..60))?, asset: eur()? };
        let timeout_ms = self.random.random_range(1..12);
        let four_eyes = self.random.random_ratio(1, 8);
        Ok(Step::Hold { id, from, to: account("shop")?, amount, memo: self.memo(), timeout_ms, four_eyes })
    }

    fn id(&mut self) -> Result<RequestId> {
        self.ids += 1;
        Ok(RequestId::parse(&format!("r{}", self.ids))?)
    }

    fn account(&mut self) -> Result<Account> {
        let usual = ["shop", "a", "b", "c", "world:EUR"];
        let rare = ["alice", "kim", "d", "e"];
        let names = if self.random.random_ratio(1, 20) { &rare[..] } else { &usual[..] };
        account(names[self.random.random_range(0..names.len())])
    }

    fn money(&mut self) -> Result<Money> {
        let units = match self.random.random_range(0..100) {
            0 => return money("0.01 USD"),
            1 => Amount::MAX - self.random.random_range(0..20),
            2..=60 => self.random.random_range(1..5),
            _ => self.random.random_range(1..30),
        };
        Ok(Money { amount: Amount::new(units)?, asset: eur()? })
    }

    fn money_or_all(&mut self) -> Result<Option<Money>> {
        self.random.random_ratio(3, 5).then(|| self.money()).transpose()
    }

    fn leg(&mut self) -> Result<Leg> {
        Ok(Leg { from: self.account()?, to: self.account()?, amount: self.money()?, memo: self.memo() })
    }

    /// Often empty, because a movement must not inherit a memo.
    fn memo(&mut self) -> String {
        if self.random.random() { format!("memo {}", self.ids) } else { String::new() }
    }
}

fn recent<T: Clone>(random: &mut ChaCha8Rng, all: &[T]) -> Result<T> {
    all[all.len().saturating_sub(RECENT)..].choose(random).cloned().ok_or_else(|| anyhow::anyhow!("none yet"))
}
