//! What has become of a hold: its captures, adjustments and end, as a sentence and as a table of the captures.

use std::collections::BTreeMap;

use maud::{Markup, html};
use raftbank_client::ledger::{
    Balance, EntryLine, LineKind, Original, Pending, PendingStatus, RefundBalance, RequestId,
};
use raftbank_client::{ApiError, Moved};

use super::activity::{parties, visible_lines};
use super::amounts::{balance, money};
use super::layout::{request, text, time, url};
use super::session::Visitor;

/// The requests of one read, and the most captures on a page.
const ROWS_MAX: usize = 50;
/// The most reads that look for captures among adjustments.
const READS_MAX: usize = 20;
/// The most other movements that are listed with a capture.
const LISTED_MAX: usize = 3;

/// A hold with the requests that have changed it.
pub struct HoldHistory<'a> {
    pub id: &'a RequestId,
    hold: &'a Pending,
    /// Those that the visitor may see, oldest first.
    pub rows: Vec<Moved>,
    /// Older ones may be missing.
    pub is_cut: bool,
}

impl<'a> HoldHistory<'a> {
    /// Reads the newest changes of a hold, and its older captures.
    ///
    /// # Errors
    /// No node responds.
    pub async fn read(visitor: &Visitor, id: &'a RequestId, hold: &'a Pending) -> Result<Self, ApiError> {
        let (client, rights) = (visitor.caller.client(), &visitor.caller.token.rights);
        let mut history = Self { id, hold, rows: Vec::new(), is_cut: false };
        if !rights.sees(&hold.from) && !rights.sees(&hold.to) {
            return Ok(history);
        }
        let mut before = None;
        for _ in 0..READS_MAX {
            let mut page = client.hold_steps(id, before, ROWS_MAX).await?;
            let is_last = page.len() < ROWS_MAX;
            let next = page.last().map(|row| (row.height, row.index));
            page.retain(|row| before.is_none() || history.captured_by(row) > 0);
            history.rows.append(&mut page);
            (history.is_cut, before) = (history.is_cut || !is_last, next);
            // A final capture that is not among these rows is looked up below.
            let last = if history.ending().is_none() { hold.posted - hold.partial } else { 0 };
            let has_all = history.captured() + Balance::from(last) >= Balance::from(hold.posted);
            if is_last || has_all || history.captures().count() >= ROWS_MAX {
                break;
            }
        }
        history.rows.reverse();
        if let Some(by) = hold.ended_by.as_ref().filter(|_| history.ending().is_none()) {
            history.rows.push(client.resolved(&visitor.caller.look_up(by).await?).await?);
        }
        for row in &mut history.rows {
            rights.redact_control(&mut row.entry.request);
        }
        Ok(history)
    }

    /// The requests that captured some of it.
    pub fn captures(&self) -> impl Iterator<Item = &Moved> {
        self.rows.iter().filter(|row| self.captured_by(row) > 0)
    }

    /// Whether [`HoldHistory::captures`] is complete.
    pub fn has_all_captures(&self) -> bool {
        self.captured() >= Balance::from(self.hold.posted)
    }

    /// How much was captured, and what happened to the rest.
    pub fn sentence(&self) -> Markup {
        let Pending { amount, posted, partial, status, .. } = self.hold;
        let show = |units: Balance| balance(amount.asset, units);
        let captured = html! {
            (show((*posted).into())) " was captured"
            @let parts = self.captures().count();
            @if parts > 1 && self.has_all_captures() { " in " (parts) " parts" }
        };
        // A partial capture that takes all leaves no rest.
        let is_emptied = *status == PendingStatus::Posted && posted == partial;
        let rest = if is_emptied { 0 } else { Balance::from(*amount) - Balance::from(posted - partial) };
        let again = self.placed_again();
        html! {
            @if self.hold.is_open() {
                @if *posted > 0 { (captured) ", and " (money(*amount)) " is still held." }
                @else if self.hold.not_by.is_some() { (money(*amount)) " is reserved until a second person approves it." }
                @else { (money(*amount)) " is reserved, and has not moved yet." }
            } @else {
                @if *posted > 0 { (captured) ". " }
                @if *status == PendingStatus::Expired { "The hold expired. " }
                @let others = if *posted > 0 { "The other " } else { "" };
                @match again.filter(|_| rest > 0) {
                    Some((next, held)) if held == rest => { (others) (show(rest)) " was held again as " (request(next.as_str())) "." },
                    Some((next, held)) => {
                        (others) (show(rest)) " was replaced by a hold of " (show(held)) ", " (request(next.as_str())) "."
                    },
                    None => { @if rest > 0 { (others) (show(rest)) " was released to the payer." } },
                }
            }
        }
    }

