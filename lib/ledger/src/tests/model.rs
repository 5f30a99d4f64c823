//! Random transactions, refunds and controls, checked against an independent model and against every other way to reach
//! a state: on top of an uncommitted block, after evictions, by replay and from a snapshot.

use std::collections::BTreeSet;

use super::archive::{fetch, restored};
use super::transactions::{NOW_MS, finalized, hold, id, post_step, refund, transaction};
use super::*;

const NAMES: [&str; 3] = ["alice", "bob", "world"];

type Refused = &'static str;
/// The id of a payment or hold, and the number of a step or leg.
type Key = (RequestId, u8);

#[derive(Clone)]
struct Hold {
    leg: Leg,
    expires_ms: u64,
    ended: Option<Refused>,
}

/// Counts down the refundable remainder, where the ledger counts up. A refused request is undone by dropping a copy.
#[derive(Clone, Default)]
struct Model {
    time_ms: u64,
    balances: BTreeMap<Account, i128>,
    holds: BTreeMap<RequestId, Hold>,
    /// Payer, payee and the refundable remainder.
    left: BTreeMap<Key, (Account, Account, u64)>,
    /// For each committed payment: its steps or legs, and whether a refund of the whole includes them.
    parts: BTreeMap<RequestId, Vec<(u8, Key, bool)>>,
    ids: BTreeSet<RequestId>,
    frozen: BTreeSet<Account>,
    closed: BTreeSet<Day>,
}

fn ensure(holds: bool, refusal: Refused) -> Result<(), Refused> {
    if holds { Ok(()) } else { Err(refusal) }
}

/// The days that requests name. The last one is today.
fn days() -> impl Iterator<Item = Day> {
    (0..=4).map(|day| Day::of(NOW_MS - (4 - day) * 86_400_000))
}

impl Model {
    fn begin(&mut self, time_ms: u64) {
        self.time_ms = time_ms;
        for hold in self.holds.values_mut().filter(|hold| hold.expires_ms <= time_ms) {
            hold.ended.get_or_insert("pending_expired");
        }
    }

