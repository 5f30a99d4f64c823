//! The list of accounts.

mod account;
mod freeze;
mod open;
mod statement;

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::AccountQuery;
use raftbank_client::ledger::Totals;
use raftbank_client::{AccountPage, Consistency};
use serde::Deserialize;

use crate::app::App;
use crate::problem::Problem;
use crate::ui::shared::amounts::{balance, grouped};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::form;
use crate::ui::shared::layout::{account, badge, count, page, url};
use crate::ui::shared::session::Visitor;

/// The page size.
const ROWS_MAX: u32 = 200;

#[derive(Deserialize)]
struct AccountsParams {
    /// A part of the name.
    #[serde(default)]
    find: String,
    /// The cursor: the last name on the previous page.
    #[serde(default)]
    after: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new()
        .route("/accounts", get(list))
        .route("/account", get(account::show))
        .merge(form::routes::<open::Open>())
        .merge(form::routes::<freeze::Freeze>())
        .merge(statement::router())
}

async fn list(
    State(app): State<Arc<App>>,
    visitor: Visitor,
    Params(AccountsParams { find, after }): Params<AccountsParams>,
) -> Result<Markup, Problem> {
    let rights = &visitor.caller.token.rights;
    let query = AccountQuery { after, contains: find.trim().to_owned(), limit: ROWS_MAX, ..AccountQuery::default() };
    let found = app.accounts(query.clone(), rights).await?;
    let totals = totals(&visitor, query, &found).await?;
    let body = html! {
        section.card {
            form.inline {
                label { "Name contains" input name="find" value=(find); }
                button { "Filter" }
                @if rights.may_open() { a.button href="/open" { "Open an account" } }
            }
            @if found.rows.is_empty() { p.faint { "No matching accounts." } } @else { (totals) (table(&visitor, &found)) }
            @if let Some((last, _)) = found.rows.last() && found.more > 0 {
                p {
                    a href=(url("/accounts", &[("find", &find), ("after", last.as_str())])) { "Next" }
                    " (" (grouped(&found.more.to_string())) " more)"
                }
            }
        }
    };
    Ok(page(&visitor, "/accounts", "Accounts", &body))
}

/// The total of the accounts that match a query, on this page and all others.
///
/// # Errors
/// No node responds.
pub async fn totals(visitor: &Visitor, query: AccountQuery, page: &AccountPage) -> Result<Markup, Problem> {
    let mut totals = Totals::default();
    if page.more == 0 && query.after.is_empty() {
        for (_, state) in &page.rows {
            totals.add(*state);
        }
    } else {
        let query = AccountQuery { patterns: visitor.caller.token.rights.patterns(), ..query };
        let _turn = visitor.caller.short_read().await?;
        totals = visitor.caller.client().reading(Consistency::AtLeast(page.height)).account_totals(query).await?;
    }
    Ok(html! { dl.figures #total { @for total in totals.rows() { div {
        dt { "Total of " (count(total.accounts, "account")) }
        dd { (balance(total.asset, total.positive + total.negative)) }
    } } } })
}

/// Accounts with their balances.
pub fn table(visitor: &Visitor, AccountPage { rows, frozen, .. }: &AccountPage) -> Markup {
    html! { div.table { table {
        thead { tr { th { "Account" } th.number { "Balance" } } }
        tbody { @for (name, state) in rows { tr {
            th scope="row" {
                (account(visitor, name))
                @if frozen.contains(name) { " " (badge("bad", "Frozen")) }
                @if state.is_closed() { " " (badge("plain", "Closed")) }
            }
            td.number { (balance(state.asset, state.balance)) }
        } } }
    } } }
}
