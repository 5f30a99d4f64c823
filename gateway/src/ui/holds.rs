//! Open holds, the queue of those that await approval, and the buttons that end them.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Redirect;
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::ledger::{Account, Operation, Pending, RequestId};
use raftbank_client::{account as name, request_id};
use serde::Deserialize;

use super::activity::parties;
use super::amounts::money;
use super::error_page::ErrorPage;
use super::form_id::fresh_id;
use super::layout::{account, badge, guard, hidden, note, page, time, url};
use super::session::{Submitted, Visitor};
use crate::api::holds::open_holds;
use crate::api::{lookup, write};
use crate::app::App;
use crate::problem::Problem;
use crate::rights::Hold;
use crate::tokens::Token;

/// The page size. Each hold's memo costs a read of the block that placed it.
const ROWS_MAX: usize = 50;
/// The most responses of a node, of up to 1,000 holds each, that are searched for one page of approvals.
const REPLIES_MAX: usize = 50;

#[derive(Deserialize)]
struct HoldsParams {
    /// Only holds from or to this account.
    #[serde(default)]
    account: String,
    /// The cursor: expiry and id of the last hold on the previous page.
    ms: Option<u64>,
    #[serde(default)]
    id: String,
}

#[derive(Deserialize)]
struct EndForm {
    id: String,
    hold: String,
    /// `post` or `void`.
    how: String,
}

/// One page of holds with their memos.
struct Listing {
    rows: Vec<(RequestId, Pending, String)>,
    next: Option<(u64, String)>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/holds", get(list)).route("/approvals", get(approvals)).route("/end", post(end))
}

async fn list(
    visitor: Visitor,
    Query(HoldsParams { account: of, ms, id }): Query<HoldsParams>,
) -> Result<Markup, ErrorPage> {
    let of = if of.is_empty() { None } else { Some(name(&of)?) };
    if let Some(of) = &of {
        visitor.caller.see(of)?;
    }
    let Listing { rows, next } = listing(&visitor, of.as_ref(), ms.map(|ms| (ms, id)), |_| true).await?;
    let body = html! {
        section.card {
            @if let Some(of) = &of {
                p { "Showing holds of " (account(&visitor, of)) ". " a href="/holds" { "Show all" } }
            }
            @if rows.is_empty() { p.faint { "No open holds." } } @else {
                div.table { table.holds {
                    thead { tr { th { "Details" } th.number { "Amount" } th { "Expires" } } }
                    tbody { @for (id, hold, memo) in &rows { tr {
                        td.name {
                            (parties(&visitor, &hold.from, &hold.to))
                            @if hold.not_by.is_some() { " " (badge("open", "Awaiting approval")) }
                            (note(id.as_str(), memo))
                        }
                        td.number { (money(hold.amount)) }
                        td data-label="Expires" { (time(hold.expires_ms)) }
                    } } }
                } }
            }
            (next_link("/holds", of.as_ref().map_or("", Account::as_str), next))
        }
    };
    Ok(page(&visitor, "/holds", "Holds", &body))
}

async fn approvals(
    visitor: Visitor,
    Query(HoldsParams { ms, id, .. }): Query<HoldsParams>,
) -> Result<Markup, ErrorPage> {
    let Listing { rows, next } = listing(&visitor, None, ms.map(|ms| (ms, id)), |hold| hold.not_by.is_some()).await?;
    let mut buttons = Vec::new();
    for (id, hold, _) in &rows {
        let hold = Hold { is_own: visitor.caller.created(id, hold).await?, pending: hold.clone() };
        buttons.push(actions(&visitor, id, &hold, true));
    }
    let body = html! {
        @if !rows.is_empty() {
            p.faint { "Four-eyes holds that need a second person. The first to expire is at the top." }
        } @else if next.is_some() {
            p.says { "None of the holds searched so far awaits approval. There are more to search." }
        } @else {
            p.says { "Nothing awaits approval." }
        }
        @for ((id, hold, memo), buttons) in rows.iter().zip(&buttons) {
            article.card.approval {
                div.name {
                    h2 { (money(hold.amount)) }
                    p { (parties(&visitor, &hold.from, &hold.to)) }
                    (note(id.as_str(), memo))
                    p.faint {
                        @if let Some(by) = &hold.not_by { "Requested by " (by) " · " }
                        "expires " (time(hold.expires_ms))
                    }
                }
                (buttons)
            }
        }
        (next_link("/approvals", "", next))
    };
    Ok(page(&visitor, "/approvals", "Approvals", &body))
}

