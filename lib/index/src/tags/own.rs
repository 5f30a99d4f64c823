//! The tags that follow from an entry alone.

use raftbank_ledger::{Day, Entry, EntryOutline, LineKind, Outcome, Transaction, Verb};
use raftbank_query::{Tags, main_line, principal_lines};

/// True only if it has the tags [`super::PLAIN`].
#[inline]
pub fn is_plain(outline: &EntryOutline<'_>) -> bool {
    outline.verb == Verb::Transfer && outline.outcome == Outcome::Committed && outline.date.is_none()
}

/// `entry` is there if the outline has decoded it. `day` is that of its block.
pub fn tags(outline: &EntryOutline<'_>, entry: Option<&Entry>, day: Day) -> Tags {
    let is_committed = outline.outcome == Outcome::Committed;
    let only = |kind| Tags::step(number(kind)) | Tags::main(number(kind));
    let of_steps = match outline.verb {
        Verb::Transfer => only(LineKind::Transfer),
        Verb::Linked => only(LineKind::Transfer) | Tags::COMPOUND,
        Verb::Credit => only(LineKind::Deposit),
        Verb::Debit => only(LineKind::Withdrawal),
        Verb::Pending => only(LineKind::Hold),
        Verb::Post => only(LineKind::Capture),
        Verb::Void => only(LineKind::Void) | Tags::NO_PAYMENT.when(is_committed),
        Verb::Reverse => only(LineKind::Refund),
        _ => entry.and_then(|entry| of_transaction(entry, entry.request.transaction()?)).unwrap_or(Tags::NO_PAYMENT),
    };
    of_steps | Tags::REFUSED.when(!is_committed) | Tags::DATED_AHEAD.when(outline.date > Some(day))
}

/// `None` if it only opens accounts.
fn of_transaction(entry: &Entry, transaction: &Transaction) -> Option<Tags> {
    let operation = &entry.request.operation;
    let is_committed = entry.outcome == Outcome::Committed;
    let kinds = || operation.steps().map(|step| step.kind).filter(|kind| *kind != LineKind::Open);
    let first = kinds().next()?;
    let places_hold = kinds().any(|kind| kind == LineKind::Hold);
    let is_mixed = kinds().any(|kind| kind != first);
    // The amounts of holds change, and refused steps may take theirs from one.
    let is_ambiguous = match is_committed {
        true => places_hold && kinds().count() > 1,
        false => is_mixed,
    };
    let lines = entry.lines(&[]);
    let main = (is_mixed && !is_ambiguous).then(|| main_line(&principal_lines(&lines)).map(|line| line.kind));
    Some(
        kinds().fold(Tags::main(number(main.flatten().unwrap_or(first))), |tags, kind| tags | Tags::step(number(kind)))
            | Tags::FORCED.when(operation.is_forced())
            | Tags::NO_PAYMENT.when(is_committed && !places_hold && !lines.iter().any(|line| line.moved))
            | Tags::COMPOUND.when(transaction.steps.len() > 1 || lines.len() > 1)
            | Tags::AMBIGUOUS.when(is_ambiguous),
    )
}

fn number(kind: LineKind) -> u8 {
    (if kind.captures() { LineKind::Capture } else { kind }) as u8
}