    fn execute(&mut self, request: &Request) -> &'static str {
        if !self.ids.insert(request.id.clone()) {
            return "id_reused";
        }
        let mut copy = self.clone();
        copy.apply(request).map(|()| *self = copy).err().unwrap_or("committed")
    }

    fn apply(&mut self, Request { id, date, operation, .. }: &Request) -> Result<(), Refused> {
        ensure(date.is_none_or(|date| !self.closed.contains(&date)), "period_closed")?;
        let steps = match operation.clone() {
            Operation::Transfer { from, to, amount, memo } => vec![Step::Transfer(Leg { from, to, amount, memo })],
            Operation::Linked { legs } => legs.into_iter().map(Step::Transfer).collect(),
            Operation::Pending { from, to, amount, timeout_ms, memo, .. } => {
                self.ids.remove(id);
                vec![Step::Hold { id: id.clone(), leg: Leg { from, to, amount, memo }, timeout_ms, four_eyes: false }]
            }
            Operation::Post { pending, amount, memo } => vec![Step::Post { hold: pending, amount, memo }],
            Operation::Void { pending } => vec![Step::Void { hold: pending }],
            Operation::Reverse { original, amount, memo } => {
                let parts = self.parts.get(&original.id).ok_or("unknown_request")?;
                if let Operation::Linked { legs } = &original.operation {
                    let is_whole = |((_, key, _), leg): (&(u8, Key, bool), &Leg)| self.left[key].2 == units(leg.amount);
                    ensure(parts.iter().zip(legs).all(is_whole), "exceeds_original")?;
                }
                vec![Step::Refund { request: original.id, step: None, amount, memo, force: false }]
            }
            Operation::Transaction(transaction) => transaction.steps,
            control => return self.control(&control),
        };
        let mut parts = Vec::new();
        for (number, step) in (0..).zip(steps) {
            let moves_money = step.moves_money();
            parts.extend(self.step((id.clone(), number), step)?.map(|key| (number, key, moves_money)));
        }
        // A hold that is left open belongs to the whole.
        for (_, (hold, _), is_in_whole) in &mut parts {
            *is_in_whole = *is_in_whole || self.holds[&*hold].ended.is_none();
        }
        self.parts.entry(id.clone()).or_insert(parts);
        Ok(())
    }

    fn control(&mut self, operation: &Operation) -> Result<(), Refused> {
        match operation {
            Operation::Freeze { account } | Operation::Unfreeze { account } if account.is_world() => {
                return Err("unknown_account");
            }
            Operation::Freeze { account } => _ = self.frozen.insert(account.clone()),
            Operation::Unfreeze { account } => _ = self.frozen.remove(account),
            Operation::ClosePeriod { through: day } | Operation::ReopenPeriod { from: day }
                if Some(*day) == days().last() =>
            {
                return Err("period_not_past");
            }
            Operation::ClosePeriod { through } => self.closed.extend(days().filter(|day| day <= through)),
            Operation::ReopenPeriod { from } => self.closed.retain(|day| day < from),
            other => unreachable!("{other:?}"),
        }
        Ok(())
    }

    /// Returns the key under which the step can be refunded.
    fn step(&mut self, key: Key, step: Step) -> Result<Option<Key>, Refused> {
        match step {
            Step::Transfer(Leg { from, to, amount, .. }) => {
                self.check(&from, &to, units(amount))?;
                self.book(&from, &to, units(amount));
                self.left.insert(key.clone(), (from, to, units(amount)));
                Ok(Some(key))
            }
            Step::Hold { id, leg, timeout_ms, .. } => {
                ensure(self.ids.insert(id.clone()), "hold_id_taken")?;
                self.check(&leg.from, &leg.to, units(leg.amount))?;
                let key = (id.clone(), 0);
                self.left.insert(key.clone(), (leg.from.clone(), leg.to.clone(), 0));
                self.parts.insert(id.clone(), vec![(0, key.clone(), true)]);
                self.holds.insert(id, Hold { leg, expires_ms: self.time_ms + timeout_ms, ended: None });
                Ok(Some(key))
            }
            Step::Post { hold, amount, .. } => {
                let Leg { from, to, amount: all, .. } = self.end(&hold, "already_posted")?;
                let posted = units(amount.unwrap_or(all));
                ensure(posted <= units(all), "exceeds_pending")?;
                ensure(!self.frozen.contains(&from), "account_frozen")?;
                self.book(&from, &to, posted);
                self.left.insert((hold.clone(), 0), (from, to, posted));
                Ok(Some((hold, 0)))
            }
            Step::Void { hold } => self.end(&hold, "already_voided").map(|_| None),
            Step::Refund { request, step, amount, .. } => self.refund(&request, step, amount).map(|()| None),
        }
    }

    fn refund(&mut self, id: &RequestId, step: Option<u8>, amount: Option<Money>) -> Result<(), Refused> {
        let mut total = 0;
        for (number, key, is_in_whole) in self.parts.get(id).ok_or("unknown_request")?.clone().into_iter().rev() {
            let (from, to, left) = self.left[&key].clone();
            let back = amount.map_or(left, units);
            if back > 0 && step.map_or(is_in_whole, |step| step == number) {
                ensure(back <= left, "exceeds_original")?;
                self.check(&to, &from, back)?;
                self.book(&to, &from, back);
                self.left.insert(key, (from, to, left - back));
                total += back;
            }
        }
        ensure(total > 0, "exceeds_original")
    }

    fn end(&mut self, id: &RequestId, how: Refused) -> Result<Leg, Refused> {
        let hold = self.holds.get_mut(id).ok_or("unknown_pending")?;
        hold.ended.replace(how).map_or(Ok(hold.leg.clone()), Err)
    }

    fn check(&self, from: &Account, to: &Account, units: u64) -> Result<(), Refused> {
        ensure(from != to, "same_account")?;
        ensure(!self.frozen.contains(from), "account_frozen")?;
        ensure(from.is_world() || self.balances[from] - self.held(from) >= units.into(), "insufficient_funds")
    }

    fn book(&mut self, from: &Account, to: &Account, units: u64) {
        *self.balances.get_mut(from).unwrap() -= i128::from(units);
        *self.balances.get_mut(to).unwrap() += i128::from(units);
    }

    fn held(&self, account: &Account) -> i128 {
        let open = self.holds.values().filter(|hold| hold.ended.is_none() && hold.leg.from == *account);
        open.map(|hold| i128::from(units(hold.leg.amount))).sum()
    }
}

