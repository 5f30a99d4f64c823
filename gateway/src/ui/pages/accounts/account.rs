//! The page of one account: its balance and state, freezing it, its statement and its balance proof.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Redirect;
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::ledger::{Account, Operation};
use raftbank_client::{account as name, request_id};
use serde::Deserialize;

use super::statement::{self, StatementParams};
use crate::api::write;
use crate::app::App;
use crate::ui::pages::proofs::balance_section;
use crate::ui::shared::amounts::{available, balance, grouped};
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::form_id::fresh_id;
use crate::ui::shared::layout::{badge, guard, hidden, metadata, page, url};
use crate::ui::shared::session::{Submitted, Visitor};

#[derive(Deserialize)]
struct Freeze {
    id: String,
    account: String,
    /// `true` to freeze it, `false` to lift the freeze.
    frozen: bool,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/account", get(show)).route("/freeze", post(freeze))
}

async fn show(visitor: Visitor, Query(params): Query<StatementParams>) -> Result<Markup, ErrorPage> {
    // First, because it checks that the visitor may see the account.
    let statement = statement::sections(&visitor, &params).await?;
    let client = visitor.caller.client();
    let account = name(&params.name)?;
    let raftbank_client::AccountDetails { balance: now, is_frozen, metadata: described } =
        client.account_details(&account, false).await.map_err(ErrorPage::of_lookup)?;
    let asset = now.state.asset;
    let is_closed = now.state.is_closed();
    let body = html! {
        @if is_frozen {
            p.says.bad role="status" { "This account is frozen. Money can come in, but only a forced payment can leave it." }
        }
        section.card {
            div.row {
                p.big { (balance(asset, now.state.balance)) @if is_closed { " " (badge("plain", "Closed")) } }
                @if visitor.caller.token.rights.pays_from(&account) && !is_frozen && !is_closed {
                    a.button href=(url("/pay", &[("from", account.as_str())])) { "New transfer" }
                }
                @if !is_closed && !account.is_world() { (freeze_button(&visitor, &account, is_frozen)) }
            }
            dl {
                @if is_frozen { dt { "Available" } dd { (balance(asset, 0)) } }
                @else if now.available() != now.state.balance { dt { "Available" } dd { (available(asset, now.spending_limit())) } }
                @if now.held != 0 {
                    dt { "On hold" }
                    dd { (balance(asset, now.held)) " · " a href={ "/holds?account=" (account) } { "View holds" } }
                }
                @if now.state.overdraft() != 0 && !is_closed {
                    dt { "Overdraft limit" } dd { (grouped(&asset.show_overdraft(now.state.overdraft()))) }
                }
                @if visitor.caller.token.rights.sees_all() { (metadata(&described)) }
            }
        }
        (statement)
        (balance_section(&account))
    };
    Ok(page(&visitor, "/accounts", &params.name, &body))
}

fn freeze_button(visitor: &Visitor, account: &Account, is_frozen: bool) -> Markup {
    html! { @if visitor.caller.token.rights.may_operate(account) {
        form method="post" action="/freeze" {
            (guard(visitor))
            (hidden(&[("id", &fresh_id(visitor)), ("account", account.as_str())]))
            button name="frozen" value=(!is_frozen) { @if is_frozen { "Unfreeze" } @else { "Freeze" } }
        }
    } }
}

async fn freeze(Submitted(visitor, Freeze { id, account, frozen }): Submitted<Freeze>) -> Result<Redirect, ErrorPage> {
    let to = url("/account", &[("name", &account)]);
    let account = name(&account)?;
    let operation = if frozen { Operation::Freeze { account } } else { Operation::Unfreeze { account } };
    write::Write::control(&visitor.caller, request_id(&id)?, operation)?.send().await?;
    Ok(Redirect::to(&to))
}
