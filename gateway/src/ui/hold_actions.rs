//! Ending a hold. A capture or an approval is reviewed first, and moves exactly the amount that the review showed.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::ledger::{Money, RelatedHold, RequestId};
use raftbank_client::money::read;
use raftbank_client::{Form, request_id};
use serde::Deserialize;

use super::amounts::{balance, money};
use super::error_page::{ErrorPage, problem_alert};
use super::form_id::fresh_id;
use super::layout::{guard, hidden, metadata, page, request, time, url};
use super::review::{Confirmation, Review};
use super::session::{Submitted, Visitor};
use crate::api::lookup;
use crate::api::write::Write;
use crate::app::App;
use crate::rights::{Denied, Hold};
use crate::tokens::Token;

#[derive(Deserialize)]
struct ReviewParams {
    hold: String,
    /// The amount that was held when the visitor last saw the hold.
    seen: Option<String>,
}

#[derive(Deserialize)]
struct EndForm {
    id: String,
    hold: String,
    /// `post` or `void`.
    how: String,
    /// The reviewed amount of a post. Forms of earlier releases have none.
    amount: Option<String>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/holds/review", get(review)).route("/end", post(end))
}

/// The buttons that end a hold, if it is open and the visitor may. In a list, their names include its id.
pub fn buttons(visitor: &Visitor, id: &RequestId, hold: &Hold, is_listed: bool) -> Markup {
    let Token { name, rights, .. } = &*visitor.caller.token;
    let post = rights.check_post(hold).and_then(|()| rights.check_sum(hold.pending.amount, Denied::RefundOrPostLimit));
    let may_void = rights.check_void(hold).is_ok();
    let is_own = hold.pending.not_by.as_ref() == Some(name);
    let (accept, refuse) = match hold.pending.not_by {
        None if hold.pending.posted > 0 => ("Capture the rest", "Release the rest"),
        None => ("Capture", "Void"),
        Some(_) => ("Approve", if is_own { "Withdraw" } else { "Reject" }),
    };
    let named = |label: &str| is_listed.then(|| format!("{label} {id}"));
    html! { @if hold.pending.is_open() { div.row {
        @if post.is_ok() && !is_own { form action="/holds/review" {
            (hidden(&[("hold", id.as_str()), ("seen", &plain(hold.pending.amount))]))
            button.main aria-label=[named(accept)] { (accept) }
        } }
        @if may_void { form method="post" action="/end" {
            (guard(visitor))
            (hidden(&[("id", &fresh_id(visitor)), ("hold", id.as_str()), ("how", "void")]))
            button aria-label=[named(refuse)] { (refuse) }
        } }
        @if is_own {
            p.faint { "You requested this, so someone else must approve it." }
        } @else if let Err(denied) = &post && may_void {
            p.faint.sentence { (denied) "." }
        }
    } } }
}

/// A hold ends only once, so unlike a payment's form this one needs no key in its URL.
async fn review(visitor: Visitor, Query(params): Query<ReviewParams>) -> Result<Response, ErrorPage> {
    let (caller, id) = (&visitor.caller, request_id(&params.hold)?);
    let (hold, own_page) = (caller.hold(&id).await?, url("/request", &[("id", id.as_str())]));
    let pending = &hold.pending;
    if !pending.is_open() {
        return Ok(Redirect::to(&own_page).into_response());
    }
    let (title, label, section, back) = match pending.not_by {
        Some(_) => ("Review approval", "Confirm approval", "/approvals", "/approvals"),
        None => ("Review capture", "Confirm capture", "/holds", own_page.as_str()),
    };
    let (key, amount) = (fresh_id(&visitor), plain(pending.amount));
    let write = Write::of(caller, request_id(&key)?, None, &[capture(&id, Some(pending.amount))], Form::Single).await?;
    let mut review = match Review::of(&visitor, &write).await {
        Ok(review) => review,
        Err(problem) => {
            let body = html! { (problem_alert(&problem)) p { "Hold " (request(id.as_str())) " was not captured." } };
            return Ok((problem.code(), page(&visitor, section, title, &body)).into_response());
        }
    };
    if let Some(seen) = params.seen.and_then(|seen| read(&seen, pending.amount.asset).ok())
        && seen != pending.amount
    {
        let (seen, now) = (money(seen), money(pending.amount));
        review.warnings.insert(0, format!("the amount on hold has changed from {seen} to {now} since you saw it"));
    }
    let placing = lookup::found(caller, &id).await?;
    let (asked, asked_ms) = (&placing.entry.request, placing.block.header.time_ms);
    review.holds.extend(RelatedHold::placed_by(&placing.entry, &id, asked_ms));
    let details = html! {
        dt { "Hold" } dd { (request(id.as_str())) }
        @if let Some(by) = &asked.by { dt { "Requested by" } dd { (by) } }
        dt { "Requested" } dd { (time(&visitor, asked_ms)) }
        dt { "Expires" } dd { (time(&visitor, pending.expires_ms)) }
        @if pending.posted > 0 { dt { "Captured before" } dd { (balance(pending.amount.asset, pending.posted.into())) } }
        (metadata(&asked.metadata))
    };
    let fields = &[("id", key.as_str()), ("hold", id.as_str()), ("how", "post"), ("amount", amount.as_str())];
    let body = review.draw(&visitor, &details, &Confirmation { action: "/end", fields, label, back: ("Cancel", back) });
    Ok(page(&visitor, section, title, &body).into_response())
}

async fn end(Submitted(visitor, form): Submitted<EndForm>) -> Result<Redirect, ErrorPage> {
    let (key, id) = (request_id(&form.id)?, request_id(&form.hold)?);
    let hold = visitor.caller.hold(&id).await?;
    let held = hold.pending.amount;
    let amount = form.amount.map(|amount| read(&amount, held.asset)).transpose()?;
    let step = match (form.how.as_str(), amount) {
        ("post", Some(reviewed)) if hold.pending.is_open() && reviewed != held => {
            return Ok(Redirect::to(&url("/holds/review", &[("hold", id.as_str()), ("seen", &plain(reviewed))])));
        }
        // The amount is stated, so a change after the check above cannot alter what moves.
        ("post", amount) => capture(&id, amount),
        _ => NewStep::Void { hold: id.to_string() },
    };
    Write::of(&visitor.caller, key, None, &[step], Form::Single).await?.send().await?;
    Ok(Redirect::to(&url("/request", &[("id", id.as_str())])))
}

fn capture(hold: &RequestId, amount: Option<Money>) -> NewStep {
    let amount = amount.map(|amount| Amount(plain(amount)));
    NewStep::Post { hold: hold.to_string(), amount, asset: None, memo: String::new(), is_final: None }
}

/// An amount as a form carries it.
fn plain(amount: Money) -> String {
    amount.asset.show(amount.into())
}
