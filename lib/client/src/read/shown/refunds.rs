//! Lists the refunds of a payment, each with the amount that it returned of that payment.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, NodeRequest};
use raftbank_ledger::{Asset, EntryLine, LineKind, Request, RequestId};

use super::{RefundablePart, sum};
use crate::{Moved, NodeClient, boxed};

/// One line of a refund.
struct Share {
    asset: Asset,
    units: u64,
    /// Whether it counts towards the payment.
    is_wanted: bool,
    hold: Option<RequestId>,
    /// The capture that it names, unless it names the hold.
    capture: Option<Capture>,
}

#[derive(Clone)]
struct Capture {
    request: RequestId,
    step: usize,
    is_final: bool,
}

impl NodeClient {
    /// The ids and amounts of all requests that refunded one of these parts of `paid`, which is at `paid_at`.
    pub(super) async fn refunds(
        &self,
        paid: &Request,
        parts: &[RefundablePart],
        paid_at: (u64, u32),
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Vec<(String, String)>, ApiError> {
        let last_refunds = BTreeMap::from_iter(parts.iter().flat_map(|part| &part.counted).cloned());
        // One of several captures is not concerned by the refunds of the others, nor by those that precede it.
        let whole = parts.iter().filter(|part| !part.is_one_of_several);
        let whole = BTreeSet::from_iter(whole.flat_map(|part| &part.counted).map(|(id, _)| id));
        let mut refunds = BTreeMap::new();
        for (id, last) in &last_refunds {
            let mut rows = self.rows(NodeRequest::Refunds { payment: id.to_string() }, &mut progress).await?;
            while let Ok(moved) = rows.next().await? {
                let (request, at, lines) = (&moved.entry.request, (moved.height, moved.index), moved.lines());
                let share = |line: &EntryLine<'_>| {
                    let capture = named_capture(&moved, line);
                    let hold = line.hold.filter(|hold| whole.contains(hold) || at >= paid_at && capture.is_none());
                    let payment = line.refunds.filter(|payment| line.hold != Some(payment));
                    let is_wanted = payment.into_iter().chain(hold).any(|id| last_refunds.contains_key(id));
                    Share {
                        asset: line.amount.asset,
                        units: line.amount.amount.get(),
                        is_wanted,
                        hold: line.hold.cloned(),
                        capture,
                    }
                };
                let shares =
                    Vec::from_iter(lines.iter().filter(|line| line.moved && line.refunds.is_some()).map(share));
                // A single verb refunds all legs of a linked transfer at once.
                let is_all = !request.operation.has_steps() && lines.iter().any(|line| line.refunded_step.is_some());
                refunds.insert(at, (request.id.to_string(), is_all, shares));
                if request.id == *last {
                    break;
                }
            }
        }
        for (hold, (first, refunded)) in captures_by_hold(paid, parts) {
            if last_refunds.contains_key(hold) && !whole.contains(hold) {
                let mut shares = Vec::from_iter(refunds.values_mut().flat_map(|(.., shares)| shares));
                shares.retain(|share| share.hold.as_ref() == Some(hold));
                self.apportion(hold, first, refunded, shares).await?;
            }
        }
        let listed = |(id, is_all, mut shares): (String, bool, Vec<Share>)| {
            shares.retain(|share| share.is_wanted && share.units > 0);
            let amount = sum(shares.iter().map(|share| (share.asset, share.units))).unwrap_or("part".to_owned());
            (!shares.is_empty()).then(|| (id, if is_all { "all".to_owned() } else { amount }))
        };
        Ok(refunds.into_values().filter_map(listed).collect())
    }

    /// Reduces the refunds that name a hold to what they took from one request's captures, which start with `first` and
    /// have `refunded` in all. They use up the earlier captures first. `shares` are all of the hold's, in chain order.
    #[boxed(Sync)]
    async fn apportion(
        &self,
        hold: &RequestId,
        first: Capture,
        refunded: u64,
        mut shares: Vec<&mut Share>,
    ) -> Result<(), ApiError> {
        let mut ids = BTreeSet::from([first.request.clone()]);
        ids.extend(shares.iter().filter_map(|share| Some(share.capture.as_ref()?.request.clone())));
        let ids = Vec::from_iter(ids);
        let totals = self.refund_totals(&ids).await?;
        let partial = self.held_by_id(vec![hold.to_string()]).await?.rows.pop().map_or(0, |(_, hold)| hold.partial);
        let totals = BTreeMap::from_iter(ids.into_iter().zip(totals));
        // The sum of the captures before one.
        let offset = |capture: &Capture| {
            let mut drawn = totals[&capture.request].iter().flat_map(|total| &total.drawn);
            let recorded = drawn.find(|drawn| usize::from(drawn.step) == capture.step);
            if capture.is_final { partial } else { recorded.map_or(0, |drawn| drawn.amount.amount.get()) }
        };
        let own = shares.iter().filter(|share| share.is_wanted && share.capture.is_some()).map(|share| share.units);
        let (mut earlier, mut unassigned) = (offset(&first), refunded.saturating_sub(own.sum()));
        for share in &mut shares {
            let taken = earlier.min(share.units);
            if share.capture.as_ref().is_none_or(|named| offset(named) < offset(&first)) {
                earlier -= taken;
            }
            if share.capture.is_none() && share.is_wanted {
                share.units = (share.units - taken).min(unassigned);
                unassigned -= share.units;
            }
        }
        // The ledger can charge more, where refunds that name other captures have left gaps.
        if let Some(last) = shares.into_iter().rfind(|share| share.capture.is_none() && share.is_wanted) {
            last.units += unassigned;
        }
        Ok(())
    }
}

/// For each hold of which a request made some captures among others: the first, and what was refunded of them all.
fn captures_by_hold<'a>(paid: &'a Request, parts: &[RefundablePart]) -> BTreeMap<&'a RequestId, (Capture, u64)> {
    let (steps, mut holds) = (Vec::from_iter(paid.operation.steps()), BTreeMap::new());
    for part in parts.iter().filter(|part| part.is_one_of_several) {
        let step = usize::from(part.step);
        let Some((kind, hold)) = steps.get(step).and_then(|step| Some((step.kind, step.related?))) else { continue };
        let first = Capture { request: paid.id.clone(), step, is_final: kind == LineKind::Capture };
        holds.entry(hold).or_insert((first, 0)).1 += part.refunded;
    }
    holds
}

/// The capture that a line refunds, unless it refunds a hold as a whole or another kind of payment.
fn named_capture(moved: &Moved, line: &EntryLine<'_>) -> Option<Capture> {
    let (original, step) =
        (moved.entry.request.transaction()?.original(line.refunds?)?, line.refunded_step.unwrap_or(0));
    let kind = original.operation.steps().nth(step)?.kind;
    kind.captures().then(|| Capture { request: original.id.clone(), step, is_final: kind == LineKind::Capture })
}
