//! The details of one hold: its state, and the requests that captured or adjusted it.

use raftbank_api::ApiError;
use raftbank_ledger::{Amount, EntryLine, LineKind, Money, Pending, PendingStatus, RelatedHold, RequestId, Step};

use crate::boxed;
use crate::{Found, Moved, NodeClient};

/// The most captures and adjustments that are listed. A metered hold can have millions.
const CHANGES_MAX: usize = 200;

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
    /// The deadline that an adjustment set, in Unix milliseconds.
    pub expires_ms: Option<u64>,
    /// The height of its block.
    pub height: u64,
    /// The time of that block, in Unix milliseconds.
    pub time_ms: u64,
}

impl NodeClient {
    /// The hold that a request placed, captured or voided. A refused request may name one that does not exist.
    #[boxed(Sync)]
    pub(super) async fn hold(&self, found: &Found, wanted: &RequestId) -> Result<Option<Hold>, ApiError> {
        let request = &found.entry.request;
        let places_it =
            *wanted != request.id || request.operation.single_step().is_some_and(|step| step.kind == LineKind::Hold);
        let Some(id) = request.operation.ended_hold_of_single_verb().or(places_it.then_some(wanted)) else {
            return Ok(None);
        };
        let Some((id, pending)) = self.held_by_id(vec![id.to_string()]).await?.rows.pop() else { return Ok(None) };
        let placing = if places_it { None } else { Some(self.look_up(&id).await?) };
        let Found { entry, block, .. } = placing.as_ref().unwrap_or(found);
        let memo = RelatedHold::placed_by(entry, &id, block.header.time_ms).map(|hold| hold.memo).unwrap_or_default();
        let ended = match &pending.ended_by {
            Some(by) => {
                let header = self.look_up(by).await?.block.header;
                Some((header.height, header.time_ms))
            }
            None => None,
        };
        let rows = self.hold_steps(&id, None, CHANGES_MAX + 1).await?;
        let mut changes = Vec::from_iter(rows.iter().rev().flat_map(|row| changes_in(row, &id)));
        if changes.iter().all(|change| change.kind != LineKind::Capture) {
            changes.extend(ended.and_then(|ended| final_capture(&pending, ended)));
        }
        let left_out = changes.len().saturating_sub(CHANGES_MAX);
        changes.drain(..left_out);
        Ok(Some(Hold { id, pending, memo, ended, changes, has_more_changes: left_out > 0 }))
    }
}

fn changes_in(Moved { entry, height, time_ms, .. }: &Moved, hold: &RequestId) -> Vec<HoldChange> {
    let is_change =
        |line: &EntryLine<'_>| line.hold == Some(hold) && (line.kind.captures() || line.kind == LineKind::Adjust);
    let change = |EntryLine { step, kind, amount, .. }: EntryLine<'_>| {
        let timeout_ms = match entry.request.transaction().and_then(|transaction| transaction.steps.get(step)) {
            Some(Step::Adjust { timeout_ms, .. }) => *timeout_ms,
            _ => None,
        };
        let expires_ms = timeout_ms.map(|timeout_ms| time_ms.saturating_add(timeout_ms));
        HoldChange { id: entry.request.id.clone(), kind, amount, expires_ms, height: *height, time_ms: *time_ms }
    };
    entry.lines(&[]).into_iter().filter(is_change).map(change).collect()
}

fn final_capture(hold: &Pending, (height, time_ms): (u64, u64)) -> Option<HoldChange> {
    let id = hold.ended_by.clone().filter(|_| hold.status == PendingStatus::Posted)?;
    let amount = Money { amount: Amount::new(hold.posted.saturating_sub(hold.partial)).ok()?, ..hold.amount };
    Some(HoldChange { id, kind: LineKind::Capture, amount, expires_ms: None, height, time_ms })
}
