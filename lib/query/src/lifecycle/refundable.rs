//! How much of each movement of a payment has been refunded.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{
    Account, Amount, Asset, Balance, Entry, Money, Original, Outcome, Pending, RefundBalance, Refundable, Request,
    RequestId, Returned,
};

/// One movement of a payment, and how much of it was refunded. There is one for each source that paid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefundablePart {
    /// Its step or leg; 0 in a payment that has none.
    pub step: u8,
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount moved.
    pub amount: Money,
    /// The amount refunded, in minor units. Refunds that name a hold count towards its oldest captures.
    pub refunded: u64,
    /// Whether it is one account's share of a draw, or of a hold on several accounts.
    pub is_share: bool,
    /// Whether a further refund of its step may go to other accounts of its hold, because a refund by the hold's id
    /// has repaid this step's payers already.
    pub is_redirected: bool,
    /// The payment or hold under which its refunds are counted, or both, each with its latest refund.
    pub(super) counted: Vec<(RequestId, RequestId)>,
    /// Whether it is one of several captures of a hold.
    pub(super) is_one_of_several: bool,
}

impl RefundablePart {
    /// The amount that can still be refunded, in minor units.
    pub fn left(&self) -> u64 {
        self.amount.amount.get().saturating_sub(self.refunded)
    }
}

/// The movements of the entry that was found under the id `wanted`, in order. `hold` is the one that it placed,
/// captured or voided, and the maps have what [`DetailIds`](crate::DetailIds) names.
pub fn refundable_parts(
    entry: &Entry,
    wanted: &RequestId,
    hold: Option<&RequestId>,
    holds: &BTreeMap<RequestId, Pending>,
    totals: &BTreeMap<RequestId, Returned>,
) -> Vec<RefundablePart> {
    let original = Original::of(&entry.request);
    let is_payment = entry.outcome == Outcome::Committed && *wanted == original.id;
    let own = if is_payment { original.refundable(None) } else { Vec::new() };
    match hold {
        // Any other request that names a hold shows the hold's refunds.
        Some(hold) if own.is_empty() => movements_of(None, &[(0, Refundable::Hold(hold))], holds, totals),
        _ => movements_of(Some(&original), &own, holds, totals),
    }
}

/// What was refunded of a payment's movements in all, unless that is nothing: a number, `all` for a linked transfer that
/// was refunded in full, or `all` or `part` if assets differ.
pub fn refunded_amount(paid: &Request, parts: &[RefundablePart]) -> Option<String> {
    parts.iter().find(|part| part.refunded > 0)?;
    let is_all = parts.iter().all(|part| part.left() == 0);
    let is_linked = paid.operation.has_steps() && paid.transaction().is_none();
    Some(match sum(parts.iter().map(|part| (part.amount.asset, part.refunded))) {
        Some(sum) if !(is_all && is_linked) => sum,
        _ if is_all => "all".to_owned(),
        _ => "part".to_owned(),
    })
}

/// The balances of these parts of one payment, by step or leg. `parts` are in the order of [`Original::refundable`].
///
/// Several captures can share what is left of their hold, and [`RefundBalance::of`] offers all of that to each of them.
/// Here each part has what a refund of all of them would find, so the balances can be added up.
pub fn refund_balances<'a, 's>(
    original: Option<&'a Original>,
    parts: &[(u8, Refundable<'a>)],
    holds: impl Fn(&RequestId) -> Option<&'s Pending>,
    totals: impl Fn(&RequestId) -> Option<&'s Returned>,
) -> BTreeMap<u8, RefundBalance<'a>> {
    let mut ids: BTreeSet<_> = parts.iter().filter_map(|(_, part)| part.hold()).collect();
    ids.extend(original.map(|original| &original.id));
    let mut rest = BTreeMap::new();
    for id in ids {
        if let Some(total) = totals(id) {
            rest.insert(id.clone(), total.clone());
        }
    }
    let mut balances = BTreeMap::new();
    for part in parts {
        let hold = part.1.hold().and_then(&holds);
        let Some(balance) = RefundBalance::of(original, part, |_| hold, |id| rest.get(id)) else { continue };
        balance.count(balance.left, &RequestId::BEFORE_ALL, &mut rest);
        balances.insert(part.0, balance);
    }
    balances
}

/// The movements behind `parts`, which are in the order of a full refund. The result is in the order of payment.
fn movements_of(
    original: Option<&Original>,
    parts: &[(u8, Refundable<'_>)],
    holds: &BTreeMap<RequestId, Pending>,
    totals: &BTreeMap<RequestId, Returned>,
) -> Vec<RefundablePart> {
    let balances = refund_balances(original, parts, |id| holds.get(id), |id| totals.get(id));
    let mut movements = Vec::new();
    for part in parts {
        let Some(balance) = balances.get(&part.0) else { continue };
        let own = &balance.caps[0];
        let own_total = totals.get(own.id).filter(|total| total.of(own.position, balance.whole()) > 0);
        let mut counted = Vec::from_iter(own_total.map(|total| (own.id.clone(), total.by.clone())));
        if let Some(hold) = part.1.hold().filter(|_| balance.reduced_by.is_some()) {
            counted.extend(totals.get(hold).map(|total| (hold.clone(), total.by.clone())));
        }
        let is_owed = |(payer, money): &(&Account, Money)| {
            balance.of_payer(payer).is_some_and(|(_, owed)| money.amount.get() <= owed)
        };
        let is_redirected = !balance.split(balance.left).iter().all(is_owed);
        for ((payer, paid), owed) in balance.paid.iter().zip(balance.owed()).rev() {
            let Ok(amount) = Amount::new(*paid) else { continue };
            movements.push(RefundablePart {
                step: part.0,
                from: payer.clone(),
                to: balance.payee.clone(),
                amount: Money { amount, asset: balance.asset },
                refunded: paid - owed,
                is_share: balance.paid.len() > 1 || matches!(part.1, Refundable::Drawn { .. }),
                is_redirected,
                counted: counted.clone(),
                is_one_of_several: balance.caps.len() > 1,
            });
        }
    }
    movements.reverse();
    movements
}

/// The sum of amounts, unless their assets differ.
pub(super) fn sum(amounts: impl Iterator<Item = (Asset, u64)>) -> Option<String> {
    let amounts: Vec<_> = amounts.filter(|(_, units)| *units > 0).collect();
    let asset = amounts.first()?.0;
    let units = amounts.iter().map(|(other, units)| (*other == asset).then_some(Balance::from(*units)));
    Some(asset.show(units.sum::<Option<Balance>>()?))
}
