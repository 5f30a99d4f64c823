//! The page of one request: its current state, its movements, related requests, and the available actions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::ledger::{EntryLine, LineKind, Operation, Outcome, Pending, RequestId};
use raftbank_client::{ApiError, Shown};
use serde::Deserialize;

use super::activity::{self, kind, visible_lines};
use super::amounts::money;
use super::error_page::ErrorPage;
use super::hold_history::HoldHistory;
use super::layout::{count, forced, metadata, page, pairs, request, time, url};
use super::movements::Movements;
use super::payment_summary::PaymentSummary;
use super::session::Visitor;
use super::timeline::timeline;
use super::{hold_actions, receipts, refund, totals};
use crate::api::lookup::shown;
use crate::app::App;
use crate::rights::{Denied, Hold};

/// The most holds of one request whose history its page tells.
const EXPLAINED_MAX: usize = 3;

#[derive(Deserialize)]
struct PaymentParams {
    id: String,
    /// The key of a refund form, in links of earlier releases.
    refund: Option<String>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/request", get(payment))
}

async fn payment(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Query(PaymentParams { id, refund }): Query<PaymentParams>,
) -> Result<Response, ErrorPage> {
    let id = id.trim();
    if let Some(key) = refund {
        return Ok(Redirect::to(&url("/refund", &[("payment", id), ("id", &key)])).into_response());
    }
    let shown = shown(&visitor.caller, id).await?;
    let moved = visitor.caller.client().resolved(&shown.found).await?;
    let (entry, own) = (&moved.entry, &moved.entry.request);
    let mut lines = visible_lines(&visitor, &moved);
    let hidden_lines = moved.lines().len() - lines.len();
    // The id of a hold that a transaction has placed: the page is about that hold alone.
    let is_step = own.id.as_str() != id;
    if is_step {
        lines.retain(|line| line.kind == LineKind::Hold && line.hold.is_some_and(|hold| hold.as_str() == id));
        if lines.is_empty() {
            let why = format!("hold {id} involves only accounts that your token has no access to");
            return Err(Denied::Id(why).into());
        }
    }
    let holds = holds_of(&visitor, &shown, &lines).await?;
    let mut histories = Vec::new();
    for (id, hold) in holds.iter().take(EXPLAINED_MAX) {
        histories.push(HoldHistory::read(&visitor, id, hold).await?);
    }
    let rights = &visitor.caller.token.rights;
    let mut parts = shown.refundable.clone();
    parts.retain(|part| lines.iter().any(|line| line.accounts() == [&part.from, &part.to]));
    let PaymentSummary { amounts, state, is_forced, .. } = PaymentSummary::read(&visitor, &moved, &lines).await?;
    let timeline = timeline(&visitor, &shown, &moved, &holds, &histories).await?;
    let receipts = receipts::section(&app, &visitor, &own.id).await?;
    let is_committed = entry.outcome == Outcome::Committed;
    let mut actions = html! {};
    if is_committed && let [(id, hold)] = &holds[..] {
        let hold = Hold { is_own: visitor.caller.created(id, hold).await?, pending: hold.clone() };
        actions = hold_actions::buttons(&visitor, id, &hold, false);
    }
    let mut captures = None;
    if let Some(own) = histories.iter().find(|history| history.id.as_str() == id && history.captures().next().is_some())
    {
        captures = Some(own.captures_table(&visitor, own.captures().count() > 1).await?);
    }
    let movements =
        Movements { visitor: &visitor, moved: &moved, lines: &lines, parts: &parts, holds: &holds, is_step };
    let body = html! {
        section.card.state.(state.tone) {
            div.headline {
                @for amount in &amounts { p.big.amount { (money(*amount)) } }
                p.badge.(state.tone) #state { (state.name) }
                @if is_forced { (forced()) }
                @if is_committed { (refund::button(&visitor, id, &shown)) }
            }
            @if !state.detail.is_empty() { p.sentence { (state.detail) } }
            @if is_committed { (explanation(&own.operation, &lines, id, &histories)) }
            (actions)
        }
        @if let Some(captures) = captures { section.card #captures { h2 { "Captures" } (captures) } }
        @if let Some(table) = movements.table() {
            section.card {
                h2 { "Movements" }
                (table)
                @if hidden_lines > 0 && !is_step && !rights.is_confined() {
                    p.faint { "Not shown: " (count(hidden_lines as u64, "movement")) " between other accounts." }
                }
            }
        }
        @if let Some(attestation) = own.attestation() { (totals::attested(attestation)) }
        div.two {
            (timeline)
            section.card {
                h2 { "Details" }
                dl {
                    dt { "Id" } dd { code { (id) } }
                    @if is_step { dt { "Placed by" } dd { (request(own.id.as_str())) } }
                    @if lines.is_empty() { dt { "Subject" } dd { (activity::subject(&visitor, entry)) } }
                    @if let Some(by) = &own.by { dt { "Author" } dd { (by) } }
                    dt { "Time" } dd { (time(moved.time_ms)) }
                    @if own.operation.moves_money() { dt { "Value date" } dd { (shown.found.date()) } }
                    dt { "Block" }
                    dd { @if rights.sees_all() {
                        a href={ "/block?height=" (moved.height) } { (moved.height) }
                    } @else { (moved.height) } }
                }
                @if !own.metadata.is_empty() { h2 { "Metadata" } dl { (metadata(&own.metadata)) } }
                (inherited_metadata(&visitor, &lines))
            }
        }
        (receipts)
    };
    let title = format!("{} {id}", if is_step { "Hold" } else { kind(&own.operation) });
    Ok(page(&visitor, "/payments", &title, &body).into_response())
}

/// What the state leaves unsaid about a committed request. `id` is that of the page.
fn explanation(operation: &Operation, lines: &[EntryLine<'_>], id: &str, histories: &[HoldHistory<'_>]) -> Markup {
    let is_draw = operation.has_steps() && operation.steps().all(|step| step.kind == LineKind::Draw);
    html! {
        @for history in histories { p.name {
            @if history.id.as_str() != id { "Hold " (request(history.id.as_str())) ": " }
            (history.sentence())
        } }
        @if lines.iter().any(|line| line.is_forced) {
            p { "A forced payment goes through even if it overdraws the payer, or the payer is frozen." }
        }
        @if is_draw && lines.is_empty() { p { "Nothing was available to sweep." } }
    }
}

/// The holds that these lines place, adjust or end, as they are now.
async fn holds_of(
    visitor: &Visitor,
    shown: &Shown,
    lines: &[EntryLine<'_>],
) -> Result<Vec<(RequestId, Pending)>, ApiError> {
    if let Some(hold) = &shown.hold {
        return Ok(Vec::from_iter((!lines.is_empty()).then(|| (hold.id.clone(), hold.pending.clone()))));
    }
    let of_holds = lines.iter().filter(|line| line.refunds.is_none()).filter_map(|line| line.hold);
    let mut ids = Vec::from_iter(of_holds.map(ToString::to_string));
    // The hold of a declined transaction does not exist, and its id may be somebody else's by now.
    if ids.is_empty() || shown.found.entry.outcome != Outcome::Committed {
        return Ok(Vec::new());
    }
    ids.sort();
    ids.dedup();
    Ok(visitor.caller.client().held_by_id(ids).await?.rows)
}

/// The pairs by which a search also finds this request, under the id of the hold or payment that they come from.
fn inherited_metadata(visitor: &Visitor, lines: &[EntryLine<'_>]) -> Markup {
    let mut sources: BTreeMap<&RequestId, BTreeSet<(&str, &str)>> = BTreeMap::new();
    for line in lines.iter().filter(|line| visitor.caller.token.rights.sees_line(line)) {
        if let Some(id) = line.related().filter(|_| line.inherited().next().is_some()) {
            sources.entry(id).or_default().extend(line.inherited());
        }
    }
    html! { @for (id, inherited) in sources {
        h2 { "Metadata of " (request(id.as_str())) }
        dl { (pairs(inherited)) }
    } }
}
