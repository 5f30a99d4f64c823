//! The requests of simulated clients from feature level 6 on: holds on several accounts, and what becomes of them.

use raftbank_ledger::{Amount, Entry, Money, Operation, Outcome, Request, RequestId, Step, Transaction};

use super::counts::Counts;
use super::level2::{self, Draft, pick};
use super::level3;
use super::requests::{ACCOUNTS, account, asset_of, id};
use crate::simulators::kernel::Rng;

/// A client's write with this number. It may refer to the recorded `old` requests.
pub(super) fn write(rng: &mut Rng, prefix: &str, number: u64, old: &[&Request]) -> Request {
    let id = id(prefix, number);
    let operation = if rng.chance(200) {
        Operation::Transaction(Box::new(Transaction::new(vec![hold(rng, id.clone())], Vec::new())))
    } else {
        level2::transaction(rng, &id, old, step)
    };
    level2::complete(rng, id, operation)
}

/// Its amounts are large enough to cross from one payer to the next.
fn step(rng: &mut Rng, draft: &mut Draft<'_>) -> Step {
    let newest = draft.holds.iter().rev().filter(|(_, all)| all.amount.get() >= HELD_MIN).take(2);
    let newest = pick(rng, &newest.collect::<Vec<_>>()).cloned();
    let some_of = |rng: &mut Rng, all: Money| all.with_units(rng.range(1, all.amount.get().min(2_000))).unwrap_or(all);
    match (rng.below(12), newest) {
        (0..3, Some((hold, all))) => Step::PartialPost { hold, amount: some_of(rng, all), memo: String::new() },
        (3, Some((hold, all))) => Step::Adjust { hold, amount: Some(some_of(rng, all)), timeout_ms: None },
        (4..6, Some((request, _))) => {
            Step::Refund { request, step: None, amount: None, memo: String::new(), force: rng.chance(300) }
        }
        (0..8, _) => {
            let step = hold(rng, draft.next_hold_id());
            if let Step::Hold { id, amount, .. } = &step {
                draft.holds.push((id.clone(), *amount));
            }
            step
        }
        _ => level3::step(rng, draft),
    }
}

const HELD_MIN: u64 = 300;

/// A hold on two accounts of one asset, mostly for more than the first has.
fn hold(rng: &mut Rng, id: RequestId) -> Step {
    let payee = rng.below(ACCOUNTS - 2);
    let mut from: Vec<_> = [2, 4].map(|ahead| account((payee + ahead) % (ACCOUNTS - 2))).into();
    if rng.chance(500) {
        from.reverse();
    }
    let amount = Money { amount: Amount::new(rng.range(HELD_MIN, 1_400)).expect("above zero"), asset: asset_of(payee) };
    let timeout_ms = rng.pick(&[1, 1_000, 5_000]);
    Step::Hold { id, from, to: account(payee), amount, memo: String::new(), timeout_ms, four_eyes: rng.chance(100) }
}

impl Counts {
    /// Counts the steps of an entry that have divided a hold's money among several accounts.
    pub(super) fn count_level_6(&mut self, entry: &Entry) {
        if entry.outcome != Outcome::Committed || entry.request.transaction().is_none() {
            return;
        }
        let lines = entry.lines(&[]);
        let of_holds = lines.chunk_by(|one, next| (one.step, one.refunded_step) == (next.step, next.refunded_step));
        for shares in of_holds.filter(|shares| shares.len() > 1 && shares[0].hold.is_some()) {
            *(if shares[0].moved { &mut self.split_hold_payments } else { &mut self.split_holds }) += 1;
        }
    }
}
