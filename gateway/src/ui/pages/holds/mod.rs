//! Open holds, and the queue of those that await approval.

pub mod actions;

use std::sync::Arc;

use axum::Router;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::ledger::{Account, HoldList, Pending, RequestId};
use raftbank_client::{Held, account as name};
use serde::Deserialize;

use self::actions::{Capture, Void, buttons};
use crate::api::holds::open_holds;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::Hold;
use crate::ui::shared::activity::hold_parties;
use crate::ui::shared::amounts::{balance, money};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::form;
use crate::ui::shared::layout::{account, badge, note, page, time, url};
use crate::ui::shared::session::Visitor;

/// The page size. Each hold's memo costs a read of the block that placed it.
const ROWS_MAX: usize = 50;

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

/// One page of holds with their memos.
struct Listing {
    rows: Vec<(RequestId, Pending, String)>,
    next: Option<(u64, String)>,
}

pub fn router() -> Router<Arc<App>> {
    Router::new()
        .route("/holds", get(list))
        .route("/approvals", get(approvals))
        .merge(form::routes::<Capture>())
        .merge(form::routes::<Void>())
}

async fn list(
    visitor: Visitor,
    Params(HoldsParams { account: of, ms, id }): Params<HoldsParams>,
) -> Result<Markup, Problem> {
    let of = if of.is_empty() { None } else { Some(name(&of)?) };
    if let Some(of) = &of {
        visitor.caller.see(of)?;
    }
    let Listing { rows, next } = listing(&visitor, of.clone().map(HoldList::Of), ms.map(|ms| (ms, id))).await?;
    let body = html! {
        section.card {
            @if let Some(of) = &of {
                p { "Showing holds of " (account(&visitor, of)) ". " a href="/holds" { "Show all" } }
            }
            @if rows.is_empty() { p.faint { "No open holds." } } @else {
                div.table { table.holds {
                    thead { tr { th { "Details" } th.number { "Amount held" } th { "Expires" } } }
                    tbody { @for (id, hold, memo) in &rows { tr {
                        td.name {
                            (hold_parties(&visitor, hold))
                            @if hold.not_by.is_some() { " " (badge("open", "Awaiting approval")) }
                            (note(id.as_str(), memo))
                        }
                        td.number { (money(hold.amount)) (captured(hold)) }
                        td data-label="Expires" { (time(&visitor, hold.expires_ms)) }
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
    Params(HoldsParams { ms, id, .. }): Params<HoldsParams>,
) -> Result<Markup, Problem> {
    let Listing { rows, next } = listing(&visitor, Some(HoldList::AwaitingApproval), ms.map(|ms| (ms, id))).await?;
    let mut actions = Vec::new();
    for (id, hold, _) in &rows {
        // Rights depend on all payers, and the list has only the visible ones.
        let hold = match visitor.caller.token.rights.sees_all() {
            true => Hold { is_own: visitor.caller.created(id, hold).await?, pending: hold.clone() },
            false => visitor.caller.hold(id).await?,
        };
        actions.push(buttons(&visitor, id, &hold, true));
    }
    let body = html! {
        @if !rows.is_empty() {
            p.faint { "Four-eyes holds that need a second person. The first to expire is at the top." }
        } @else {
            p.says { "Nothing awaits approval." }
        }
        @for ((id, hold, memo), actions) in rows.iter().zip(&actions) {
            article.card.approval {
                div.name {
                    h2 { (money(hold.amount)) " " (captured(hold)) }
                    p { (hold_parties(&visitor, hold)) }
                    (note(id.as_str(), memo))
                    p.faint {
                        @if let Some(by) = &hold.not_by { "Requested by " (by) " · " }
                        "expires " (time(&visitor, hold.expires_ms))
                    }
                }
                (actions)
            }
        }
        (next_link("/approvals", "", next))
    };
    Ok(page(&visitor, "/approvals", "Approvals", &body))
}

/// What partial captures have taken of a hold so far.
fn captured(hold: &Pending) -> Markup {
    html! { @if hold.posted > 0 { span.faint { (balance(hold.amount.asset, hold.posted.into())) " captured" } } }
}

fn next_link(path: &str, account: &str, next: Option<(u64, String)>) -> Markup {
    html! { @if let Some((ms, id)) = next {
        p { a href=(url(path, &[("account", account), ("ms", &ms.to_string()), ("id", &id)])) { "Next" } }
    } }
}

async fn listing(visitor: &Visitor, list: Option<HoldList>, after: Option<(u64, String)>) -> Result<Listing, Problem> {
    let Held { rows: holds, next, .. } = open_holds(&visitor.caller, list.as_ref(), after, ROWS_MAX).await?;
    let mut placed = visitor.caller.client().placed_holds(holds.iter().map(|(id, _)| id.clone()).collect()).await?;
    let with_memo = |(id, hold)| {
        let memo = placed.remove(&id).map(|placed| placed.memo).unwrap_or_default();
        (id, hold, memo)
    };
    let rows = holds.into_iter().map(with_memo).collect();
    Ok(Listing { rows, next })
}
