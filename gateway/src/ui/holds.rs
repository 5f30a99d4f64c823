//! Money that is held: who waits for it, and who may pay or free it.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Redirect;
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::ledger::{Operation, Pending, PendingStatus, RequestId};
use raftbank_client::{account as name, request_id};
use serde::Deserialize;

use super::error_page::ErrorPage;
use super::form_id::fresh_id;
use super::layout::{account, guard, note, page, time};
use super::session::{Sent, Visitor};
use crate::api::holds::{held, open_holds};
use crate::api::write;
use crate::app::App;
use crate::tokens::Token;

#[derive(Deserialize)]
struct Which {
    /// Only those from or to this account.
    #[serde(default)]
    account: String,
    /// `next` of the page before.
    ms: Option<u64>,
    #[serde(default)]
    id: String,
}

#[derive(Deserialize)]
struct End {
    id: String,
    hold: String,
    /// `post` or `void`.
    how: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/holds", get(all)).route("/end", post(end))
}

async fn all(visitor: Visitor, Query(Which { account: of, ms, id }): Query<Which>) -> Result<Markup, ErrorPage> {
    let of = if of.is_empty() { None } else { Some(name(&of)?) };
    if let Some(of) = &of {
        visitor.caller.see(of)?;
    }
    let held = open_holds(&visitor.caller, of.as_ref(), ms.map(|ms| (ms, id))).await?;
    let body = html! {
        section.card {
            @if let Some(of) = &of { p { "Showing holds of " (account(of.as_str())) ". " a href="/holds" { "Show all" } } }
            @if held.rows.is_empty() { p.faint { "No open holds." } } @else {
                div.table { table.holds {
                    thead { tr { th { "Details" } th.number { "Amount" } th { "Expires" } } }
                    tbody { @for (id, pending) in &held.rows { tr {
                        td.name {
                            (account(pending.from.as_str())) " → " (account(pending.to.as_str()))
                            (note(id.as_str(), ""))
                        }
                        td.number { (pending.amount) }
                        td data-label="Expires" {
                            (time(pending.expires_ms))
                            @if let Some(by) = &pending.not_by { span.faint { "requested by " (by) } }
                        }
                    } } }
                } }
            }
            @if let Some((ms, id)) = &held.next {
                @let of = of.as_ref().map_or("", |of| of.as_str());
                p { a href={ "/holds?account=" (of) "&ms=" (ms) "&id=" (id) } { "Next" } }
            }
        }
    };
    Ok(page(&visitor, "/holds", "Holds", &body))
}

async fn end(Sent(visitor, End { id, hold, how }): Sent<End>) -> Result<Redirect, ErrorPage> {
    let (id, pending) = (request_id(&id)?, request_id(&hold)?);
    let hold = held(&visitor.caller, &pending).await?;
    let to = format!("/request?id={pending}");
    let operation = match how.as_str() {
        "post" => Operation::Post { pending, amount: None, memo: String::new() },
        _ => Operation::Void { pending },
    };
    write::send(&visitor.caller, id, None, operation, Some(&hold)).await?;
    Ok(Redirect::to(&to))
}

/// The buttons that end a hold, if it is open and the visitor may.
pub fn actions(visitor: &Visitor, id: &RequestId, pending: &Pending) -> Markup {
    let Token { name, rights, .. } = &*visitor.caller.token;
    let check = |operation| rights.check_as(name, &operation, Some(pending));
    let post = check(Operation::Post { pending: id.clone(), amount: None, memo: String::new() });
    let is_own = pending.not_by.as_ref() == Some(name);
    let ways = [
        ("post", "Post hold", "main", !is_own && post.is_ok()),
        ("void", "Void hold", "", check(Operation::Void { pending: id.clone() }).is_ok()),
    ];
    html! { @if pending.status == PendingStatus::Pending {
        section.card {
            @if is_own {
                p { "You created this four-eyes hold, so someone else must approve it." }
            } @else if let Err(denied) = &post {
                p { "You cannot post this hold: " (denied) "." }
            }
            div.row { @for (how, label, class, _) in ways.into_iter().filter(|way| way.3) {
                form method="post" action="/end" {
                    (guard(visitor))
                    input type="hidden" name="id" value=(fresh_id(visitor));
                    input type="hidden" name="hold" value=(id);
                    input type="hidden" name="how" value=(how);
                    button.(class) { (label) }
                }
            } }
        }
    } }
}
