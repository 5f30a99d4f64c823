//! Warnings about backdated sweeps and draws.
//!
//! The ledger takes their amounts from the current balances, whatever their value date. A sweep that is dated
//! 31 December therefore takes January's money too, which a closing entry never means.

use std::collections::BTreeMap;

use raftbank_api::When;
use raftbank_ledger::{Account, Balance, Day, Entry, EntryLine, Step};

use crate::balances::SpanBalances;
use crate::span::Span;
use crate::{Error, Source};

/// The value date of an entry that sweeps or draws, if that date is before the day on which the entry is booked.
pub(crate) fn date_of(entry: &Entry, booked: impl FnOnce() -> Day) -> Option<Day> {
    let has_draw = entry.request.transaction()?.steps.iter().any(|step| matches!(step, Step::Draw { .. }));
    entry.request.date.filter(|date| has_draw && *date < booked())
}

/// One warning for each account whose balance on `date` does not fit what the entry takes from it. `is_recorded` is false
/// for a dry run, whose movements `source` lacks.
pub(crate) fn warnings(
    source: &impl Source,
    entry: &Entry,
    date: Day,
    is_recorded: bool,
) -> Result<Vec<String>, Error> {
    let bounds = Span { from: None, to: Some(When::Day(date.number())) }.bounds(source, source.head())?;
    let lines = entry.lines(&[]);
    // What must be added to the balances in `source` to get those before the current step.
    let mut offsets = BTreeMap::new();
    if is_recorded {
        for line in &lines {
            post(&mut offsets, line, -1);
        }
    }
    let mut warnings = Vec::new();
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
                warnings.push(format!(
                    "this {verb} takes {} from {account}, but the account's balance on {date} is {} without it, so that \
                     day ends at {}. A {verb} goes by what is available now; to move a fixed amount, use a transfer",
                    asset.tell(moved),
                    asset.tell(balance),
                    asset.tell(balance - moved)
                ));
            }
        }
        for line in own_lines {
            post(&mut offsets, line, 1);
        }
    }
    Ok(warnings)
}

fn post<'a>(offsets: &mut BTreeMap<&'a Account, Balance>, line: &'a EntryLine<'_>, sign: Balance) {
    if line.moved {
        *offsets.entry(&line.from).or_default() -= sign * Balance::from(line.amount);
        *offsets.entry(&line.to).or_default() += sign * Balance::from(line.amount);
    }
}
