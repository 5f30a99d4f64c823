//! Remarks on writes that commit.

use raftbank_ledger::{Day, Operation};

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
