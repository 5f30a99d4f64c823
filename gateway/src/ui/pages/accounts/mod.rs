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
use raftbank_client::{AccountPage, Consistency, balance_range};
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
    /// The lowest balance.
    #[serde(default)]
    min_balance: String,
    /// The highest balance.
    #[serde(default)]
    max_balance: String,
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
    Params(AccountsParams { find, min_balance, max_balance, after }): Params<AccountsParams>,
) -> Result<Markup, Problem> {
    let rights = &visitor.caller.token.rights;
    let [min, max] = [&min_balance, &max_balance].map(|text| Some(text.trim()).filter(|text| !text.is_empty()));
    let rows = match balance_range(min, max) {
        Ok(balances) => {
            let contains = find.trim().to_owned();
            let query = AccountQuery {
                after,
                contains,
                balances,
                limit: ROWS_MAX,
                counts_rest: true,
                ..AccountQuery::default()
            };
            let filter = [("find", &*find), ("min_balance", &min_balance), ("max_balance", &max_balance)];
            rows(&app, &visitor, query, &filter).await?
        }
        Err(error) => html! { p.says.bad role="alert" { (error.message) "." } },
    };
    let body = html! {
        section.card {
            form.inline {
                label { "Name contains" input name="find" value=(find); }
                label { "Balance at least" input name="min_balance" value=(min_balance); }
                label { "Balance at most" input name="max_balance" value=(max_balance); }
                button { "Filter" }
                @if rights.may_open() { a.button href="/open" { "Open an account" } }
            }
            (rows)
        }
    };
    Ok(page(&visitor, "/accounts", "Accounts", &body))
}

/// One page of accounts, with a link to the next that repeats the `filter`.
async fn rows(app: &App, visitor: &Visitor, query: AccountQuery, filter: &[(&str, &str)]) -> Result<Markup, Problem> {
    let found = app.accounts(query.clone(), &visitor.caller.token.rights).await?;
    let totals = totals(visitor, query, &found).await?;
    Ok(html! {
        @if found.rows.is_empty() { p.faint { "No matching accounts." } } @else { (totals) (table(visitor, &found)) }
        @if let Some((last, _)) = found.rows.last() && found.more > 0 {
            p {
                a href=(url("/accounts", &[filter, &[("after", last.as_str())]].concat())) { "Next" }
                " (" (grouped(&found.more.to_string())) " more)"
            }
        }
    })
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