fn next_link(path: &str, account: &str, next: Option<(u64, String)>) -> Markup {
    html! { @if let Some((ms, id)) = next {
        p { a href=(url(path, &[("account", account), ("ms", &ms.to_string()), ("id", &id)])) { "Next" } }
    } }
}

async fn listing(
    visitor: &Visitor,
    of: Option<&Account>,
    mut next: Option<(u64, String)>,
    is_wanted: impl Fn(&Pending) -> bool,
) -> Result<Listing, Problem> {
    let mut holds = Vec::new();
    for _ in 0..REPLIES_MAX {
        let reply = open_holds(&visitor.caller, of, next).await?;
        holds.extend(reply.rows.into_iter().filter(|(_, hold)| is_wanted(hold)));
        next = reply.next;
        if next.is_none() || holds.len() > ROWS_MAX {
            break;
        }
    }
    if holds.len() > ROWS_MAX {
        holds.truncate(ROWS_MAX);
        next = holds.last().map(|(id, hold)| (hold.expires_ms, id.to_string()));
    }
    let mut placed = visitor.caller.client().placed_holds(holds.iter().map(|(id, _)| id.clone()).collect()).await?;
    let with_memo = |(id, hold)| {
        let memo = placed.remove(&id).map(|placed| placed.memo).unwrap_or_default();
        (id, hold, memo)
    };
    let rows = holds.into_iter().map(with_memo).collect();
    Ok(Listing { rows, next })
}

async fn end(Submitted(visitor, EndForm { id, hold, how }): Submitted<EndForm>) -> Result<Redirect, ErrorPage> {
    let (id, pending) = (request_id(&id)?, request_id(&hold)?);
    let hold = lookup::hold(&visitor.caller, &pending).await?;
    let to = format!("/request?id={pending}");
    let operation = match how.as_str() {
        "post" => Operation::Post { pending, amount: None, memo: String::new() },
        _ => Operation::Void { pending },
    };
    write::send(&visitor.caller, id, None, operation, Some(&hold)).await?;
    Ok(Redirect::to(&to))
}

/// The buttons that end a hold, if it is open and the visitor may. In a list, their names include its id.
pub fn actions(visitor: &Visitor, id: &RequestId, hold: &Hold, is_listed: bool) -> Markup {
    let Token { name, rights, .. } = &*visitor.caller.token;
    let check = |operation| rights.check(&operation, Some(hold));
    let post = check(Operation::Post { pending: id.clone(), amount: None, memo: String::new() });
    let is_own = hold.pending.not_by.as_ref() == Some(name);
    let (accept, refuse) = match hold.pending.not_by {
        None => ("Capture", "Void"),
        Some(_) => ("Approve", if is_own { "Withdraw" } else { "Reject" }),
    };
    let choices = [
        ("post", accept, "main", !is_own && post.is_ok()),
        ("void", refuse, "", check(Operation::Void { pending: id.clone() }).is_ok()),
    ];
    html! { @if hold.pending.is_open() { div.row {
        @for (how, label, class, _) in choices.into_iter().filter(|choice| choice.3) {
            form method="post" action="/end" {
                (guard(visitor))
                (hidden(&[("id", &fresh_id(visitor)), ("hold", id.as_str()), ("how", how)]))
                button.(class) aria-label=[is_listed.then(|| format!("{label} {id}"))] { (label) }
            }
        }
        @if is_own {
            p.faint { "You requested this, so someone else must approve it." }
        } @else if let Err(denied) = &post && choices[1].3 {
            p.faint.sentence { (denied) "." }
        }
    } } }
}
