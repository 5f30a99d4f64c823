//! Capturing and voiding a hold. A capture or an approval is reviewed first, and moves exactly the amount that the
//! review showed.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::ledger::{Balance, Money, Pending, RelatedHold, RequestId};
use raftbank_client::money::read;
use raftbank_client::{Form, request_id};
use serde::Deserialize;

use crate::api::lookup;
use crate::api::write::Write;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::{Denied, Hold};
use crate::tokens::Token;
use crate::ui::shared::activity::parties;
use crate::ui::shared::amounts::{balance, money, ungrouped};
use crate::ui::shared::error_page::{ErrorPage, problem_alert};
use crate::ui::shared::form_id::{FormId, fresh_id};
use crate::ui::shared::layout::{guard, hidden, metadata, page, request, time, url};
use crate::ui::shared::review::{Confirmation, Review};
use crate::ui::shared::session::{Submitted, Visitor};

#[derive(Deserialize)]
struct ReviewParams {
    hold: String,
    /// The amount that was held when the visitor last saw the hold.
    seen: Option<String>,
    /// The amount to capture, as it was typed. By default, all that is held.
    amount: Option<String>,
    /// Keep the rest on hold, instead of releasing it.
    #[serde(default)]
    keep: bool,
}

#[derive(Deserialize)]
struct CancelParams {
    hold: String,
}