fn units(money: Money) -> u64 {
    money.amount.get()
}

/// Generates requests that refer to recent ones, so that holds and payments are hit in several ways.
struct Generator {
    seed: u64,
    sent: Vec<Request>,
    holds: Vec<String>,
}

impl Generator {
    fn below(&mut self, bound: usize) -> usize {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) as usize % bound
    }

    fn units(&mut self, most: usize) -> u64 {
        1 + self.below(most) as u64
    }

    /// Returns 0, which means the full amount, or a small amount.
    fn part(&mut self) -> u64 {
        self.below(2) as u64 * self.units(8)
    }

    fn leg(&mut self) -> Leg {
        let from = self.below(3);
        leg(NAMES[from], NAMES[(from + 1 + self.below(2)) % 3], self.units(25))
    }

    fn recent_hold(&mut self) -> String {
        let back = self.below(4);
        self.holds.iter().rev().nth(back).cloned().unwrap_or("none".into())
    }

    fn recent(&mut self) -> Option<Request> {
        let back = self.below(8);
        self.sent.iter().rev().nth(back).cloned()
    }

    fn step(&mut self, own: &str, originals: &mut Vec<Request>) -> Step {
        match self.below(12) {
            0..2 => {
                let name = if self.below(8) == 0 { self.recent_hold() } else { format!("{own}.{}", self.holds.len()) };
                self.holds.push(name.clone());
                hold(&name, self.leg(), self.units(200))
            }
            2..4 => post_step(&self.recent_hold(), self.part()),
            4 => Step::Void { hold: id(&self.recent_hold()) },
            5 => refund(&self.recent_hold(), None, self.part()),
            6..10 => {
                let Some(old) = self.recent() else { return Step::Transfer(self.leg()) };
                let step = self.below(5).checked_sub(2).map(|step| step as u8);
                let step = refund(old.id.as_str(), step, self.part());
                originals.push(old);
                step
            }
            _ => Step::Transfer(self.leg()),
        }
    }

    fn operation(&mut self, own: &str) -> Option<Operation> {
        let (Leg { from, to, amount, memo }, day) = (self.leg(), days().nth(self.below(5))?);
        Some(match self.below(40) {
            0 => Operation::Freeze { account: from },
            1..5 => Operation::Unfreeze { account: from },
            5 => Operation::ClosePeriod { through: day },
            6 => Operation::ReopenPeriod { from: day },
            7..9 => Operation::Transfer { from, to, amount, memo },
            9..12 => Operation::Linked { legs: vec![self.leg(), self.leg()] },
            12..14 => {
                self.holds.push(own.into());
                pending(from.as_str(), to.as_str(), units(amount), self.units(200))
            }
            14..16 => post(&self.recent_hold(), self.part()),
            16..22 => {
                let original = Box::new(Original::of(&self.recent()?));
                let amount = (!original.has_parts()).then(|| super::amount(self.units(8)));
                Operation::Reverse { original, amount, memo }
            }
            _ => {
                let mut originals = Vec::new();
                let steps = (0..self.units(3)).map(|_| self.step(own, &mut originals)).collect();
                transaction(steps, &Vec::from_iter(&originals))
            }
        })
    }

    /// Draws again until the request is well-formed.
    fn request(&mut self) -> Request {
        let own = format!("r{}", self.sent.len());
        loop {
            let holds = self.holds.len();
            let (date, pairs) = (days().nth(self.below(20)), self.below(2));
            let metadata = Metadata::new((0..pairs).map(|_| ("order", own.clone()))).unwrap();
            let made = self.operation(&own).map(|operation| Request::new(id(&own), operation)?.dated(date));
            if let Some(Ok(request)) = made {
                self.sent.push(request.with_metadata(metadata).unwrap());
                return self.sent[self.sent.len() - 1].clone();
            }
            self.holds.truncate(holds);
        }
    }
}

