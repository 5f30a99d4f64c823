//! Tags the payments, holds and captures that a block refunds.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{Changes, Entry, Original, Pending, RefundBalance, RequestId, Returned, State};
use raftbank_query::{PaidPart, Position, Tags, are_funders_repaid};

use super::{Words, find};
use crate::view::Scan;
use crate::{Error, View, keys};

/// A refund costs lookups for each hold of its payment. A payment with more holds is tagged as ambiguous instead.
const HOLDS_MAX: usize = 4;

pub(super) fn tag(view: &View, changes: &Changes, state: &State, words: &mut Words) -> Result<(), Error> {
    let ledger = Lookups { view, state };
    let mut done = BTreeSet::new();
    for (id, total) in changes.refunds().filter(|(_, total)| total.is_refunded()) {
        // The refunds of a hold also show on its final capture.
        let capture = ledger.hold(id)?.and_then(|hold| hold.ended_by);
        for id in [id].into_iter().chain(&capture) {
            if !done.contains(id) {
                let (position, entry) = find(view, id)?;
                words.set(position, ledger.tags(&entry, position.height())?.bits());
                done.extend(entry.ids().cloned());
            }
        }
        if let Some(covered) = &total.covered {
            let before = view.refund_total(id, 0..=view.height().saturating_sub(1))?.and_then(|total| total.covered);
            if before.as_ref().is_none_or(|before| before.by != covered.by) {
                let since = before.map(|before| find(view, &before.by)).transpose()?;
                tag_partial_captures(view, id, since.map_or(Position(0), |(position, _)| position), words)?;
            }
        }
    }
    Ok(())
}

fn perhaps_refunded() -> Tags {
    Tags::REFUNDED | Tags::AMBIGUOUS
}

/// A refund by a hold's id may reach any capture so far. Those before `first` were tagged by the previous one.
fn tag_partial_captures(view: &View, hold: &RequestId, first: Position, words: &mut Words) -> Result<(), Error> {
    let [start, end] = [first.0, u64::MAX].map(|at| keys::with(&keys::named(keys::HOLD_STEP, hold.as_str()), at));
    let scan = Scan { keys: &start[..]..=&end[..], heights: first.height()..=view.height(), is_reverse: false };
    view.scan(&scan, |(key, _)| {
        words.set(Position(keys::suffix(&key)), perhaps_refunded().bits());
        Ok(true)
    })
}

/// The ledger after the block, with what it has evicted.
struct Lookups<'a> {
    view: &'a View,
    state: &'a State,
}

impl Lookups<'_> {
    fn hold(&self, id: &RequestId) -> Result<Option<Pending>, Error> {
        match self.state.pendings().get(id) {
            None => self.view.changed_hold(id, 0..=self.view.height()),
            hold => Ok(hold.cloned()),
        }
    }

    fn total(&self, id: &RequestId) -> Result<Option<Returned>, Error> {
        match self.state.returned(id) {
            None => self.view.refund_total(id, 0..=self.view.height()),
            total => Ok(total.cloned()),
        }
    }

    /// How far the request in the block at `height` is refunded.
    fn tags(&self, entry: &Entry, height: u64) -> Result<Tags, Error> {
        let original = Original::of(&entry.request);
        let parts = original.refundable(None);
        let ids: BTreeSet<_> = parts.iter().filter_map(|(_, part)| part.hold()).collect();
        if ids.len() > HOLDS_MAX || entry.hold_ids().next().is_some() && original.operation.steps().count() > 1 {
            return Ok(perhaps_refunded());
        }
        let mut holds = BTreeMap::new();
        let mut totals = BTreeMap::new();
        for id in ids {
            let hold = self.hold(id)?;
            let total = self.total(id)?;
            // Either can change the answer without another refund of this request.
            let may_grow = hold.as_ref().is_some_and(Pending::is_open) && entry.ids().any(|own| own == id);
            if may_grow || total.as_ref().is_some_and(|total| total.covered.is_some()) {
                return Ok(perhaps_refunded());
            }
            holds.extend(hold.map(|hold| (id, hold)));
            totals.extend(total.map(|total| (id, total)));
        }
        let own = match self.total(&original.id)? {
            None => self.view.drawn(&original.id, height)?,
            own => own,
        };
        totals.extend(own.map(|own| (&original.id, own)));
        let balance = |part| RefundBalance::of(Some(&original), part, |id| holds.get(id), |id| totals.get(id));
        let balances = parts.iter().filter_map(balance).collect::<Vec<_>>();
        let mut shares = Vec::new();
        for balance in &balances {
            for ((from, paid), left) in balance.paid.iter().zip(balance.owed()) {
                shares.push(PaidPart { from, to: &balance.payee, paid: *paid, left });
            }
        }
        let tags = Tags::REFUNDED | Tags::REFUNDED_IN_FULL.when(are_funders_repaid(&shares));
        Ok(tags.when(shares.iter().any(|share| share.left < share.paid)))
    }
}
