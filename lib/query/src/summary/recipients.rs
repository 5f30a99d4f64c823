//! Who got the refunds of a payment.
//!
//! Usually that is each line's payer. But a refund by a hold's id counts against the oldest captures, while it repays
//! the hold's last account first. A capture can therefore be refunded to an account that paid only for a later one.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, Asset, Balance, EntryLine, RequestId};

use super::Progress;
use crate::PaidPart;

/// What the refunds of a payment have returned to one account.
#[derive(Debug)]
pub struct RefundedTo {
    /// The account.
    pub account: Account,
    /// Its asset.
    pub asset: Asset,
    /// In minor units. The sum over several steps can exceed an [`Amount`](raftbank_ledger::Amount).
    pub units: Balance,
}

/// The recipients of the refunds of these lines, among the accounts that a reader `sees` or deals with.
pub(super) fn refunded_to(
    lines: &[EntryLine<'_>],
    parts: &[PaidPart<'_>],
    progress: &Progress,
    sees: impl Fn(&Account) -> bool,
) -> Vec<RefundedTo> {
    let mut recipients = Vec::new();
    let mut repaid = repayments(lines, progress);
    let mut redirected = Vec::new();
    for (line, part) in lines.iter().zip(parts) {
        let of_hold = line.hold.and_then(|hold| repaid.get_mut(hold));
        let own = of_hold.and_then(|payers| payers.iter_mut().find(|(payer, _)| *payer == part.from));
        let units = own.map_or(part.refunded(), |(_, got)| take(got, part.refunded()));
        add(&mut recipients, part.from, line.amount.asset, units);
        redirected.push(part.refunded() - units);
    }
    for (line, mut rest) in lines.iter().zip(redirected) {
        for (payer, got) in line.hold.and_then(|hold| repaid.get_mut(hold)).into_iter().flatten().rev() {
            if sees(payer) || sees(&line.to) {
                let units = take(got, rest);
                rest -= units;
                add(&mut recipients, payer, line.amount.asset, units);
            }
        }
    }
    recipients
}

/// For each of the lines' holds on several accounts, what each of those got back from it.
fn repayments<'a>(lines: &[EntryLine<'_>], progress: &'a Progress) -> BTreeMap<&'a RequestId, Vec<(&'a Account, u64)>> {
    let of_hold = |id: &RequestId| {
        let (id, hold) = progress.holds.get_key_value(id)?;
        let total = progress.totals.get(id).filter(|total| !total.repaid.is_empty())?;
        Some((id, hold.from.iter().zip(total.repaid.iter().copied()).collect()))
    };
    lines.iter().filter_map(|line| of_hold(line.hold?)).collect()
}

/// Takes up to `wanted` from `available`.
fn take(available: &mut u64, wanted: u64) -> u64 {
    let taken = wanted.min(*available);
    *available -= taken;
    taken
}

fn add(recipients: &mut Vec<RefundedTo>, account: &Account, asset: Asset, units: u64) {
    match recipients.iter_mut().find(|known| known.account == *account) {
        Some(known) => known.units += Balance::from(units),
        None if units > 0 => recipients.push(RefundedTo { account: account.clone(), asset, units: units.into() }),
        None => {}
    }
}