/// Returns each request's verb and outcome.
fn run(seed: u64) -> Vec<(&'static str, &'static str)> {
    let (mut leader, first) = finalized();
    let balances = NAMES.map(|name| (account(name), leader.balance(&account(name)).unwrap())).into();
    let mut model = Model { balances, ..Model::default() };
    let mut generator = Generator { seed, sent: Vec::new(), holds: Vec::new() };
    let (mut follower, mut archive) = (leader.clone(), leader.clone());
    let (mut blocks, mut seen, mut uncommitted) = (vec![first], Vec::new(), None::<(Header, Executed)>);
    for round in 0..30 {
        let batch = Vec::from_iter((0..generator.units(5)).map(|_| generator.request()));
        model.begin(NOW_MS + 10 * round);
        let expected = Vec::from_iter(batch.iter().map(|request| model.execute(request)));
        let (block, decisions) = push_at(&mut leader, model.time_ms, batch.clone());
        assert_eq!(outcomes(&decisions), expected, "seed {seed}: {batch:#?}");
        for (account, balance) in &model.balances {
            let found = (leader.balance(account), leader.pendings().held(account), leader.is_frozen(account));
            assert_eq!(found, (Some(*balance), model.held(account), model.frozen.contains(account)), "seed {seed}");
        }
        seen.extend(batch.iter().map(Request::verb).zip(expected));

        // The follower checks each block before it commits the previous one, and evicts now and then.
        let block = follower.read_block(&block.encode()).unwrap();
        let fetched = fetch(&archive, follower.lookup(batch.iter()));
        let under = Vec::from_iter(uncommitted.iter().map(|(header, executed)| (header, executed)));
        let executed = follower.check_with(&fetched, &under, &block).unwrap();
        if let Some((header, executed)) = uncommitted.replace((block.header.clone(), executed)) {
            follower.commit(executed, &header).unwrap();
        }
        blocks.push(block);
        if generator.below(3) == 0 {
            archive = replayed(&blocks[..blocks.len() - 1]).unwrap();
            follower.evict(archive.tip().height);
        }
    }
    assert_same(&replayed(&blocks).unwrap(), &leader);
    assert_movements_add_up(&blocks, &leader);
    let restored = restored(&blocks, blocks.len() / 2);
    assert_eq!((restored.tip(), restored.closed_through()), (leader.tip(), leader.closed_through()), "seed {seed}");
    seen
}

/// Statements are built from the entries alone, so the recorded effects must explain every balance.
fn assert_movements_add_up(blocks: &[Block], state: &State) {
    let mut balances = BTreeMap::from(NAMES.map(|name| (account(name), fresh().balance(&account(name)).unwrap())));
    for entry in blocks.iter().flat_map(|block| &block.entries).filter(|entry| entry.outcome == Outcome::Committed) {
        let hold = entry.request.operation.ended_hold().and_then(|id| state.pendings().get(id));
        postings(&entry.request.operation, hold, |account, change| *balances.get_mut(account).unwrap() += change);
    }
    assert!(balances.iter().all(|(account, balance)| state.balance(account) == Some(*balance)), "{balances:?}");
}

#[test]
fn ledger_agrees_with_the_model_however_its_state_is_reached() {
    let seen = BTreeSet::from_iter((0..raftbank_codec::hostile::cases(120)).flat_map(|seed| run(seed.into())));
    let transactions = "committed insufficient_funds exceeds_original unknown_request unknown_pending already_posted \
                        already_voided pending_expired exceeds_pending account_frozen period_closed hold_id_taken";
    let others = [("reverse", "committed"), ("reverse", "exceeds_original"), ("post", "account_frozen")];
    for case in transactions.split(' ').map(|outcome| ("transaction", outcome)).chain(others) {
        assert!(seen.contains(&case), "never seen: {case:?}");
    }
}
