//! The requests of simulated clients from feature level 3 on: draws, holds that change, forced and open steps,
//! annotations and limits.

use raftbank_ledger::{
    Amount, AmountLimit, Entry, LineKind, Metadata, Money, Operation, Outcome, Refusal, Request, RequestId, Step,
    WALLET_LEVEL,
};

use super::counts::Counts;
use super::level2::{self, Draft, leg, pick, small_amount};
use super::requests::{ACCOUNTS, account, any_account, asset_of, author, id, money, terms};
use crate::simulators::kernel::Rng;

/// A client's write with this number. It may refer to the recorded `old` requests.
pub(super) fn write(rng: &mut Rng, prefix: &str, number: u64, old: &[&Request]) -> Request {
    let id = id(prefix, number);
    let hold = pick(rng, old).and_then(|old| old.transaction()?.hold_ids().next());
    let operation = match (rng.below(20), hold) {
        (0, _) => return annotation(rng, id),
        (1..4, Some(hold)) => Operation::Post { pending: hold.clone(), amount: None, memo: String::new() },
        _ => level2::transaction(rng, &id, old, step),
    };
    let request = level2::complete(rng, id, operation);
    if rng.chance(300) { request.with_limit(limit(rng)).expect("a small post or transaction") } else { request }
}

/// Whether only [`write()`] can have made this request.
pub(super) fn is_used_by(request: &Request) -> bool {
    request.level() >= WALLET_LEVEL && request.attestation().is_none()
}

fn annotation(rng: &mut Rng, id: RequestId) -> Request {
    let metadata = Metadata::new([("tier", rng.pick(&["", "gold"]))]).expect("one short pair");
    let request = Request::new(id, Operation::Annotate { account: any_account(rng) });
    request.and_then(|request| request.with_metadata(metadata)).expect("within the bounds").by(author(rng))
}

/// A limit for neither, one or both of the usual assets.
fn limit(rng: &mut Rng) -> AmountLimit {
    let amounts = (0..rng.pick(&[0, 1, 2, 2])).map(|number| Money {
        amount: Amount::new(rng.pick(&[10, 60, 1_000])).expect("above zero"),
        asset: asset_of(number),
    });
    AmountLimit::new(amounts.collect()).expect("different assets")
}

pub(super) fn step(rng: &mut Rng, draft: &mut Draft<'_>) -> Step {
    // The newest holds are the most likely to be open.
    let hold = pick(rng, &draft.holds.iter().rev().take(2).collect::<Vec<_>>()).cloned();
    let step = match (rng.below(20), hold) {
        (0..4, _) => Some(draw(rng)),
        (4, _) => Some(Step::ForcedTransfer(leg(rng))),
        (5, _) if rng.chance(500) => {
            let (usual, asset, overdraft) = terms(rng);
            // The usual accounts are soon all open.
            let account = if rng.chance(500) { usual } else { account(rng.range(ACCOUNTS, 4 * ACCOUNTS)) };
            Some(Step::Open { account, asset, overdraft })
        }
        (6..9, Some((hold, all))) => {
            let amount = if rng.chance(150) { all } else { small_amount(rng, all) };
            Some(Step::PartialPost { hold, amount, memo: String::new() })
        }
        (9..12, Some((hold, all))) => {
            let raised = Money { amount: Amount::new(rng.pick(&[150, 150, Amount::MAX])).expect("an amount"), ..all };
            let lowered = small_amount(rng, all);
            let amount = rng.pick(&[None, Some(all), Some(raised), Some(lowered)]);
            let timeout_ms = (amount.is_none() || rng.chance(300)).then(|| rng.pick(&[1, 300, 120_000]));
            Some(Step::Adjust { hold, amount, timeout_ms })
        }
        (6..14, _) => Some(draft.place_hold(rng, 300)),
        (14..18, _) => {
            // Partial captures are so rare that a short run would otherwise refund none.
            let captures = |old: &&Request| old.operation.steps().any(|paid| paid.kind == LineKind::PartialCapture);
            let old = draft.old.iter().copied().find(captures).or(pick(rng, draft.old));
            let force = rng.chance(300);
            old.and_then(|old| level2::refund(rng, draft, old, force))
        }
        _ => None,
    };
    step.unwrap_or_else(|| level2::step(rng, draft))
}

/// A draw or sweep, mostly between accounts of one asset.
fn draw(rng: &mut Rng) -> Step {
    let payee = rng.below(ACCOUNTS - 2);
    let stride = if rng.chance(950) { 2 } else { 1 };
    // The last two accounts seldom exist.
    let among = if rng.chance(900) { ACCOUNTS - 2 } else { ACCOUNTS };
    let mut from: Vec<_> = (1..=rng.pick(&[1, 2, 2])).map(|nth| account((payee + nth * stride) % among)).collect();
    if rng.chance(500) {
        from.reverse();
    }
    let amount = match rng.below(5) {
        0 => None,
        1 => Some(money(rng, payee)),
        2 => Some(Money { amount: Amount::new(rng.range(1, 100)).expect("above zero"), asset: asset_of(payee) }),
        _ => Some(Money { amount: Amount::new(rng.range(800, 1_400)).expect("above zero"), asset: asset_of(payee) }),
    };
    Step::Draw { from, to: account(payee), amount, memo: String::new() }
}

impl Counts {
    /// Counts what an entry of the final chain did that needs level 3.
    pub(super) fn count_level_3(&mut self, entry: &Entry) {
        self.four_eyes_holds += u64::from(entry.outcome == Outcome::Refused(Refusal::FourEyesHold));
        self.above_limit += u64::from(entry.outcome == Outcome::Refused(Refusal::ExceedsLimit));
        if entry.outcome != Outcome::Committed {
            return;
        }
        self.annotated += u64::from(matches!(entry.request.operation, Operation::Annotate { .. }));
        let Some(transaction) = entry.request.transaction() else { return };
        for (number, step) in transaction.steps.iter().enumerate() {
            let effects = transaction.effects_of(number);
            self.forced += u64::from(step.is_forced());
            match step {
                Step::Draw { amount: None, .. } => self.sweeps += 1,
                Step::Draw { .. } => self.split_draws += u64::from(effects.len() > 1),
                Step::PartialPost { .. } => self.partial_captures += 1,
                Step::Adjust { .. } => self.adjusted += 1,
                Step::Open { .. } => self.open_steps += 1,
                Step::Refund { request, .. } => {
                    let Some(original) = transaction.original(request) else { continue };
                    for paid in effects.iter().filter_map(|effect| original.operation.steps().nth(effect.part.into())) {
                        self.draws_refunded += u64::from(paid.kind == LineKind::Draw);
                        self.captures_refunded += u64::from(paid.kind == LineKind::PartialCapture);
                    }
                }
                _ => {}
            }
        }
    }
}
