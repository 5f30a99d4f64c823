//! Warnings about writes that the ledger allows, but that are probably mistakes. Each is a clause.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{Account, Day, Operation, Pending, Request, RequestId};

/// The most holds that a warning names.
const HOLDS_NAMED_MAX: usize = 5;

/// The requests that paid what a request refunds, as far as they can have a later value date. `holds` are those of
/// [`Operation::holds_behind`].
pub fn possibly_later_payments<'a>(
    refund: &'a Request,
    holds: &'a BTreeMap<RequestId, Pending>,
) -> BTreeSet<&'a RequestId> {
    let quoted = |id: &RequestId| match &refund.operation {
        Operation::Reverse { original, .. } => Some(&**original).filter(|original| original.id == *id),
        _ => refund.transaction()?.original(id),
    };
    // A hold's money moved when it was captured. Of several captures, the refunded one need not be the last.
    let capture = |id| holds.get(id).filter(|hold| hold.posted > 0 && hold.partial == 0)?.ended_by.as_ref();
    let payments = refund.operation.refunded_ids().into_iter().map(|id| capture(id).unwrap_or(id));
    let may_be_later = |id: &&RequestId| match (refund.date, quoted(id).map(|paid| paid.date)) {
        // The order of the blocks settles it.
        (None, Some(None)) => false,
        (Some(refunded), Some(Some(paid))) => refunded < paid,
        _ => true,
    };
    payments.filter(may_be_later).collect()
}

/// A refund counts before its payment does.
pub fn refund_predates(date: Day, payment: &RequestId, paid: Day) -> Option<String> {
    (date < paid).then(|| format!("the refund's value date {date} is before that of the payment {payment}, {paid}"))
}

/// An account is closed while holds pay it. `is_all`: these are all of its open holds, or more.
pub fn incoming_holds<'a>(
    account: &Account,
    holds: impl Iterator<Item = (&'a RequestId, &'a Pending)>,
    is_all: bool,
) -> Option<String> {
    let incoming = holds.filter(|(_, hold)| hold.is_open() && hold.to == *account);
    let mut ids: Vec<_> = incoming.map(|(id, _)| id.as_str()).take(HOLDS_NAMED_MAX + 1).collect();
    let more = if ids.len() > HOLDS_NAMED_MAX || !is_all { " and maybe more" } else { "" };
    ids.truncate(HOLDS_NAMED_MAX);
    (!ids.is_empty()).then(|| {
        format!(
            "{account} has incoming holds ({}{more}): they cannot be captured while the account is closed, and the \
             payers' money stays held until they are voided or expire",
            ids.join(", ")
        )
    })
}

/// Closing or reopening a period has no effect. `closed` may be from before or after the request.
pub fn period_unchanged(operation: &Operation, closed: Option<Day>) -> Option<String> {
    match (operation, closed) {
        (Operation::ClosePeriod { through }, Some(closed)) if closed > *through => {
            Some(format!("the period stays closed through {closed}; to accept later dates again, reopen it"))
        }
        (Operation::ReopenPeriod { from }, closed) if closed < from.previous() => Some(match closed {
            Some(closed) => format!("{from} was not closed; the period stays closed through {closed}"),
            None => "no period was closed".to_owned(),
        }),
        _ => None,
    }
}
