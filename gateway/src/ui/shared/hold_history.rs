//! What has become of a hold: its captures, adjustments and end, as a sentence and as a table of the captures.

use maud::{Markup, html};
use raftbank_client::ledger::{Balance, EntryLine, LineKind, Original, Pending, PendingStatus, RequestId};
use raftbank_client::payment::refund_balances;
use raftbank_client::{Moved, PaymentDetails};

use super::activity::parties;
use super::amounts::{balance, money};
use super::layout::{request, text, time, url};
use super::session::Visitor;
use crate::api::lookup::visible_lines;

/// The most other movements that are listed with a capture.
const LISTED_MAX: usize = 3;

/// A hold with the requests that have changed it.
pub struct HoldHistory<'a> {
    pub id: &'a RequestId,
    hold: &'a Pending,
    payment: &'a PaymentDetails,
    /// Those that captured or ended it, oldest first. Empty if the visitor may not see the hold.
    rows: Vec<&'a Moved>,
    /// Older changes may be missing.
    pub is_cut: bool,
}

impl<'a> HoldHistory<'a> {
    /// The history of one of a payment's holds.
    pub fn of(payment: &'a PaymentDetails, id: &'a RequestId, hold: &'a Pending) -> Self {
        let is_cut = payment.followed_holds.get(id).copied();
        let mut history = Self { id, hold, payment, rows: Vec::new(), is_cut: is_cut == Some(true) };
        if is_cut.is_none() {
            return history;
        }
        let all = payment.related.iter().chain([&payment.request]);
        let is_ending = |row: &Moved| Some(&row.entry.request.id) == hold.ended_by.as_ref();
        history.rows = all.filter(|row| is_ending(row) || history.captured_by(row) > 0).collect();
        history.rows.sort_by_key(|row| (row.height, row.index));
        history
    }

    /// The requests that captured some of it.
    pub fn captures(&self) -> impl Iterator<Item = &Moved> {
        self.rows.iter().copied().filter(|row| self.captured_by(row) > 0)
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
                @if rest > 0 { @match again {
                    Some((next, held)) if held == rest => { (others) (show(rest)) " was held again as " (request(next.as_str())) "." },
                    Some((next, held)) => {
                        (others) (show(rest)) " was replaced by a hold of " (show(held)) ", " (request(next.as_str())) "."
                    },
                    None => { (others) (show(rest)) " was released to the payer." },
                } }
            }
        }
    }

    /// The captures, each with what else its request paid, such as a fee. `has_buttons`: each can be refunded from here.
    pub fn captures_table(&self, visitor: &Visitor, has_buttons: bool) -> Markup {
        let totals = &self.payment.totals;
        let left_of = |row: &Moved| -> Balance {
            let original = Original::of(&row.entry.request);
            let mut parts = original.refundable(None);
            parts.retain(|(_, part)| part.hold() == Some(self.id));
            let balances =
                refund_balances(Some(&original), &parts, |id| self.payment.holds.get(id), |id| totals.get(id));
            let lines = row.lines();
            let left = |line: &EntryLine<'_>| balances.get(&u8::try_from(line.step).ok()?)?.of_payer(&line.from);
            lines
                .iter()
                .filter(|line| self.is_captured_by(line))
                .filter_map(left)
                .map(|(_, left)| Balance::from(left))
                .sum()
        };
        let asset = self.hold.amount.asset;
        let rights = &visitor.caller.token.rights;
        let whole = self.payment.holds.get(self.id).unwrap_or(self.hold);
        let has_buttons = has_buttons && whole.from.iter().all(|payer| rights.may_refund(payer, &whole.to));
        html! {
            div.table { table.captures {
                thead { tr { th { "Capture" } th.number { "Amount" } @if has_buttons { td {} } } }
                tbody { @for row in self.captures() { tr {
                    @let id = row.entry.request.id.as_str();
                    @let captured = self.captured_by(row);
                    @let left = left_of(row);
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
        }
    }

    fn described(&self, visitor: &Visitor, row: &Moved) -> Markup {
        let moved = visible_lines(&visitor.caller, row).into_iter().filter(|line| line.moved);
        let (own, others): (Vec<_>, Vec<_>) = moved.partition(|line| self.is_captured_by(line));
        html! {
            (request(row.entry.request.id.as_str()))
            @if let Some(line) = own.first().filter(|line| !line.memo.is_empty()) { " " (text(line.memo)) }
            span.faint { (time(visitor, row.time_ms)) }
            @for line in others.iter().take(LISTED_MAX) { span.faint {
                "Paid with it: " (money(line.amount)) ", " (parties(visitor, &line.from, &line.to))
                @if !line.memo.is_empty() { " · " (text(line.memo)) }
            } }
            @if others.len() > LISTED_MAX { span.faint { "and " (others.len() - LISTED_MAX) " more" } }
        }
    }

    fn is_captured_by(&self, line: &EntryLine<'_>) -> bool {
        // The hold lists only the payers that the visitor may see.
        let is_shown = || self.hold.from.iter().any(|payer| *payer == *line.from);
        line.moved && line.kind.captures() && line.hold == Some(self.id) && is_shown()
    }

    fn captured_by(&self, row: &Moved) -> Balance {
        row.lines().iter().filter(|line| self.is_captured_by(line)).map(|line| Balance::from(line.amount)).sum()
    }

    fn captured(&self) -> Balance {
        self.rows.iter().map(|row| self.captured_by(row)).sum()
    }

    fn ending(&self) -> Option<&Moved> {
        self.rows.iter().copied().find(|row| Some(&row.entry.request.id) == self.hold.ended_by.as_ref())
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
        let parts = lines.iter().filter(|line| line.step == next.step);
        Some((next.hold?.clone(), parts.map(|line| Balance::from(line.amount)).sum()))
    }
}
