//! The page of one request: its present state, its movements, what relates to it, and what can be done about it.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::ledger::{Operation, Outcome, Pending, RequestId};
use raftbank_client::{ApiError, Moved, RefundablePart, Shown};
use serde::Deserialize;

use super::activity::{self, Flow, kind, parties, step_kind, visible_flows, with_hold};
use super::amounts::{balance, money};
use super::error_page::ErrorPage;
use super::layout::{badge, count, metadata, page, request, text, time, url};
use super::payment_state::PaymentState;
use super::session::Visitor;
use super::timeline::timeline;
use super::{holds, refund, totals};
use crate::api::lookup::shown;
use crate::app::App;
use crate::rights::{Denied, Hold};

#[derive(Deserialize)]
struct Which {
    id: String,
    /// The key of a refund form, in links of earlier releases.
    refund: Option<String>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/request", get(payment))
}

async fn payment(visitor: Visitor, Query(Which { id, refund }): Query<Which>) -> Result<Response, ErrorPage> {
    let id = id.trim();
    if let Some(key) = refund {
        return Ok(Redirect::to(&url("/refund", &[("payment", id), ("id", &key)])).into_response());
    }
    let shown = shown(&visitor.caller, id).await?;
    let moved = with_hold(&visitor.caller.bank(), &shown.found).await?;
    let (entry, own) = (&moved.entry, &moved.entry.request);
    let mut flows = visible_flows(&visitor, &moved);
    let hidden_flows = activity::flows(&moved).len() - flows.len();
    // The id of a hold that a transaction has placed: the page is about that hold alone.
    let is_step = own.id.as_str() != id;
    if is_step {
        flows.retain(|flow| flow.kind == "Hold" && flow.related.as_ref().is_some_and(|hold| hold.as_str() == id));
        if flows.is_empty() {
            let why = format!("hold {id} involves only accounts that your token has no access to");
            return Err(Denied::Id(why).into());
        }
    }
    let holds = holds_of(&visitor, &shown, &flows).await?;
    let rights = &visitor.caller.token.rights;
    let mut parts = shown.refundable.clone();
    parts.retain(|part| flows.iter().any(|flow| flow.from == part.from && flow.to == part.to));
    let state = match (&holds[..], parts.iter().any(|part| part.refunded > 0)) {
        ([(_, hold)], false) if is_step => PaymentState::of_hold(hold),
        _ => PaymentState::of(entry, &Vec::from_iter(holds.iter().map(|(_, hold)| hold)), &parts, rights),
    };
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
                @if let [flow] = &flows[..] && is_whole { p.big.amount { (money(flow.amount)) } }
            }
            @if !state.detail.is_empty() { p.sentence { (state.detail) } }
            (actions)
            @if is_committed { (refund::button(&visitor, id, &parts)) }
        }
        @if !flows.is_empty() || own.transaction().is_some() {
            section.card {
                h2 { "Movements" }
                @if !flows.is_empty() { (movements(&visitor, &moved, &flows, &parts, &holds)) }
                @if !is_committed { (steps_without_movements(&visitor, &moved)) }
                @if hidden_flows > 0 && !is_step && !rights.is_confined() {
                    p.faint { "Not shown: " (count(hidden_flows as u64, "movement")) " between other accounts." }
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
                    @if flows.is_empty() { dt { "Subject" } dd { (activity::subject(&visitor, entry)) } }
                    @if let Some(by) = &own.by { dt { "Author" } dd { (by) } }
                    dt { "Time" } dd { (time(moved.time_ms)) }
                    @if own.operation.moves_money() { dt { "Value date" } dd { (shown.found.date()) } }
                    dt { "Block" }
                    dd { @if rights.sees_all() {
                        a href={ "/block?height=" (moved.height) } { (moved.height) }
                    } @else { (moved.height) } }
                }
                @if !own.metadata.is_empty() { h2 { "Metadata" } dl { (metadata(&own.metadata)) } }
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

/// The holds that these flows place or end, as they are now.
async fn holds_of(visitor: &Visitor, shown: &Shown, flows: &[Flow]) -> Result<Vec<(RequestId, Pending)>, ApiError> {
    if let Some(hold) = &shown.hold {
        return Ok(Vec::from_iter((!flows.is_empty()).then(|| (hold.id.clone(), hold.pending.clone()))));
    }
    let of_holds = flows.iter().filter(|flow| flow.kind != "Refund").filter_map(|flow| flow.related.as_ref());
    let mut ids = Vec::from_iter(of_holds.map(ToString::to_string));
    // The hold of a declined transaction does not exist, and its id may be somebody else's by now.
    if ids.is_empty() || shown.found.entry.outcome != Outcome::Committed {
        return Ok(Vec::new());
    }
    ids.sort();
    ids.dedup();
    Ok(visitor.caller.bank().held_by_id(ids).await?.rows)
}

fn movements(
    visitor: &Visitor,
    moved: &Moved,
    flows: &[Flow],
    parts: &[RefundablePart],
    holds: &[(RequestId, Pending)],
) -> Markup {
    let operation = &moved.entry.request.operation;
    // The numbers of a refund's own steps would be taken for those of the payment.
    let has_steps =
        matches!(operation, Operation::Linked { .. } | Operation::Transaction(_)) && kind(operation) != "Refund";
    let refunded = |flow: &Flow| {
        let part = parts.iter().find(|part| flows.len() == 1 || usize::from(part.step) == flow.step)?;
        (part.refunded > 0).then(|| balance(part.amount.asset, part.refunded.into()))
    };
    let placed = |flow: &Flow| {
        let hold = holds.iter().find(|(id, _)| flow.kind == "Hold" && flow.related.as_ref() == Some(id));
        hold.filter(|_| flows.len() > 1).map(|(_, hold)| PaymentState::of_hold(hold))
    };
    html! { div.table { table.stacked {
        thead { tr { th { "Type" } th { "From → to" } th.number { "Amount" } } }
        tbody { @for flow in flows { tr {
            td.lead {
                @if has_steps { span.step { "Step " (flow.step) } " " }
                (flow.kind)
                @if let Some(id) = &flow.related {
                    @if flow.kind == "Hold" { " " } @else { " of " }
                    (request(id.as_str()))
                    @if let Some(step) = flow.refunded_step { ", step " (step) }
                }
                @if let Some(state) = placed(flow) { " " (badge(state.tone, state.name)) }
            }
            td.name {
                (parties(visitor, &flow.from, &flow.to))
                @if !flow.memo.is_empty() { span.faint { (text(&flow.memo)) } }
            }
            td.number {
                (money(flow.amount))
                @if let Some(refunded) = refunded(flow) { span.faint { (refunded) " refunded" } }
            }
        } } }
    } } }
}

/// A declined transaction records no amounts for its captures, voids and refunds.
fn steps_without_movements(visitor: &Visitor, moved: &Moved) -> Markup {
    let (own, token) = (&moved.entry.request, &visitor.caller.token);
    let may_see = token.rights.sees_all() || token.is_author(own.by.as_ref(), moved.time_ms);
    let steps = own.transaction().filter(|_| may_see).into_iter().flat_map(|all| &all.steps).map(step_kind);
    html! { @for (number, (kind, related)) in steps.enumerate() {
        @if let Some(id) = related.filter(|_| kind != "Hold") {
            p { span.step { "Step " (number) } " " (kind) " of " (request(id.as_str())) ", with no recorded amount" }
        }
    } }
}
