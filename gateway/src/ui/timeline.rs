//! The requests around a payment, in order: its holds, their adjustments, captures and voids, and refunds.

use std::collections::BTreeSet;

use maud::{Markup, html};
use raftbank_client::ledger::{Outcome, Pending, PendingStatus, RequestId};
use raftbank_client::{ApiError, Moved, Shown};

use super::activity::{kind, summary, visible_lines};
use super::amounts::money;
use super::hold_history::HoldHistory;
use super::layout::{badge, count, request, time, url};
use super::session::Visitor;

/// The most requests that are looked up for one page.
const RELATED_MAX: usize = 50;

/// The timeline, unless nothing else relates to the request. `holds` are those that it places or uses, and
/// `histories` those of the first of them.
///
/// # Errors
/// No node responds.
pub async fn timeline(
    visitor: &Visitor,
    shown: &Shown,
    this: &Moved,
    holds: &[(RequestId, Pending)],
    histories: &[HoldHistory<'_>],
) -> Result<Markup, ApiError> {
    let own = &this.entry.request;
    let mut ids = Vec::from_iter(own.operation.ended_hold_of_single_verb().map(RequestId::as_str));
    ids.extend(own.operation.refunded_ids().into_iter().map(RequestId::as_str));
    ids.extend(holds.iter().flat_map(|(id, hold)| [Some(id), hold.ended_by.as_ref()]).flatten().map(RequestId::as_str));
    // The newest refunds first, in case there are too many.
    ids.extend(shown.returned.iter().flat_map(|returned| returned.parts.iter().rev()).map(|(id, _)| id.as_str()));
    let changes = || histories.iter().flat_map(|history| &history.rows);
    let mut seen = BTreeSet::from_iter(changes().chain([this]).flat_map(|row| row.entry.ids()).map(RequestId::as_str));
    ids.retain(|id| seen.insert(id));

    let (client, mut events) = (visitor.caller.client(), Vec::new());
    let mut positions = BTreeSet::from([(this.height, this.index)]);
    let mut add = |moved: &Moved| {
        let is_visible = visitor.caller.token.rights.sees_all() || !visible_lines(visitor, moved).is_empty();
        if is_visible && positions.insert((moved.height, moved.index)) {
            events.push(((moved.time_ms, moved.height, moved.index), event(visitor, moved, false)));
        }
    };
    changes().for_each(&mut add);
    for id in ids.iter().take(RELATED_MAX).filter_map(|id| RequestId::parse(id).ok()) {
        let mut found = match client.look_up_entry(&id).await {
            // A declined request may name anything.
            Err(error) if error.code == "unknown_request" => continue,
            found => found?,
        };
        visitor.caller.token.rights.redact_control(&mut found.entry.request);
        add(&client.resolved(&found).await?);
    }
    for (id, hold) in holds {
        let what = match hold.status {
            PendingStatus::Pending => "Hold expires",
            PendingStatus::Expired => "Hold expired",
            PendingStatus::Posted | PendingStatus::Voided => continue,
        };
        let item = html! { li.ahead[hold.is_open()] {
            div { strong { (what) } " " (request(id.as_str())) }
            div.faint { (time(hold.expires_ms)) " · " (money(hold.amount)) }
        } };
        events.push(((hold.expires_ms, u64::MAX, 0), item));
    }
    if events.is_empty() {
        return Ok(html! {});
    }
    events.push(((this.time_ms, this.height, this.index), event(visitor, this, true)));
    events.sort_by_key(|(order, _)| *order);
    Ok(html! { section.card {
        h2 { "Timeline" }
        ol.timeline { @for (_, item) in &events { (item) } }
        @for history in histories.iter().filter(|history| history.is_cut) {
            p.faint {
                "Older changes of hold " span.name { (history.id) } " may be missing. "
                a href=(url("/search", &[("q", history.id.as_str())])) { "Search for this hold" }
            }
        }
        @if ids.len() > RELATED_MAX {
            p.faint {
                "Not shown: " (count((ids.len() - RELATED_MAX) as u64, "related request")) ". "
                a href=(url("/search", &[("q", own.id.as_str())])) { "Search for this id" }
            }
        }
    } })
}

fn event(visitor: &Visitor, moved: &Moved, is_this: bool) -> Markup {
    let own = &moved.entry.request;
    html! { li aria-current=[is_this.then_some("true")] {
        div {
            strong { (kind(&own.operation)) } " "
            @if is_this { span.name { (own.id) } } @else { (request(own.id.as_str())) }
            @if moved.entry.outcome != Outcome::Committed { " " (badge("bad", "Declined")) }
        }
        div.faint { (time(moved.time_ms)) @if let Some(by) = &own.by { " · by " (by) } }
        (summary(visitor, moved))
    } }
}
