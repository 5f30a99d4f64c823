//! The grammar of feature levels 2 and 3: transactions, freezes, period closes, attestations, value dates and metadata.

use raftbank_ledger::{Attestation, Day, Metadata, Operation, Original, Prefix, Request, Step, Transaction};

use super::program::Program;
use super::values::{account, id, leg, money};

/// An operation of these levels. A transaction may break a limit, which [`Request::new`] reports.
pub(super) fn operation(program: &mut Program<'_>) -> Operation {
    match program.byte() % 9 {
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
        _ => transaction(program),
    }
}

/// Sometimes adds a value date or metadata, where the verb takes them.
pub(super) fn annotate(program: &mut Program<'_>, request: Request) -> Request {
    let annotated = match program.byte() {
        224..240 => request.clone().dated(Some(day(program))),
        240.. => {
            let metadata = Metadata::new([("order", (program.byte() % 4).to_string())]).expect("one short pair");
            request.clone().with_metadata(metadata)
        }
        _ => return request,
    };
    annotated.unwrap_or(request)
}

fn transaction(program: &mut Program<'_>) -> Operation {
    let steps: Vec<Step> = (0..=program.byte() % 4).map(|_| step(program)).collect();
    let mut originals = Vec::new();
    for step in &steps {
        // Without an original, a step refunds a captured hold.
        if let Step::Refund { request, .. } = step
            && let Some(operation) = refundable(program)
        {
            originals.push(Original { id: request.clone(), date: None, metadata: Metadata::default(), operation });
        }
    }
    Operation::Transaction(Box::new(Transaction::new(steps, originals)))
}

fn step(program: &mut Program<'_>) -> Step {
    let amount = |program: &mut Program<'_>| (program.byte() % 2 == 1).then(|| money(program));
    match program.byte() % 5 {
        0 => Step::Transfer(leg(program)),
        1 => Step::Hold {
            id: id(program),
            leg: leg(program),
            timeout_ms: 1 + 100 * u64::from(program.byte()),
            four_eyes: program.byte() % 2 == 1,
        },
        2 => Step::Post { hold: id(program), amount: amount(program), memo: String::new() },
        3 => Step::Void { hold: id(program) },
        _ => Step::Refund {
            force: false,
            request: id(program),
            step: (program.byte() % 3).checked_sub(1),
            amount: amount(program),
            memo: String::new(),
        },
    }
}

/// A guess at an earlier payment. Accounts and amounts are few, so guesses are often right.
fn refundable(program: &mut Program<'_>) -> Option<Operation> {
    Some(match program.byte() % 4 {
        0 => Operation::Credit { account: account(program), amount: money(program), memo: String::new() },
        1 => Operation::Linked { legs: vec![leg(program), leg(program)] },
        2 => Operation::Transaction(Box::new(Transaction::new(vec![Step::Transfer(leg(program))], Vec::new()))),
        _ => return None,
    })
}

/// The simulated clocks start on 1970-01-01.
fn day(program: &mut Program<'_>) -> Day {
    Day::new(1970, 1, 1 + u32::from(program.byte() % 3)).expect("a date")
}