    /// The captures, each with what else its request paid, such as a fee. `has_buttons`: each can be refunded from here.
    ///
    /// # Errors
    /// No node responds.
    pub async fn captures_table(&self, visitor: &Visitor, has_buttons: bool) -> Result<Markup, ApiError> {
        let ids = Vec::from_iter(self.captures().map(|row| &row.entry.request.id).chain([self.id]).cloned());
        let totals = visitor.caller.client().refund_totals(&ids).await?;
        let totals = BTreeMap::from_iter(ids.iter().zip(&totals).filter_map(|(id, total)| Some((id, total.as_ref()?))));
        let left_of = |row: &Moved| -> Balance {
            let original = Original::of(&row.entry.request);
            let parts = original.refundable(None).into_iter().filter(|(_, part)| part.hold() == Some(self.id));
            let left =
                |part| RefundBalance::of(Some(&original), &part, |_| Some(self.hold), |id| totals.get(id).copied());
            parts.filter_map(left).map(|part| Balance::from(part.left)).sum()
        };
        let (asset, rights) = (self.hold.amount.asset, &visitor.caller.token.rights);
        let has_buttons = has_buttons && rights.may_refund(&self.hold.from, &self.hold.to);
        Ok(html! {
            div.table { table.captures {
                thead { tr { th { "Capture" } th.number { "Amount" } @if has_buttons { td {} } } }
                tbody { @for row in self.captures() { tr {
                    @let (id, captured, left) = (row.entry.request.id.as_str(), self.captured_by(row), left_of(row));
                    td.name { (self.described(visitor, row)) }
                    td.number {
                        (balance(asset, captured))
                        @if left == 0 { span.faint { "Refunded" } }
                        @else if left < captured { span.faint { (balance(asset, left)) " left" } }
                    }
                    @if has_buttons { td.action { @if left > 0 {
                        a.button.small href=(url("/refund", &[("payment", id)])) aria-label={ "Refund " (id) } { "Refund" }
                    } } }
                } } }
            } }
            @if !self.has_all_captures() {
                p.faint {
                    "Older captures are not shown. "
                    a href=(url("/search", &[("q", self.id.as_str())])) { "Search for this hold" }
                }
            }
        })
    }

    fn described(&self, visitor: &Visitor, row: &Moved) -> Markup {
        let moved = visible_lines(visitor, row).into_iter().filter(|line| line.moved);
        let (own, others): (Vec<_>, Vec<_>) = moved.partition(|line| self.is_captured_by(line));
        html! {
            (request(row.entry.request.id.as_str()))
            @if let Some(line) = own.first().filter(|line| !line.memo.is_empty()) { " " (text(line.memo)) }
            span.faint { (time(row.time_ms)) }
            @for line in others.iter().take(LISTED_MAX) { span.faint {
                "Paid with it: " (money(line.amount)) ", " (parties(visitor, &line.from, &line.to))
                @if !line.memo.is_empty() { " · " (text(line.memo)) }
            } }
            @if others.len() > LISTED_MAX { span.faint { "and " (others.len() - LISTED_MAX) " more" } }
        }
    }

    fn is_captured_by(&self, line: &EntryLine<'_>) -> bool {
        line.kind.captures() && line.hold == Some(self.id)
    }

    fn captured_by(&self, row: &Moved) -> Balance {
        row.lines().iter().filter(|line| self.is_captured_by(line)).map(|line| Balance::from(line.amount)).sum()
    }

    fn captured(&self) -> Balance {
        self.rows.iter().map(|row| self.captured_by(row)).sum()
    }

    fn ending(&self) -> Option<&Moved> {
        self.rows.iter().find(|row| Some(&row.entry.request.id) == self.hold.ended_by.as_ref())
    }

    /// The hold between the same accounts that the transaction which ended this one left open, and its amount.
    fn placed_again(&self) -> Option<(RequestId, Balance)> {
        let lines = self.ending()?.lines();
        let end = lines.iter().position(|line| line.ended_hold() == Some(self.id))?;
        let is_successor = |line: &&EntryLine<'_>| {
            line.kind == LineKind::Hold
                && line.accounts() == lines[end].accounts()
                && !lines.iter().any(|other| other.ended_hold() == line.hold)
        };
        let next = lines[end..].iter().chain(&lines[..end]).find(is_successor)?;
        Some((next.hold?.clone(), next.amount.into()))
    }
}
