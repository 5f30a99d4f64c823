//! The requests around a payment, in order: its holds, their adjustments, captures and voids, and refunds.

use maud::{Markup, html};
use raftbank_client::ledger::{LineKind, Outcome, Pending, PendingStatus, RequestId};
use raftbank_client::{Moved, PaymentDetails};

use crate::api::lookup::visible_lines;
use crate::ui::shared::activity::{kind, summary};
use crate::ui::shared::amounts::money;
use crate::ui::shared::hold_history::HoldHistory;
use crate::ui::shared::layout::{badge, count, request, time, url};
use crate::ui::shared::session::Visitor;

/// The timeline, unless nothing else relates to the request. `holds` are those that it places or uses, and
/// `histories` those of the first of them.
pub fn timeline(
    visitor: &Visitor,
    payment: &PaymentDetails,
    holds: &[(RequestId, Pending)],
    histories: &[HoldHistory<'_>],
) -> Markup {
    let this = &payment.request;
    let is_visible =
        |row: &&Moved| visitor.caller.token.rights.sees_all() || !visible_lines(&visitor.caller, row).is_empty();
    let related = payment.related.iter().filter(is_visible);
    let mut events: Vec<_> =
        related.map(|row| ((row.time_ms, row.height, row.index), event(visitor, row, false))).collect();
    for (id, hold) in holds {
        let what = match hold.status {
            PendingStatus::Pending => "Hold expires",
            PendingStatus::Expired => "Hold expired",
            PendingStatus::Posted | PendingStatus::Voided => continue,
        };
        let item = html! { li.ahead[hold.is_open()] {
            div { strong { (what) } " " (request(id.as_str())) }
            div.faint { (time(visitor, hold.expires_ms)) " · " (money(hold.amount)) }
        } };
        events.push(((hold.expires_ms, u64::MAX, 0), item));
    }
    if events.is_empty() {
        return html! {};
    }
    events.push(((this.time_ms, this.height, this.index), event(visitor, this, true)));
    events.sort_by_key(|(order, _)| *order);
    html! { section.card {
        h2 { "Timeline" }
        ol.timeline { @for (_, item) in &events { (item) } }
        @for history in histories.iter().filter(|history| history.is_cut) {
            p.faint {
                "Older changes of hold " span.name { (history.id) } " may be missing. "
                a href=(url("/search", &[("q", history.id.as_str())])) { "Search for this hold" }
            }
        }
        @if payment.left_out > 0 {
            p.faint {
                "Not shown: " (count(payment.left_out, "related request")) ". "
                a href=(url("/search", &[("q", this.entry.request.id.as_str())])) { "Search for this id" }
            }
        }
    } }
}

fn event(visitor: &Visitor, moved: &Moved, is_this: bool) -> Markup {
    let own = &moved.entry.request;
    html! { li aria-current=[is_this.then_some("true")] {
        div {
            strong { (what_happened(visitor, moved)) } " "
            @if is_this { span.name { (own.id) } } @else { (request(own.id.as_str())) }
            @if moved.entry.outcome != Outcome::Committed { " " (badge("bad", "Declined")) }
        }
        div.faint { (time(visitor, moved.time_ms)) @if let Some(by) = &own.by { " · by " (by) } }
        (summary(visitor, moved))
    } }
}

/// A hold and its capture have the same lines, so only this word tells that the money moved once.
fn what_happened(visitor: &Visitor, moved: &Moved) -> &'static str {
    let lines = visible_lines(&visitor.caller, moved);
    let are_all = |kind: LineKind| !lines.is_empty() && lines.iter().all(|line| line.kind == kind);
    if moved.entry.outcome != Outcome::Committed {
        kind(&moved.entry.request.operation)
    } else if lines.iter().any(|line| line.kind.captures()) {
        "Captured"
    } else if are_all(LineKind::Hold) {
        "Held"
    } else if are_all(LineKind::Void) {
        "Voided"
    } else {
        kind(&moved.entry.request.operation)
    }
}
