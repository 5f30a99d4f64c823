//! Lists the refunds of a payment, each with the amount that it returned of that payment.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{Asset, EntryLine, LineKind, Pending, Request, RequestId, Returned};

use super::refundable::{RefundablePart, sum};
use crate::{Moved, Position};

/// Collects the refunds of some movements of a payment. The caller adds those of each of its [sources](Self::sources).
#[derive(Debug)]
pub struct RefundList<'a> {
    paid: &'a Request,
    paid_at: Position,
    parts: &'a [RefundablePart],
    /// The payments and holds under which the refunds are counted, each with its latest refund.
    sources: BTreeMap<&'a RequestId, &'a RequestId>,
    /// Those whose refunds all count. One of several captures is not concerned by the refunds of the others, nor by
    /// those that precede it.
    whole: BTreeSet<&'a RequestId>,
    refunds: BTreeMap<Position, Refund>,
}

#[derive(Debug)]
struct Refund {
    id: RequestId,
    /// A single verb refunds all legs of a linked transfer at once.
    is_all: bool,
    shares: Vec<Share>,
}

/// One line of a refund.
#[derive(Debug)]
struct Share {
    asset: Asset,
    units: u64,
    /// Whether it counts towards the payment.
    is_wanted: bool,
    hold: Option<RequestId>,
    /// The capture that it names, unless it names the hold.
    capture: Option<Capture>,
}

#[derive(Clone, Debug)]
struct Capture {
    request: RequestId,
    step: usize,
    is_final: bool,
}

impl<'a> RefundList<'a> {
    /// Starts the list for these movements of the request `paid`.
    pub fn new(paid: &'a Request, paid_at: Position, parts: &'a [RefundablePart]) -> Self {
        let sources = parts.iter().flat_map(|part| &part.counted).map(|(id, last)| (id, last)).collect();
        let whole = parts.iter().filter(|part| !part.is_one_of_several).flat_map(|part| &part.counted);
        Self { paid, paid_at, parts, sources, whole: whole.map(|(id, _)| id).collect(), refunds: BTreeMap::new() }
    }

    /// The payments and holds whose refunds are wanted, each with the last one that counts.
    pub fn sources(&self) -> Vec<(&'a RequestId, &'a RequestId)> {
        self.sources.iter().map(|(id, last)| (*id, *last)).collect()
    }

    /// Adds a refund. It needs no [`Moved::related`].
    pub fn add(&mut self, refund: &Moved) {
        let position = Position::new(refund.height, refund.index);
        let lines = refund.lines();
        let share = |line: &EntryLine<'_>| {
            let capture = named_capture(refund, line);
            let may_take_from_it = position >= self.paid_at && capture.is_none();
            let hold = line.hold.filter(|hold| self.whole.contains(hold) || may_take_from_it);
            let payment = line.refunds.filter(|payment| line.hold != Some(payment));
            let is_wanted = payment.into_iter().chain(hold).any(|id| self.sources.contains_key(id));
            Share {
                asset: line.amount.asset,
                units: line.amount.amount.get(),
                is_wanted,
                hold: line.hold.cloned(),
                capture,
            }
        };
        let shares = lines.iter().filter(|line| line.moved && line.refunds.is_some()).map(share).collect();
        let request = &refund.entry.request;
        let is_all = !request.operation.has_steps() && lines.iter().any(|line| line.refunded_step.is_some());
        self.refunds.insert(position, Refund { id: request.id.clone(), is_all, shares });
    }

    /// The other captures whose refund totals [`RefundList::finish`] needs.
    pub fn other_captures(&self) -> BTreeSet<RequestId> {
        let shared = self.shared_holds();
        let shares = self.refunds.values().flat_map(|refund| &refund.shares);
        let shares = shares.filter(|share| share.hold.as_ref().is_some_and(|hold| shared.contains_key(hold)));
        shares.filter_map(|share| Some(share.capture.as_ref()?.request.clone())).collect()
    }

    /// The position, id and amount of each refund, in chain order. Amounts are as in [`super::refunded_amount`].
    pub fn finish(
        mut self,
        holds: &BTreeMap<RequestId, Pending>,
        totals: &BTreeMap<RequestId, Returned>,
    ) -> impl Iterator<Item = (Position, RequestId, String)> + use<> {
        for (hold, (first, refunded)) in self.shared_holds() {
            let shares = self.refunds.values_mut().flat_map(|refund| &mut refund.shares);
            let shares = shares.filter(|share| share.hold.as_ref() == Some(hold)).collect();
            // The sum of the captures before one.
            let offset = |capture: &Capture| {
                if capture.is_final {
                    return holds.get(hold).map_or(0, |hold| hold.partial);
                }
                let step = u8::try_from(capture.step).ok();
                totals.get(&capture.request).zip(step).map_or(0, |(total, step)| total.offset(step))
            };
            apportion(shares, offset(&first), refunded, offset);
        }
        self.refunds.into_iter().filter_map(|(position, Refund { id, is_all, mut shares })| {
            shares.retain(|share| share.is_wanted && share.units > 0);
            let amount = sum(shares.iter().map(|share| (share.asset, share.units))).unwrap_or("part".to_owned());
            (!shares.is_empty()).then(|| (position, id, if is_all { "all".to_owned() } else { amount }))
        })
    }

    /// Those of [`captures_by_hold`] whose refunds must be divided among the captures.
    fn shared_holds(&self) -> BTreeMap<&'a RequestId, (Capture, u64)> {
        let mut holds = captures_by_hold(self.paid, self.parts);
        holds.retain(|hold, _| self.sources.contains_key(hold) && !self.whole.contains(hold));
        holds
    }
}

/// Reduces the refunds that name a hold to what they took from one request's captures, which start at the offset `first`
/// and have `refunded` in all. They use up the earlier captures first. `shares` are all of the hold's, in chain order.
fn apportion(mut shares: Vec<&mut Share>, first: u64, refunded: u64, offset: impl Fn(&Capture) -> u64) {
    let own = shares.iter().filter(|share| share.is_wanted && share.capture.is_some()).map(|share| share.units);
    let mut unassigned = refunded.saturating_sub(own.sum());
    let mut earlier = first;
    for share in &mut shares {
        let taken = earlier.min(share.units);
        if share.capture.as_ref().is_none_or(|named| offset(named) < first) {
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
}

/// For each hold of which a request made some captures among others: the first, and what was refunded of them all.
fn captures_by_hold<'a>(paid: &'a Request, parts: &[RefundablePart]) -> BTreeMap<&'a RequestId, (Capture, u64)> {
    let steps: Vec<_> = paid.operation.steps().collect();
    let mut holds = BTreeMap::new();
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
    let original = moved.entry.request.transaction()?.original(line.refunds?)?;
    let step = line.refunded_step.unwrap_or(0);
    let kind = original.operation.steps().nth(step)?.kind;
    kind.captures().then(|| Capture { request: original.id.clone(), step, is_final: kind == LineKind::Capture })
}
