//! The one amount that stands for a request with several lines.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, Amount, Balance, EntryLine, LineKind, Money};

/// The lines that make up a request's amount. Voids and adjustments count only if there is nothing else, and a hold
/// stands for its captures in the same request.
pub fn principal_lines<'a>(lines: &[EntryLine<'a>]) -> Vec<EntryLine<'a>> {
    let is_placed_here =
        |line: &EntryLine<'_>| lines.iter().any(|other| other.kind == LineKind::Hold && other.hold == line.hold);
    let is_principal = |line: &&EntryLine<'a>| match line.kind {
        LineKind::Void | LineKind::Adjust => false,
        kind => !(kind.captures() && is_placed_here(line)),
    };
    let principal: Vec<_> = lines.iter().filter(is_principal).cloned().collect();
    if principal.is_empty() { lines.to_vec() } else { principal }
}

/// The amount of these lines in each of their assets, in order of appearance.
///
/// It is what the payers pay in all, without the money that an account only passes on. So a sale of 100 is 100 whether
/// its fee comes out of the seller's share or is split off, and a draw is the sum of its sources. It is never less than
/// the largest line.
pub fn headline_amounts(lines: &[EntryLine<'_>]) -> Vec<Money> {
    let mut amounts: Vec<Money> = Vec::new();
    for first in lines {
        let asset = first.amount.asset;
        if amounts.iter().any(|known| known.asset == asset) {
            continue;
        }
        let mut paid = BTreeMap::<&Account, Balance>::new();
        let mut largest = first.amount.amount;
        for line in lines.iter().filter(|line| line.amount.asset == asset) {
            *paid.entry(&line.from).or_default() += Balance::from(line.amount);
            *paid.entry(&line.to).or_default() -= Balance::from(line.amount);
            largest = largest.max(line.amount.amount);
        }
        let total: Balance = paid.values().filter(|units| **units > 0).sum();
        let total = u64::try_from(total).ok().and_then(|units| Amount::new(units).ok());
        amounts.push(Money { amount: total.map_or(largest, |total| total.max(largest)), asset });
    }
    amounts
}

/// The largest of these lines in the asset of the first, and the first of equals.
pub fn main_line<'l, 'a>(lines: &'l [EntryLine<'a>]) -> Option<&'l EntryLine<'a>> {
    let asset = lines.first()?.amount.asset;
    lines.iter().filter(|line| line.amount.asset == asset).rev().max_by_key(|line| line.amount.amount)
}

/// One movement of a payment, and how far it is refunded. The amounts are in minor units.
#[derive(Clone, Copy, Debug)]
pub struct PaidPart<'a> {
    /// The account that paid.
    pub from: &'a Account,
    /// The account that was paid.
    pub to: &'a Account,
    /// What has moved.
    pub paid: u64,
    /// How much of that is left to refund.
    pub left: u64,
}

impl PaidPart<'_> {
    /// What went back to the account that paid.
    pub fn refunded(&self) -> u64 {
        self.paid - self.left
    }
}

/// Whether the accounts that funded a payment got everything back. As in [`headline_amounts`], money that is only passed
/// on, such as a seller's fee, does not count.
pub fn are_funders_repaid(parts: &[PaidPart<'_>]) -> bool {
    let is_funder = funders(parts);
    parts.iter().all(|part| part.left == 0 || !is_funder(part.from))
}

/// For each part, what went back to an account that funded the payment.
pub(crate) fn returned_to_funders(parts: &[PaidPart<'_>]) -> impl Iterator<Item = u64> {
    let is_funder = funders(parts);
    parts.iter().map(move |part| if is_funder(part.from) { part.refunded() } else { 0 })
}

/// Returns a test for the accounts that pay more than they receive. If the money goes in a circle, all accounts pass.
fn funders(parts: &[PaidPart<'_>]) -> impl Fn(&Account) -> bool {
    let mut net_paid = BTreeMap::<&Account, Balance>::new();
    for part in parts {
        *net_paid.entry(part.from).or_default() += Balance::from(part.paid);
        *net_paid.entry(part.to).or_default() -= Balance::from(part.paid);
    }
    let has_funder = net_paid.values().any(|units| *units > 0);
    move |account| !has_funder || net_paid[account] > 0
}

/// The lines of each draw, and of each refund of one, together: they share one amount. Other lines come alone.
pub(crate) fn shares<'l, 'a>(lines: &'l [EntryLine<'a>]) -> impl Iterator<Item = &'l [EntryLine<'a>]> {
    lines.chunk_by(|one, next| (one.step, one.refunded_step) == (next.step, next.refunded_step))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_ledger::{Account, Entry, Leg, Money, Operation, Outcome, Request, RequestId};

    use super::headline_amounts;

    /// Each leg is `FROM TO AMOUNT ASSET`.
    fn headline(legs: &[&str]) -> String {
        let leg = |text: &&str| {
            let [from, to, amount, asset] = text.split(' ').collect::<Vec<_>>().try_into().unwrap();
            let [from, to] = [from, to].map(|name| Account::parse(name).unwrap());
            Leg { from, to, amount: Money::parse(amount, asset).unwrap(), memo: String::new() }
        };
        let operation = Operation::Linked { legs: legs.iter().map(leg).collect() };
        let request = Request::new(RequestId::parse("p").unwrap(), operation).unwrap();
        let entry = Entry { request, outcome: Outcome::Committed };
        headline_amounts(&entry.lines(&[])).iter().map(Money::to_string).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn money_that_is_passed_on_counts_once() {
        for legs in [
            ["buyer shop 100 JPY", "shop fees 10 JPY"],
            ["buyer shop 90 JPY", "buyer fees 10 JPY"],
            ["promo shop 30 JPY", "cash shop 70 JPY"],
            ["fees shop 10 JPY", "shop buyer 100 JPY"],
            ["buyer shop 100 JPY", "shop buyer 100 JPY"],
        ] {
            assert_eq!(headline(&legs), "100 JPY", "{legs:?}");
        }
        assert_eq!(headline(&["ada desk 9.00 EUR", "desk-usd ada-usd 10.00 USD"]), "9.00 EUR, 10.00 USD");
    }
}
