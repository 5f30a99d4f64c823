//! The requests of simulated clients from feature level 2 on: transactions, freezes, period closes, attestations and
//! metadata.

use raftbank_ledger::{
    Amount, Attestation, Leg, Metadata, Money, Operation, Original, Prefix, Refundable, Request, RequestId, Step,
    Transaction,
};

use super::requests::{self, affordable, any_account, any_day, author, id, payment};
use crate::simulators::kernel::Rng;

/// A client's write with this number. It may refer to the recorded `old` requests.
pub(super) fn write(rng: &mut Rng, prefix: &str, number: u64, old: &[&Request]) -> Request {
    let id = id(prefix, number);
    let operation = match rng.below(40) {
        0..2 => Operation::Freeze { account: any_account(rng) },
        2..6 => Operation::Unfreeze { account: any_account(rng) },
        6..8 => Operation::ClosePeriod { through: any_day(rng).expect("a day of November") },
        8 => Operation::ReopenPeriod { from: any_day(rng).expect("a day of November") },
        9..14 => {
            let old = pick(rng, old);
            let plain = requests::write(rng, prefix, number, old);
            return plain.clone().with_metadata(metadata(rng)).unwrap_or(plain);
        }
        14..17 => {
            let name = any_account(rng);
            let length = rng.below(name.as_str().len() as u64 + 1) as usize;
            let prefix = Prefix::parse(&name.as_str()[..length]).expect("the start of a name");
            Operation::Attest(Box::new(Attestation::new(prefix)))
        }
        _ => transaction(rng, &id, old, step),
    };
    complete(rng, id, operation)
}

/// Gives an operation an author, and sometimes a value date or metadata.
pub(super) fn complete(rng: &mut Rng, id: RequestId, operation: Operation) -> Request {
    let date = if operation.moves_money() && rng.chance(200) { any_day(rng) } else { None };
    let request = Request::new(id, operation).and_then(|request| request.dated(date)?.with_metadata(metadata(rng)));
    request.expect("within the bounds").by(author(rng))
}

fn metadata(rng: &mut Rng) -> Metadata {
    let pairs = (0..rng.below(3)).map(|key| (format!("k{key}"), rng.below(4).to_string()));
    Metadata::new(pairs).expect("within the bounds")
}

pub(super) fn pick<T: Copy>(rng: &mut Rng, from: &[T]) -> Option<T> {
    (!from.is_empty()).then(|| rng.pick(from))
}

pub(super) fn leg(rng: &mut Rng) -> Leg {
    let (from, to, amount) = if rng.chance(850) { affordable(rng) } else { payment(rng) };
    Leg { from, to, amount, memo: String::new() }
}

/// A small amount of the same asset.
pub(super) fn small_amount(rng: &mut Rng, of: Money) -> Money {
    Money { amount: Amount::new(rng.range(1, 40)).expect("above zero"), ..of }
}

/// A transaction under construction.
pub(super) struct Draft<'a> {
    own: &'a RequestId,
    /// The requests that it may refer to.
    pub old: &'a [&'a Request],
    /// The holds that they or its own steps place.
    pub holds: Vec<(RequestId, Money)>,
    pub steps: Vec<Step>,
    pub originals: Vec<Original>,
}

impl Draft<'_> {
    /// An unused id for a hold that the next step places.
    pub fn next_hold_id(&self) -> RequestId {
        id(&format!("{}.", self.own), self.steps.len() as u64)
    }

    /// A step that places a hold.
    pub fn place_hold(&mut self, rng: &mut Rng, four_eyes_per_mille: u64) -> Step {
        // Only ids that are certainly taken, because a later request must keep its own.
        let taken = pick(rng, self.old).filter(|_| rng.chance(100)).map(|old| old.id.clone());
        let id = taken.unwrap_or_else(|| self.next_hold_id());
        let leg = leg(rng);
        let timeout_ms = rng.pick(&[1, 1_000, 60_000, 60_000]);
        self.holds.push((id.clone(), leg.amount));
        Step::hold(id, leg, timeout_ms, rng.chance(four_eyes_per_mille))
    }
}

/// A transaction whose steps come from `step`.
pub(super) fn transaction(
    rng: &mut Rng,
    own: &RequestId,
    old: &[&Request],
    step: fn(&mut Rng, &mut Draft<'_>) -> Step,
) -> Operation {
    let holds = old.iter().flat_map(|old| holds_of(old)).collect();
    let mut draft = Draft { own, old, holds, steps: Vec::new(), originals: Vec::new() };
    for _ in 0..rng.pick(&[1, 1, 2, 2, 3, 5]) {
        let step = step(rng, &mut draft);
        draft.steps.push(step);
    }
    let of = |steps, originals| Operation::Transaction(Box::new(Transaction::new(steps, originals)));
    // A hold's id may be that of a payment, whose original would change what the other step means.
    match Request::new(own.clone(), of(draft.steps, draft.originals)) {
        Ok(request) => request.operation,
        Err(_) => of(vec![Step::Transfer(leg(rng))], Vec::new()),
    }
}

pub(super) fn step(rng: &mut Rng, draft: &mut Draft<'_>) -> Step {
    let hold = pick(rng, &Vec::from_iter(&draft.holds)).cloned();
    let memo = String::new();
    let step = match (rng.below(12), hold) {
        (0..2, _) => Some(draft.place_hold(rng, 150)),
        (2..4, Some((hold, all))) => {
            Some(Step::Post { hold, amount: rng.chance(400).then(|| small_amount(rng, all)), memo })
        }
        (4, Some((hold, _))) => Some(Step::Void { hold }),
        (5, Some((request, all))) => {
            let amount = rng.chance(500).then(|| small_amount(rng, all));
            Some(Step::Refund { request, step: None, amount, memo, force: false })
        }
        (5..9, _) => pick(rng, draft.old).and_then(|old| refund(rng, draft, old, false)),
        _ => None,
    };
    step.unwrap_or_else(|| Step::Transfer(leg(rng)))
}

/// The holds that a request places if it commits.
fn holds_of(request: &Request) -> Vec<(RequestId, Money)> {
    let of_step = |step: &Step| match step {
        Step::Hold { id, amount, .. } => Some((id.clone(), *amount)),
        _ => None,
    };
    match &request.operation {
        Operation::Pending { amount, .. } => vec![(request.id.clone(), *amount)],
        Operation::Transaction(transaction) => transaction.steps.iter().filter_map(of_step).collect(),
        _ => Vec::new(),
    }
}

/// Refunds the remainder of a payment, or some of one of its parts. `None` if it is not a payment.
pub(super) fn refund(rng: &mut Rng, draft: &mut Draft<'_>, old: &Request, force: bool) -> Option<Step> {
    let original = Original::of(old);
    let (number, part) = pick(rng, &Vec::from_iter(&original.refundable(None))).cloned()?;
    let usual = match part {
        Refundable::Moved { amount, .. } | Refundable::PartialCapture { amount, .. } => amount,
        Refundable::Hold(_) | Refundable::Drawn { .. } => payment(rng).2,
    };
    let step = rng.chance(600).then_some(number);
    let amount = step.filter(|_| rng.chance(600)).map(|_| small_amount(rng, usual));
    draft.originals.push(original);
    Some(Step::Refund { request: old.id.clone(), step, amount, memo: String::new(), force })
}
