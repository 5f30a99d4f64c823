//! Checks backdated sweeps and draws.
//!
//! The ledger takes their amounts from the current balances, whatever their value date. A sweep that is dated
//! 31 December therefore takes January's money too, which a closing entry never means.

use std::collections::BTreeMap;

use raftbank_api::{FailKind, When};
use raftbank_ledger::{Account, Balance, Day, Entry, Step};

use crate::balances::SpanBalances;
use crate::span::Span;
use crate::{Error, Source};

/// The value date of an entry that sweeps or draws, if that date is before the day on which the entry is booked.
pub(crate) fn date_of(entry: &Entry, booked: impl FnOnce() -> Day) -> Option<Day> {
    let has_draw = entry.request.transaction()?.steps.iter().any(|step| matches!(step, Step::Draw { .. }));
    entry.request.date.filter(|date| has_draw && *date < booked())
}

/// Rejects the entry of a dry run if an account's balance on `date` does not fit what the entry takes from it.
pub(crate) fn check(source: &impl Source, entry: &Entry, date: Day) -> Result<(), Error> {
    let bounds = Span { from: None, to: Some(When::Day(date.number())) }.bounds(source, source.head())?;
    let lines = entry.lines(&[]);
    // What must be added to the balances in `source` to get those before the current step.
    let mut offsets = BTreeMap::<&Account, Balance>::new();
    let steps = entry.request.transaction().into_iter().flat_map(|transaction| &transaction.steps);
    for (number, step) in steps.enumerate() {
        let own_lines: Vec<_> = lines.iter().filter(|line| line.step == number).collect();
        let (verb, accounts) = match step {
            Step::Draw { from, amount: None, .. } => ("sweep", &from[..]),
            // The last account pays the rest, like the payer of any transfer.
            Step::Draw { from, .. } => ("draw", &from[..from.len().saturating_sub(1)]),
            _ => ("", &[][..]),
        };
        for account in accounts.iter().filter(|account| !account.is_world()) {
            let balances = SpanBalances::of(source, account, bounds)?;
            let Some(asset) = balances.state.map(|state| state.asset) else { continue };
            let balance = balances.closing + offsets.get(account).unwrap_or(&0);
            let taken = own_lines.iter().filter(|line| *line.from == *account);
            let moved: Balance = taken.map(|line| Balance::from(line.amount)).sum();
            let is_sweep = matches!(step, Step::Draw { amount: None, .. });
            if moved > balance.max(0) || is_sweep && moved != balance {
                let message = format!(
                    "this {verb} would take {} from {account}, whose balance on {date} is {}, because a {verb} goes by \
                     what is available now; use a transfer of a fixed amount",
                    asset.tell(moved),
                    asset.tell(balance)
                );
                return Err(Error::failed(FailKind::Usage, "bad_date", message));
            }
        }
        for line in own_lines.into_iter().filter(|line| line.moved) {
            *offsets.entry(&line.from).or_default() -= Balance::from(line.amount);
            *offsets.entry(&line.to).or_default() += Balance::from(line.amount);
        }
    }
    Ok(())
}
