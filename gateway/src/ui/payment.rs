//! The page of one request: its current state, its movements, related requests, and the available actions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::ledger::{EntryLine, LineKind, Outcome, Pending, RequestId, StepSummary};
use raftbank_client::{ApiError, Moved, RefundablePart, Shown};
use serde::Deserialize;

use super::activity::{self, kind, parties, visible_lines};
use super::amounts::{balance, money};
use super::error_page::ErrorPage;
use super::layout::{badge, count, metadata, page, pairs, request, text, time, url};
use super::payment_state::PaymentState;
use super::payment_summary::PaymentSummary;
use super::session::Visitor;
use super::timeline::timeline;
use super::{holds, refund, totals};
use crate::api::lookup::shown;
use crate::app::App;
use crate::rights::{Denied, Hold};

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
    let rights = &visitor.caller.token.rights;
    let mut parts = shown.refundable.clone();
    parts.retain(|part| lines.iter().any(|line| line.accounts() == [&part.from, &part.to]));
    let state = PaymentSummary::read(&visitor, &moved, &lines).await?.state;
    let timeline = timeline(&visitor, &shown, &moved, &holds).await?;
    let is_committed = entry.outcome == Outcome::Committed;
    // A declined transaction may have other steps, which have no amounts.
    let is_whole = is_committed || own.transaction().is_none_or(|all| all.steps.len() == 1);
    let mut actions = html! {};
    if is_committed && let [(id, hold)] = &holds[..] {
        let hold = Hold { is_own: visitor.caller.created(id, hold).await?, pending: hold.clone() };
        actions = holds::actions(&visitor, id, &hold, false);
    }
    let body = html! {
        section.card.state.(state.tone) {
            div.row {
                p.big #state { (state.name) }
                @if let [line] = &lines[..] && is_whole { p.big.amount { (money(line.amount)) } }
            }
            @if !state.detail.is_empty() { p.sentence { (state.detail) } }
            (actions)
            @if is_committed { (refund::button(&visitor, id, &parts)) }
        }
        @if !lines.is_empty() || own.transaction().is_some() {
            section.card {
                h2 { "Movements" }
                @if !lines.is_empty() { (lines_table(&visitor, &moved, &lines, &parts, &holds)) }
                @if !is_committed { (steps_without_movements(&visitor, &moved)) }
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
        @if rights.check_receipt(&shown.found, visitor.caller.wrote(&shown.found)).is_ok() { section.card {
            h2 { "Receipt" }
            p { "The receipt proves that this request is in the ledger. Anyone can verify it offline." }
            div.row {
                a.button href={ "/receipt?id=" (own.id) } { "Verify in this browser" }
                a href={ "/receipt?file=receipt&id=" (own.id) } { "Download" }
                a href={ "/receipt?file=request&id=" (own.id) } { "Download request (JSON)" }
            }
        } }
    };
    let title = format!("{} {id}", if is_step { "Hold" } else { kind(&own.operation) });
    Ok(page(&visitor, "/payments", &title, &body).into_response())
}

/// The holds that these lines place or end, as they are now.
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

fn lines_table(
    visitor: &Visitor,
    moved: &Moved,
    lines: &[EntryLine<'_>],
    parts: &[RefundablePart],
    holds: &[(RequestId, Pending)],
) -> Markup {
    let operation = &moved.entry.request.operation;
    // The numbers of a refund's own steps would be taken for those of the payment.
    let has_steps = operation.has_steps() && operation.steps().any(|step| step.kind != LineKind::Refund);
    let refunded = |line: &EntryLine<'_>| {
        let part = parts.iter().find(|part| lines.len() == 1 || usize::from(part.step) == line.step)?;
        (part.refunded > 0).then(|| balance(part.amount.asset, part.refunded.into()))
    };
    let placed = |line: &EntryLine<'_>| {
        let hold = holds.iter().find(|(id, _)| line.kind == LineKind::Hold && line.hold == Some(id));
        hold.filter(|_| lines.len() > 1).map(|(_, hold)| PaymentState::of_hold(hold))
    };
    html! { div.table { table.stacked {
        thead { tr { th { "Type" } th { "From → to" } th.number { "Amount" } } }
        tbody { @for line in lines { tr {
            td.lead {
                @if has_steps { span.step { "Step " (line.step) } " " }
                (line.kind.label())
                @if let Some(id) = line.related() {
                    @if line.kind == LineKind::Hold { " " } @else { " of " }
                    (request(id.as_str()))
                    @if let Some(step) = line.refunded_step { ", step " (step) }
                }
                @if let Some(state) = placed(line) { " " (badge(state.tone, state.name)) }
            }
            td.name {
                (parties(visitor, &line.from, &line.to))
                @if !line.memo.is_empty() { span.faint { (text(line.memo)) } }
            }
            td.number {
                (money(line.amount))
                @if let Some(refunded) = refunded(line) { span.faint { (refunded) " refunded" } }
            }
        } } }
    } } }
}

/// A declined transaction records no amounts for its captures, voids and refunds.
fn steps_without_movements(visitor: &Visitor, moved: &Moved) -> Markup {
    let (own, token) = (&moved.entry.request, &visitor.caller.token);
    let may_see = token.rights.sees_all() || token.is_author(own.by.as_ref(), moved.time_ms);
    let steps = own.transaction().filter(|_| may_see).into_iter().flat_map(|all| &all.steps).map(|step| step.summary());
    html! { @for (number, StepSummary { kind, related }) in steps.enumerate() {
        @if let Some(id) = related.filter(|_| kind != LineKind::Hold) {
            p { span.step { "Step " (number) } " " (kind.label()) " of " (request(id.as_str())) ", with no recorded amount" }
        }
    } }
}
