//! The grammar of feature levels 2 and 3: transactions, controls, attestations, annotations and the options of a
//! request.

use raftbank_ledger::{
    Account, AmountLimit, Asset, Attestation, Day, Leg, Metadata, Operation, Original, Prefix, Request, Step,
    Transaction,
};

use super::program::Program;
use super::values::{OVERDRAWN, account, id, leg, money};

/// An operation of these levels. A transaction may break a limit, which [`Request::new`] reports.
pub(super) fn operation(program: &mut Program<'_>) -> Operation {
    match program.byte() % 12 {
        0 => Operation::Freeze { account: account(program) },
        1 => Operation::Unfreeze { account: account(program) },
        2 => Operation::ClosePeriod { through: day(program) },
        3 => Operation::ReopenPeriod { from: day(program) },
        4 => {
            let name = account(program);
            let length = usize::from(program.byte() % 3).min(name.as_str().len());
            let prefix = Prefix::parse(&name.as_str()[..length]).expect("the start of a name");
            Operation::Attest(Box::new(Attestation::new(prefix)))
        }
        5 => Operation::Annotate { account: account(program) },
        _ => transaction(program),
    }
}

/// Sometimes adds a limit, a value date or metadata, where the verb takes them.
pub(super) fn with_options(program: &mut Program<'_>, request: Request) -> Request {
    let extended = match program.byte() {
        192..224 => {
            let amounts = Vec::from_iter((program.byte() % 2 == 1).then(|| money(program)));
            request.clone().with_limit(AmountLimit::new(amounts).expect("one asset"))
        }
        224..240 => request.clone().dated(Some(day(program))),
        240.. => {
            let metadata = Metadata::new([("order", (program.byte() % 4).to_string())]).expect("one short pair");
            request.clone().with_metadata(metadata)
        }
        _ => return request,
    };
    extended.unwrap_or(request)
}

fn transaction(program: &mut Program<'_>) -> Operation {
    let steps: Vec<Step> = (0..=program.byte() % 4).map(|_| step(program)).collect();
    let mut originals = Vec::new();
    for step in &steps {
        // Without an original, a step refunds a captured hold.
        if let Step::Refund { request, force, .. } = step
            && let Some(operation) = if *force { Some(top_up(program)) } else { refundable(program) }
        {
            originals.push(Original { id: request.clone(), date: None, metadata: Metadata::default(), operation });
        }
    }
    Operation::Transaction(Box::new(Transaction::new(steps, originals)))
}

fn step(program: &mut Program<'_>) -> Step {
    let amount = |program: &mut Program<'_>| (program.byte() % 2 == 1).then(|| money(program));
    match program.byte() % 11 {
        0 => Step::Transfer(leg(program)),
        1 => hold(program),
        2 => Step::Post { hold: id(program), amount: amount(program), memo: String::new() },
        3 => Step::Void { hold: id(program) },
        4 => draw(program),
        5 => Step::PartialPost { hold: id(program), amount: money(program), memo: String::new() },
        6 => {
            let hold = id(program);
            let amount = amount(program);
            Step::Adjust { hold, amount, timeout_ms: Some(100 * u64::from(program.byte() / 2)).filter(|ms| *ms > 0) }
        }
        7 => Step::Open { account: account(program), asset: Asset::NONE, overdraft: 0 },
        8 => Step::ForcedTransfer(Leg { from: overdrawn(), ..leg(program) }),
        kind => Step::Refund {
            force: kind == 9,
            request: id(program),
            step: (program.byte() % 3).checked_sub(1),
            amount: amount(program),
            memo: String::new(),
        },
    }
}

fn hold(program: &mut Program<'_>) -> Step {
    let id = id(program);
    let Leg { from, to, amount, memo } = leg(program);
    let timeout_ms = 1 + 100 * u64::from(program.byte());
    let flags = program.byte();
    let from = (flags & 2 != 0).then(|| account(program)).into_iter().chain([from]).collect();
    Step::Hold { id, from, to, amount, memo, timeout_ms, four_eyes: flags & 1 != 0 }
}

fn draw(program: &mut Program<'_>) -> Step {
    let from = (0..=program.byte() % 2).map(|_| account(program)).collect();
    let to = account(program);
    Step::Draw { from, to, amount: (program.byte() % 2 == 1).then(|| money(program)), memo: String::new() }
}

/// The only account that forced steps take from, so that the others must still cover their holds.
fn overdrawn() -> Account {
    Account::parse(OVERDRAWN).expect("a name")
}

/// A guess at a payment that a forced refund may take back.
fn top_up(program: &mut Program<'_>) -> Operation {
    Operation::Credit { account: overdrawn(), amount: money(program), memo: String::new() }
}

/// A guess at an earlier payment. Accounts and amounts are few, so guesses are often right.
fn refundable(program: &mut Program<'_>) -> Option<Operation> {
    let of_one = |step| Operation::Transaction(Box::new(Transaction::new(vec![step], Vec::new())));
    Some(match program.byte() % 6 {
        0 => Operation::Credit { account: account(program), amount: money(program), memo: String::new() },
        1 => Operation::Linked { legs: vec![leg(program), leg(program)] },
        2 => of_one(Step::Transfer(leg(program))),
        3 => of_one(draw(program)),
        4 => of_one(Step::PartialPost { hold: id(program), amount: money(program), memo: String::new() }),
        _ => return None,
    })
}

/// The simulated clocks start on 1970-01-01.
fn day(program: &mut Program<'_>) -> Day {
    Day::new(1970, 1, 1 + u32::from(program.byte() % 3)).expect("a date")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use raftbank_ledger::Hash;

    use super::*;
    use crate::fuzzing::requests::write;

    /// An invalid request is replaced by a credit, which would hide a step that the grammar always gets wrong.
    #[test]
    fn grammar_yields_every_step_and_option() {
        let bytes: Vec<_> = (0..1_000_u32).flat_map(|number| Hash::of(&[&number.to_be_bytes()]).0).collect();
        let mut program = Program(&bytes);
        let mut steps = BTreeSet::new();
        let mut others = BTreeSet::new();
        while !program.0.is_empty() {
            let request = write(&mut program);
            let all = request.transaction().into_iter().flat_map(|transaction| &transaction.steps);
            steps.extend(all.map(|step| (step.summary().kind.label(), step.is_forced())));
            others.insert((request.verb(), request.limit.is_some()));
        }
        assert_eq!(steps.len(), 11, "{steps:?}");
        assert!(others.is_superset(&[("annotate", false), ("post", true), ("transaction", true)].into()), "{others:?}");
    }
}
