//! The requests of simulated clients from feature level 2 on: transactions, freezes, period closes, attestations and
//! metadata.

use raftbank_ledger::{
    Amount, Attestation, Leg, Metadata, Money, Operation, Original, Prefix, Refundable, Request, RequestId, Step,
    Transaction,
};

use super::requests::{self, affordable, any_account, any_day, author, id, payment};
use crate::kernel::Dice;

/// A client's write with this number. It may refer to the recorded `old` requests.
pub(super) fn write(dice: &mut Dice, prefix: &str, number: u64, old: &[&Request]) -> Request {
    let id = id(prefix, number);
    let operation = match dice.below(40) {
        0..2 => Operation::Freeze { account: any_account(dice) },
        2..6 => Operation::Unfreeze { account: any_account(dice) },
        6..8 => Operation::ClosePeriod { through: any_day(dice).expect("a day of November") },
        8 => Operation::ReopenPeriod { from: any_day(dice).expect("a day of November") },
        9..14 => {
            let old = pick(dice, old);
            let plain = requests::write(dice, prefix, number, old);
            return plain.clone().with_metadata(metadata(dice)).unwrap_or(plain);
        }
        14..17 => {
            let name = any_account(dice);
            let length = dice.below(name.as_str().len() as u64 + 1) as usize;
            let prefix = Prefix::parse(&name.as_str()[..length]).expect("the start of a name");
            Operation::Attest(Box::new(Attestation::new(prefix)))
        }
        _ => Operation::Transaction(Box::new(transaction(dice, &id, old))),
    };
    let date = if operation.moves_money() && dice.chance(200) { any_day(dice) } else { None };
    let request = Request::new(id, operation).and_then(|request| request.dated(date)?.with_metadata(metadata(dice)));
    request.expect("within the bounds").by(author(dice))
}

fn metadata(dice: &mut Dice) -> Metadata {
    let pairs = (0..dice.below(3)).map(|key| (format!("k{key}"), dice.below(4).to_string()));
    Metadata::new(pairs).expect("within the bounds")
}

fn pick<T: Copy>(dice: &mut Dice, from: &[T]) -> Option<T> {
    (!from.is_empty()).then(|| dice.pick(from))
}

fn leg(dice: &mut Dice) -> Leg {
    let (from, to, amount) = if dice.chance(850) { affordable(dice) } else { payment(dice) };
    Leg { from, to, amount, memo: String::new() }
}

/// A small amount of the same asset.
fn little(dice: &mut Dice, of: Money) -> Money {
    Money { amount: Amount::new(dice.range(1, 40)).expect("above zero"), ..of }
}

fn transaction(dice: &mut Dice, own: &RequestId, old: &[&Request]) -> Transaction {
    let mut holds: Vec<(RequestId, Money)> = old.iter().flat_map(|old| holds_of(old)).collect();
    let (mut steps, mut originals) = (Vec::new(), Vec::new());
    for number in 0..dice.pick(&[1, 1, 2, 2, 3, 5]) {
        let hold = pick(dice, &Vec::from_iter(&holds)).cloned();
        let memo = String::new();
        let step = match (dice.below(12), hold) {
            (0..2, _) => {
                // Only ids that are certainly taken, because a later request must keep its own.
                let taken = pick(dice, old).filter(|_| dice.chance(100)).map(|old| old.id.clone());
                let id = taken.unwrap_or_else(|| id(&format!("{own}."), number));
                let (leg, timeout_ms) = (leg(dice), dice.pick(&[1, 1_000, 60_000, 60_000]));
                holds.push((id.clone(), leg.amount));
                Some(Step::Hold { id, leg, timeout_ms, four_eyes: dice.chance(150) })
            }
            (2..4, Some((hold, all))) => {
                Some(Step::Post { hold, amount: dice.chance(400).then(|| little(dice, all)), memo })
            }
            (4, Some((hold, _))) => Some(Step::Void { hold }),
            (5, Some((request, all))) => {
                Some(Step::Refund { request, step: None, amount: dice.chance(500).then(|| little(dice, all)), memo })
            }
            (5..9, _) => pick(dice, old).and_then(|old| refund(dice, old)).map(|(step, original)| {
                originals.push(original);
                step
            }),
            _ => None,
        };
        steps.push(step.unwrap_or_else(|| Step::Transfer(leg(dice))));
    }
    // A hold's id may be that of a payment, whose original would change what the other step means.
    let transaction = Transaction::new(steps, originals);
    match Request::new(own.clone(), Operation::Transaction(Box::new(transaction.clone()))) {
        Ok(_) => transaction,
        Err(_) => Transaction::new(vec![Step::Transfer(leg(dice))], Vec::new()),
    }
}

/// The holds that a request places if it commits.
fn holds_of(request: &Request) -> Vec<(RequestId, Money)> {
    let of_step = |step: &Step| match step {
        Step::Hold { id, leg, .. } => Some((id.clone(), leg.amount)),
        _ => None,
    };
    match &request.operation {
        Operation::Pending { amount, .. } => vec![(request.id.clone(), *amount)],
        Operation::Transaction(transaction) => transaction.steps.iter().filter_map(of_step).collect(),
        _ => Vec::new(),
    }
}

/// Refunds the remainder of a payment, or some of one of its parts. `None` if it is not a payment.
fn refund(dice: &mut Dice, old: &Request) -> Option<(Step, Original)> {
    let original = Original::of(old);
    let (number, part) = pick(dice, &Vec::from_iter(&original.refundable(None))).cloned()?;
    let usual = match part {
        Refundable::Moved { amount, .. } => amount,
        Refundable::Hold(_) => payment(dice).2,
    };
    let step = dice.chance(600).then_some(number);
    let amount = step.filter(|_| dice.chance(600)).map(|_| little(dice, usual));
    Some((Step::Refund { request: old.id.clone(), step, amount, memo: String::new() }, original))
}
