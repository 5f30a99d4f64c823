//! The fixture of the tests of level 3 steps: a chain on which each request has a block of its own.

use super::archive::{fetch, restored};
use super::transactions::{NOW_MS, id, transaction};
use super::*;

/// A value of 0 sweeps.
pub(super) fn draw(from: &[&str], to: &str, value: u64) -> Step {
    let from = from.iter().map(|name| account(name)).collect();
    Step::Draw { from, to: account(to), amount: (value > 0).then(|| amount(value)), memo: String::new() }
}

pub(super) fn post_part(hold: &str, value: u64) -> Step {
    Step::PartialPost { hold: id(hold), amount: amount(value), memo: String::new() }
}

/// A value or timeout of 0 stays as it is.
pub(super) fn adjust(hold: &str, value: u64, timeout_ms: u64) -> Step {
    let amount = (value > 0).then(|| amount(value));
    let timeout_ms = (timeout_ms > 0).then_some(timeout_ms);
    Step::Adjust { hold: id(hold), amount, timeout_ms }
}

pub(super) fn open_step(name: &str, overdraft: u64) -> Step {
    Step::Open { account: account(name), asset: Asset::NONE, overdraft }
}

/// The forced form of a transfer or refund.
pub(super) fn forced(step: Step) -> Step {
    match step {
        Step::Transfer(leg) => Step::ForcedTransfer(leg),
        Step::Refund { request, step, amount, memo, .. } => Step::Refund { request, step, amount, memo, force: true },
        other => panic!("{other:?} cannot be forced"),
    }
}

/// What a hold reserves now, of all its payers.
pub(super) fn reserved(hold: &Pending) -> Balance {
    hold.held_by_payer().map(|(_, held)| held).sum()
}

/// A value of 0 lists no asset.
pub(super) fn limited(request: Request, value: u64) -> Request {
    request.with_limit(AmountLimit::new(Vec::from_iter((value > 0).then(|| amount(value)))).unwrap()).unwrap()
}

/// The test ledger at level 3. `alice` has 60, `bob` has 40, and `shop` is empty.
pub(super) struct Chain {
    pub state: State,
    pub blocks: Vec<Block>,
    /// The time of the next block.
    pub time_ms: u64,
}

impl Chain {
    pub fn new() -> Self {
        let mut chain = Self { state: fresh(), blocks: Vec::new(), time_ms: NOW_MS };
        chain.send(Request::raise_level(id("finalize"), WALLET_LEVEL));
        chain.verbs([open("shop")]);
        chain
    }

    /// Commits single verbs.
    #[track_caller]
    pub fn verbs(&mut self, operations: impl IntoIterator<Item = Operation>) {
        for operation in operations {
            assert_eq!(self.verb(operation), "committed");
        }
    }

    pub fn verb(&mut self, operation: Operation) -> String {
        self.send(request(&format!("at-{}", self.blocks.len()), operation))
    }

    /// Sends a transaction under an id of its own.
    pub fn steps(&mut self, steps: impl IntoIterator<Item = Step>) -> String {
        self.named(&format!("at-{}", self.blocks.len()), steps)
    }

    pub fn named(&mut self, name: &str, steps: impl IntoIterator<Item = Step>) -> String {
        self.send(self.transaction(name, steps))
    }

    /// A transaction that quotes the payments that it refunds.
    pub fn transaction(&self, name: &str, steps: impl IntoIterator<Item = Step>) -> Request {
        let steps = Vec::from_iter(steps);
        let is_refunded = |old: &&Request| {
            steps.iter().any(|step| matches!(step, Step::Refund { request, .. } if *request == old.id))
        };
        let recorded = self.blocks.iter().flat_map(|block| &block.entries).map(|entry| &entry.request);
        let originals: Vec<_> = recorded.filter(is_refunded).collect();
        request(name, transaction(steps, &originals))
    }

    /// Returns the effects of a committed transaction, as in `alice>shop 5, bob>shop 1`. Without any, returns the
    /// outcome, and the account that a transaction blames for it.
    pub fn send(&mut self, request: Request) -> String {
        let (block, _) = push_at(&mut self.state, self.time_ms, vec![request]);
        self.blocks.push(block);
        let Entry { request, outcome } = self.last();
        let show = |effect: &Effect| format!("{}>{} {}", effect.from, effect.to, effect.amount);
        match request.transaction() {
            Some(Transaction { failure: Some(Failure { account: Some(account), .. }), .. }) => {
                format!("{} {account}", outcome.code())
            }
            Some(Transaction { effects, .. }) if !effects.is_empty() => {
                effects.iter().map(show).collect::<Vec<_>>().join(", ")
            }
            _ => outcome.code().to_owned(),
        }
    }

    pub fn last(&self) -> &Entry {
        &self.blocks.last().unwrap().entries[0]
    }

    pub fn balances<const N: usize>(&self, names: [&str; N]) -> [Balance; N] {
        names.map(|name| self.state.balance(&account(name)).unwrap())
    }

    /// A hold's status, the amount that it reserves, and the sum of its captures.
    pub fn hold(&self, name: &str) -> (&'static str, Balance, u64) {
        let hold = self.state.pendings().get(&id(name)).unwrap();
        (hold.status.code(), reserved(hold), hold.posted)
    }

    /// Asserts that the last block is valid after an eviction of all that precedes it, and after a restart there.
    pub fn assert_last_survives_eviction(&self) {
        let (last, earlier) = self.blocks.split_last().unwrap();
        let archive = replayed(earlier).unwrap();
        let mut evicted = archive.clone();
        evicted.evict(archive.tip().height);
        for state in [evicted, restored(earlier, earlier.len())] {
            let fetched = fetch(&archive, state.lookup(last.entries.iter().map(|entry| &entry.request)));
            state.check_with(&fetched, &[], last).unwrap();
        }
    }
}