#[derive(Deserialize)]
struct EndForm {
    id: String,
    hold: String,
    /// `post` or `void`.
    how: String,
    /// The reviewed amount of a post. Forms of earlier releases have none.
    amount: Option<String>,
    /// The amount that was on hold at the review, if only a part of it is captured.
    held: Option<String>,
    #[serde(default)]
    keep: bool,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/holds/review", get(review)).route("/holds/cancel", get(cancel)).route("/end", post(end))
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
        Some(_) => ("Approve", if is_own { "Cancel request" } else { "Reject" }),
    };
    let named = |label: &str| is_listed.then(|| format!("{label} {id}"));
    html! { @if hold.pending.is_open() { div.row {
        @if post.is_ok() && !is_own { form action="/holds/review" {
            (hidden(&[("hold", id.as_str()), ("seen", &plain(hold.pending.amount))]))
            button.main aria-label=[named(accept)] { (accept) }
        } }
        @if may_void && is_own { form action="/holds/cancel" {
            (hidden(&[("hold", id.as_str())]))
            button aria-label=[named(refuse)] { (refuse) }
        } } @else if may_void { form method="post" action="/end" {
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

/// Asks whoever has requested an approval whether to take it back.
async fn cancel(visitor: Visitor, Query(params): Query<CancelParams>) -> Result<Response, ErrorPage> {
    let id = request_id(&params.hold)?;
    let hold = visitor.caller.hold(&id).await?;
    let own_page = url("/request", &[("id", id.as_str())]);
    if !hold.pending.is_open() || hold.pending.not_by.is_none() {
        return Ok(Redirect::to(&own_page).into_response());
    }
    visitor.caller.token.rights.check_void(&hold).map_err(|denied| visitor.caller.deny(denied))?;
    let body = html! { section.card.narrow {
        div { p.big { (money(hold.pending.amount)) } p { (parties(&visitor, &hold.pending.from, &hold.pending.to)) } }
        p { "This payment will not be made, and its funds are released. To pay later, you need a new request." }
        form.row method="post" action="/end" {
            (guard(&visitor))
            (hidden(&[("id", &fresh_id(&visitor)), ("hold", id.as_str()), ("how", "void")]))
            button.main { "Cancel request" }
            a href=(own_page) { "Keep it" }
        }
    } };
    Ok(page(&visitor, "/approvals", "Cancel this request?", &body).into_response())
}

/// Every capture changes what is held, which its confirmation checks. So unlike a payment's form, this one needs no key
/// in its URL.
async fn review(visitor: Visitor, Query(params): Query<ReviewParams>) -> Result<Response, ErrorPage> {
    let caller = &visitor.caller;
    let id = request_id(&params.hold)?;
    let hold = caller.hold(&id).await?;
    let own_page = url("/request", &[("id", id.as_str())]);
    let pending = &hold.pending;
    if !pending.is_open() {
        return Ok(Redirect::to(&own_page).into_response());
    }
    let (title, label, section, back) = match pending.not_by {
        Some(_) => ("Review approval", "Confirm approval", "/approvals", "/approvals"),
        None => ("Review capture", "Confirm capture", "/holds", own_page.as_str()),
    };
    let key = fresh_id(&visitor);
    let typed = params.amount.as_deref().map(ungrouped).filter(|typed| !typed.is_empty());
    // An approver says yes or no to what was requested.
    let choice = html! { @if pending.not_by.is_none() { (part_form(&id, pending, typed.as_deref(), params.keep)) } };
    let reviewed = async {
        let amount = typed.as_deref().map_or(Ok(pending.amount), |typed| typed_amount(typed, pending))?;
        let keep = params.keep && amount != pending.amount;
        let write =
            Write::of(caller, request_id(&key)?, None, &[capture(&id, Some(amount), keep)], Form::Single).await?;
        Ok::<_, Problem>((Review::of(&visitor, &write).await?, amount, keep))
    };
    let (mut review, amount, keep) = match reviewed.await {
        Ok(reviewed) => reviewed,
        Err(problem) => {
            let body = html! {
                (problem_alert(&problem))
                p { "Hold " (request(id.as_str())) " was not captured." }
                @if typed.is_some() || problem.code() != StatusCode::FORBIDDEN { (choice) }
            };
            return Ok((problem.code(), page(&visitor, section, title, &body)).into_response());
        }
    };
    let rest = Balance::from(pending.amount) - Balance::from(amount);
    if let Some(seen) = params.seen.and_then(|seen| read(&seen, pending.amount.asset).ok())
        && seen != pending.amount
    {
        let seen = money(seen);
        let now = money(pending.amount);
        review.warnings.insert(0, format!("the amount on hold has changed from {seen} to {now} since you saw it"));
    }
    let placing = lookup::found(caller, &id).await?;
    let asked = &placing.entry.request;
    let asked_ms = placing.block.header.time_ms;
    review.holds.extend(RelatedHold::placed_by(&placing.entry, &id, asked_ms));
    let details = html! {
        dt { "Hold" } dd { (request(id.as_str())) }
        @if let Some(by) = &asked.by { dt { "Requested by" } dd { (by) } }
        dt { "Requested" } dd { (time(&visitor, asked_ms)) }
        dt { "Expires" } dd { (time(&visitor, pending.expires_ms)) }
        @if pending.posted > 0 { dt { "Captured before" } dd { (balance(pending.amount.asset, pending.posted.into())) } }
        @if rest > 0 { dt { @if keep { "Stays on hold" } @else { "Released" } } dd { (balance(amount.asset, rest)) } }
        (metadata(&asked.metadata))
    };
    let [amount, held] = [amount, pending.amount].map(plain);
    let mut fields = vec![("id", key.as_str()), ("hold", id.as_str()), ("how", "post"), ("amount", amount.as_str())];
    if rest > 0 {
        fields.push(("held", held.as_str()));
    }
    if keep {
        fields.push(("keep", "true"));
    }
    let confirmation = Confirmation { action: "/end", fields: &fields, label, back: ("Cancel", back) };
    let body = html! { (review.draw(&visitor, &details, &confirmation)) (choice) };
    Ok(page(&visitor, section, title, &body).into_response())
}

fn typed_amount(typed: &str, hold: &Pending) -> Result<Money, Problem> {
    if let Some(doubt) = Amount::Typed(typed.to_owned()).doubt(hold.amount.asset) {
        return Err(doubt.into());
    }
    Ok(read(typed, hold.amount.asset)?)
}

/// The form that leads to the review of another amount.
fn part_form(id: &RequestId, hold: &Pending, typed: Option<&str>, keep: bool) -> Markup {
    html! { form.card.narrow action="/holds/review" { div.fields {
        h2 { "Capture a part" }
        (hidden(&[("hold", id.as_str()), ("seen", &plain(hold.amount))]))
        label {
            span { "Amount " span.faint { "(up to " (money(hold.amount)) ")" } }
            input name="amount" value=[typed] required inputmode="decimal" autocomplete="off";
        }
        label.tick { input type="checkbox" name="keep" value="true" checked[keep]; "Keep the rest on hold" }
        button { "Review" }
    } } }
}

async fn end(Submitted(visitor, form): Submitted<EndForm>) -> Result<Redirect, ErrorPage> {
    let key = request_id(&form.id)?;
    let id = request_id(&form.hold)?;
    let own_page = Redirect::to(&url("/request", &[("id", id.as_str())]));
    let hold = visitor.caller.hold(&id).await?;
    let held = hold.pending.amount;
    let amount = form.amount.as_deref().map(|amount| read(amount, held.asset)).transpose()?;
    let seen = form.held.map(|seen| read(&seen, held.asset)).transpose()?.or(amount);
    let step = match (form.how.as_str(), seen) {
        ("post", Some(seen)) if hold.pending.is_open() && seen != held => {
            // This very form has changed it, if it is sent twice.
            if FormId::resolve(&visitor, key.as_str()).await.is_done {
                return Ok(own_page);
            }
            let part = if amount == Some(seen) { String::new() } else { form.amount.unwrap_or_default() };
            let keep = if form.keep { "true" } else { "" };
            let query = [("hold", id.as_str()), ("seen", &plain(seen)), ("amount", &part), ("keep", keep)];
            return Ok(Redirect::to(&url("/holds/review", &query)));
        }
        // The amount is stated, so a change after the check above cannot alter what moves.
        ("post", _) => capture(&id, amount, form.keep),
        _ => NewStep::Void { hold: id.to_string() },
    };
    Write::of(&visitor.caller, key, None, &[step], Form::Single).await?.send().await?;
    Ok(own_page)
}

fn capture(hold: &RequestId, amount: Option<Money>, keep: bool) -> NewStep {
    let amount = amount.map(|amount| Amount::Text(plain(amount)));
    NewStep::Post { hold: hold.to_string(), amount, asset: None, memo: String::new(), is_final: keep.then_some(false) }
}

/// An amount as a form carries it.
fn plain(amount: Money) -> String {
    amount.asset.show(amount.into())
}
