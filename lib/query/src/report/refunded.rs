//! How much of each posting has been refunded.
//!
//! A posting's refunded amount is what it paid minus what can still be refunded of it. So the refunds of a draw or
//! capture show on its last source first, and a refund by a hold's id shows on the hold's oldest captures.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use raftbank_api::Posting;
use raftbank_ledger::{Account, Original, RefundBalance, RequestId};

use crate::{Error, Moved, Source, refund_balances};

/// Fills in [`Posting::returned`] as of block `head`, for an account's postings of one entry.
pub fn fill_in(
    source: &impl Source,
    account: &Account,
    moved: &Moved,
    postings: &mut [Posting],
    head: u64,
) -> Result<(), Error> {
    let is_refundable = |posting: &Posting| posting.change != 0 && posting.reverses.is_none();
    if !postings.iter().any(is_refundable) {
        return Ok(());
    }
    // Earlier refunds of a hold cannot have taken anything from a later capture.
    let request = &moved.entry.request;
    let heights = moved.height..=head;
    let mut own_total = source.refund_total(&request.id, heights.clone())?;
    let original = LazyCell::new(|| Original::of(request));
    let mut captures_by_hold = BTreeMap::new();
    for posting in postings.iter_mut().filter(|posting| is_refundable(posting)) {
        let (hold, hold_total) = match &posting.pending {
            Some(id) => match source.refund_total(id, heights.clone())? {
                Some(total) => (source.changed_hold(id, heights.clone())?, Some(total)),
                // Every refund of a capture also counts under its hold.
                None => continue,
            },
            None if own_total.is_some() => (None, None),
            None => continue,
        };
        if own_total.is_none() && hold_total.as_ref().is_some_and(|total| total.covered.is_some()) {
            own_total = source.drawn(&request.id, moved.height)?;
        }
        let totals = |id: &RequestId| if *id == request.id { own_total.as_ref() } else { hold_total.as_ref() };
        let original: &Original = &original;
        let Ok(step) = u8::try_from(posting.leg.unwrap_or(0)) else { continue };
        let balance = match &posting.pending {
            // The entry's captures of one hold can share what is left of it.
            Some(id) => {
                let captures = captures_by_hold.entry(id.clone()).or_insert_with(|| {
                    let mut parts = original.refundable(None);
                    parts.retain(|(_, part)| part.hold() == Some(id));
                    refund_balances(Some(original), &parts, |_| hold.as_ref(), totals)
                });
                captures.get(&step).cloned()
            }
            None => {
                let part = original.refundable(Some(step)).pop();
                part.and_then(|part| RefundBalance::of(Some(original), &part, |_| None, totals))
            }
        };
        let (Some(balance), Some(paid)) = (balance, posting.amount) else { continue };
        let payer = if posting.change < 0 { Some(account) } else { posting.counterpart.as_ref() };
        let Some((whole, left)) = payer.and_then(|payer| balance.of_payer(payer)) else { continue };
        let units = whole - left;
        let own = totals(balance.caps[0].id).map(|total| &total.by);
        let of_hold = hold_total.as_ref();
        // A capture's own refund is known to be the later one only if it is also its hold's latest.
        let by = balance.reduced_by.as_ref().filter(|_| own != of_hold.map(|total| &total.by)).or(own);
        posting.returned = by.filter(|_| units > 0).map(|by| (paid.asset.show(units.into()), by.to_string()));
    }
    Ok(())
}
