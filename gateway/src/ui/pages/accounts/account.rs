//! The page of one account: its balance and state, its statement and its balance proof.

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::account as name;

use super::freeze;
use super::statement::{self, StatementParams};
use crate::problem::Problem;
use crate::ui::pages::proofs::balance_section;
use crate::ui::shared::amounts::{available, balance, grouped};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::or_form;
use crate::ui::shared::layout::{badge, metadata, page, url};
use crate::ui::shared::session::Visitor;

pub async fn show(visitor: Visitor, Params(params): Params<StatementParams>) -> Result<(StatusCode, Markup), Problem> {
    let account = name(params.name.trim())?;
    visitor.caller.see(&account)?;
    let mut status = StatusCode::OK;
    let statement = statement::sections(&visitor, &account, &params).await;
    let statement = or_form(statement, &mut status, "Statement", |mistake| params.form(None, Some(mistake)))?;
    let client = visitor.caller.client();
    let raftbank_client::AccountDetails { balance: now, is_frozen, metadata: described } =
        client.account_details(&account, false).await.map_err(|error| Problem::from(error).of_lookup())?;
    let asset = now.state.asset;
    let is_closed = now.state.is_closed();
    let body = html! {
        @if is_frozen && !is_closed {
            p.says.bad role="status" { "This account is frozen. Money can come in, but only a forced payment can leave it." }
        }
        section.card {
            div.row {
                p.big {
                    (balance(asset, now.state.balance))
                    @if is_closed { " " (badge("plain", "Closed")) @if is_frozen { " " (badge("bad", "Frozen")) } }
                }
                @if visitor.caller.token.rights.pays_from(&account) && !is_frozen && !is_closed {
                    a.button href=(url("/pay", &[("from", account.as_str())])) { "New transfer" }
                }
                @if !is_closed && !account.is_world() { (freeze::button(&visitor, &account, is_frozen)) }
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
        (balance_section(account.as_str(), "", None))
    };
    Ok((status, page(&visitor, "/accounts", account.as_str(), &body)))
}
