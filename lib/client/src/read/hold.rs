//! The details of one hold: its state, and the requests that captured or adjusted it.

use raftbank_api::{ApiError, HoldDetails};
use raftbank_ledger::{Account, EntryLine, LineKind, Money, Pending, PendingStatus, RequestId, Step};
use raftbank_query::HOLD_CHANGES_MAX;

use crate::transport::unexpected;
use crate::{Moved, RequestDetails};

/// A hold in its current state.
#[derive(Clone, Debug)]
pub struct Hold {
    /// Its id.
    pub id: RequestId,
    /// Its accounts, amount and status.
    pub pending: Pending,
    /// Its memo.
    pub memo: String,
    /// Height and time of the block in which it was voided, or captured for the last time.
    pub ended: Option<(u64, u64)>,
    /// Its latest 200 captures and adjustments, in chain order.
    pub changes: Vec<HoldChange>,
    /// Whether older ones were left out.
    pub has_more_changes: bool,
}

/// A capture or an adjustment of a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldChange {
    /// The id of the request.
    pub id: RequestId,
    /// [`LineKind::PartialCapture`], [`LineKind::Capture`] or [`LineKind::Adjust`].
    pub kind: LineKind,
    /// The amount that was captured, or that was held after the adjustment.
    pub amount: Money,
    /// The part of that amount that belongs to each payer who has one.
    pub shares: Vec<(Account, Money)>,
    /// The deadline that an adjustment set, in Unix milliseconds.
    pub expires_ms: Option<u64>,
    /// The height of its block.
    pub height: u64,
    /// The time of that block, in Unix milliseconds.
    pub time_ms: u64,
}

impl Hold {
    /// The hold that a request placed, captured or voided. `steps` are its newest steps, the last one first.
    pub(crate) fn of(details: &RequestDetails, steps: &[Moved]) -> Result<Option<Self>, ApiError> {
        let Some((id, HoldDetails { memo, ended, .. })) = details.hold_id().cloned().zip(details.hold.clone()) else {
            return Ok(None);
        };
        let pending = details.holds.get(&id).ok_or_else(|| unexpected(&details.hold))?.clone();
        let mut changes: Vec<_> = steps.iter().rev().flat_map(|row| changes_in(row, &id)).collect();
        if changes.iter().all(|change| change.kind != LineKind::Capture) {
            changes.extend(ended.and_then(|ended| final_capture(&pending, ended)));
        }
        let left_out = changes.len().saturating_sub(HOLD_CHANGES_MAX);
        changes.drain(..left_out);
        Ok(Some(Self { id, pending, memo, ended, changes, has_more_changes: left_out > 0 }))
    }

    /// The hold with only the money that is in the statements of these accounts, as in [`Pending::visible_to`].
    pub fn visible_to(mut self, sees: impl Fn(&Account) -> bool) -> Option<Self> {
        self.pending = self.pending.visible_to(&sees)?;
        self.ended = self.ended.filter(|_| self.pending.ended_by.is_some());
        if !sees(&self.pending.to) {
            self.changes.retain_mut(|change| {
                change.shares.retain(|(payer, _)| sees(payer));
                sum(&change.shares).map(|amount| change.amount = amount).is_some()
            });
        }
        Some(self)
    }
}

fn sum(shares: &[(Account, Money)]) -> Option<Money> {
    shares.first()?.1.with_units(shares.iter().map(|(_, share)| share.amount.get()).sum())
}

fn changes_in(Moved { entry, height, time_ms, .. }: &Moved, hold: &RequestId) -> Vec<HoldChange> {
    let mut lines = entry.lines(&[]);
    lines.retain(|line| line.hold == Some(hold) && (line.kind.captures() || line.kind == LineKind::Adjust));
    let change = |of_step: &[EntryLine<'_>]| {
        let EntryLine { step, kind, .. } = of_step[0];
        let timeout_ms = match entry.request.transaction().and_then(|transaction| transaction.steps.get(step)) {
            Some(Step::Adjust { timeout_ms, .. }) => *timeout_ms,
            _ => None,
        };
        let expires_ms = timeout_ms.map(|timeout_ms| time_ms.saturating_add(timeout_ms));
        let shares: Vec<_> = of_step.iter().map(|line| (Account::clone(&line.from), line.amount)).collect();
        let id = entry.request.id.clone();
        Some(HoldChange { id, kind, amount: sum(&shares)?, shares, expires_ms, height: *height, time_ms: *time_ms })
    };
    lines.chunk_by(|one, next| one.step == next.step).filter_map(change).collect()
}

fn final_capture(hold: &Pending, (height, time_ms): (u64, u64)) -> Option<HoldChange> {
    if hold.status != PendingStatus::Posted {
        return None;
    }
    let id = hold.ended_by.clone()?;
    let share = |(payer, units): (&Account, u64)| Some((payer.clone(), hold.amount.with_units(units)?));
    let shares: Vec<_> = hold.from.iter().zip(hold.final_shares()).filter_map(share).collect();
    Some(HoldChange { id, kind: LineKind::Capture, amount: sum(&shares)?, shares, expires_ms: None, height, time_ms })
}
