//! A page of the accounts that a journal declares, with their opening balances.

use raftbank_api::{PAGE_ROWS_MAX, ReportPart, ReportRows, SpanAccountRow};
use raftbank_ledger::Account;

use super::Page;
use super::budget::{Budget, SEEK_COST};
use super::walk::{Candidates, SortKey, Walk};
use crate::balances::{booked, opening_balances};
use crate::span::Bounds;
use crate::wire::asset_row;
use crate::{Error, Sink, Source};

/// Each account costs a few random reads.
const NAMES_PER_PAGE: usize = 2_048;

pub fn page(source: &impl Source, bounds: Bounds, after: Option<&Account>, sink: &impl Sink) -> Result<Page, Error> {
    let names = source.names_after(after, NAMES_PER_PAGE)?;
    let mut budget = Budget::new(PAGE_ROWS_MAX, sink);
    let mut rows = Vec::new();
    let mut last = names.get(NAMES_PER_PAGE - 1);
    for (account, opening) in names.iter().zip(opening_balances(source, &Vec::from_iter(&names), bounds)?) {
        let mut first_payment = None;
        let walk = Walk { source, candidates: Candidates::Account(account), bounds, by_date: true };
        walk.run(SortKey::default(), |key, mention| {
            first_payment = mention.filter(|mention| mention.movements > 0).map(|_| key.day);
            budget.spend(1).map(|()| first_payment.is_none())
        })?;
        if (first_payment.is_some() || opening != 0)
            && let Some(state) = booked(source, account, bounds.head + 1)?
        {
            let account = account.to_string();
            let asset = asset_row(state.asset);
            rows.push(SpanAccountRow { account, asset, opening, first_payment });
        }
        budget.spend(4 * SEEK_COST)?;
        if budget.is_spent() {
            last = Some(account);
            break;
        }
    }
    Ok((ReportRows::Accounts(rows), last.map(|last| ReportPart::Accounts { after: Some(last.to_string()) })))
}
