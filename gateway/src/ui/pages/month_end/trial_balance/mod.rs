//! The trial balance at a date: by asset and account prefix with subtotals, or every account as CSV.

mod groups;

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::api::When;
use raftbank_client::ledger::{Account, AccountState, Asset, Day};
use raftbank_client::text::{BOM, text_cell, write_row};
use raftbank_client::{Calendar, ScanAt, ScannedAccount};
use serde::Deserialize;

use self::groups::{Section, Sections, Subtotal};
use crate::app::App;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::streaming::{Download, Spool};
use crate::ui::shared::amounts::number;
use crate::ui::shared::document::download;
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::layout::{account_between, badge, count, url};
use crate::ui::shared::month::{Month, date_field};
use crate::ui::shared::session::Visitor;

/// Selects a trial balance and a page of it.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct TrialBalanceParams {
    /// The start of the turnover on the same page, which links keep.
    pub from: String,
    /// By default, the end of last month.
    at: String,
    /// Only the accounts whose names start with this.
    under: String,
    /// Only the accounts of the asset with this code.
    asset: String,
    /// The page starts after this account.
    after: String,
}

impl TrialBalanceParams {
    /// The first day of the page's period: by default, the start of the last day's month.
    ///
    /// # Errors
    /// `bad_range`.
    pub fn first_day(&self, last: Day) -> Result<Day, Problem> {
        Ok(date_field(&self.from)?.unwrap_or(Month::of(last).days().0))
    }
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/trial-balance.csv", get(csv))
}

/// The day of the trial balance, and its section of the month-end page.
///
/// # Errors
/// The visitor may not see all accounts, a parameter is invalid, or no node responds.
pub async fn section(visitor: &Visitor, params: &TrialBalanceParams) -> Result<(Day, Markup), Problem> {
    let under = params.under.trim();
    let selected = raftbank_client::prefix(if under.is_empty() { "*" } else { under })?;
    let prefix = selected.start().as_str();
    let only = params.asset.as_str();
    let mut sections = Sections::new(prefix, &params.after);
    let add = |ScannedAccount { account, state, .. }| {
        if selected.matches(&account) && (only.is_empty() || state.asset.code() == only) {
            sections.add(account, state);
        }
    };
    let day = scan(&visitor.caller, &visitor.calendar, &params.at, add).await?;
    let first = params.first_day(day)?;
    let account = |name: &Account| account_between(visitor, name, Some(first), day);
    let at = day.to_string();
    let link = |under: &str, asset: &str, after: &str| {
        url("/month-end", &[("from", &params.from), ("at", &at), ("under", under), ("asset", asset), ("after", after)])
            + "#trial-balance"
    };
    let parents = prefix.match_indices(':').map(|(colon, _)| &prefix[..=colon]).filter(|parent| *parent != prefix);
    let markup = html! { section.card #trial-balance {
        div.row {
            h2 { "Trial balance at the end of " time { (day) } }
            a href=(url("/trial-balance.csv", &[("at", &at)])) { "Download CSV" }
        }
        form.inline action="/month-end#trial-balance" {
            label { "Date" input type="date" name="at" value=(day); }
            label { "Prefix" input name="under" value=(under) maxlength="65" autocapitalize="off"; }
            button { "Show" }
        }
        @if !prefix.is_empty() || !only.is_empty() { p.name {
            a href=(link("", "", "")) { "All accounts" }
            @for parent in parents { " › " a href=(link(parent, only, "")) { (parent) "*" } }
            @if !prefix.is_empty() { " › " (selected.patterns().join(" and ")) }
        } }
        @if sections.by_asset.is_empty() { p.faint { "No account had such a name on that day." } } @else {
            div.table { table.trial { @for (asset, section) in &sections.by_asset {
                (rows(account, *asset, section, under, |under, after| link(under, asset.code(), after)))
            } } }
        }
    } };
    Ok((day, markup))
}

/// The rows of one asset. `link` leads to its page under a prefix and after an account.
fn rows(
    account: impl Fn(&Account) -> Markup,
    asset: Asset,
    Section { earlier, groups, later, total, last }: &Section,
    prefix: &str,
    link: impl Fn(&str, &str) -> String,
) -> Markup {
    let code = if asset.is_none() { "Units" } else { asset.code() };
    let row = |class: &str, head: Markup, sum: Subtotal| {
        html! { tr class=(class) {
            th scope="row" { (head) }
            @for units in [sum.positive, sum.negative] { td.number.wide { @if units != 0 { (number(asset, units)) } } }
            td.number { (number(asset, sum.positive + sum.negative)) }
        } }
    };
    let single = |class: &str, (name, state): &(Account, AccountState)| {
        let head = html! { (account(name)) @if state.is_closed() { " " (badge("plain", "Closed")) } };
        row(class, head, Subtotal::of(state.balance))
    };
    let subtotal = |class: &str, head: Markup, sum: Subtotal| {
        row(class, html! { (head) " " span.faint { (count(sum.accounts, "account")) } }, sum)
    };
    html! { tbody {
        tr.asset {
            th scope="rowgroup" { (code) }
            th.number.wide scope="col" { "Positive" }
            th.number.wide scope="col" { "Negative" }
            th.number scope="col" { "Balance" }
        }
        @if earlier.accounts > 0 { (subtotal("paged", html! { a href=(link(prefix, "")) { "Earlier" } }, *earlier)) }
        @for group in groups {
            @if let [only] = &group.listed[..] { (single("single", only)) } @else {
                (subtotal("group", html! { a.name href=(link(&group.prefix, "")) { (group.prefix) "*" } }, group.sum))
                @for member in &group.listed { (single("member", member)) }
            }
        }
        @if later.accounts > 0 {
            @let next = link(prefix, last.as_ref().map_or("", Account::as_str));
            (subtotal("paged", html! { a href=(next) { "Next" } }, *later))
        }
        (subtotal("total", html! { "Total " (code) }, *total))
    } }
}

/// Calls `each` with the rows of the trial balance, in name order, and returns its day.
async fn scan(
    caller: &Caller,
    calendar: &Calendar,
    at: &str,
    each: impl FnMut(ScannedAccount),
) -> Result<Day, Problem> {
    caller.see_all()?;
    let this_month = Month::of(calendar.today());
    let last_month = this_month.before().unwrap_or(this_month);
    let day = date_field(at)?.unwrap_or(last_month.days().1);
    if calendar.until_now(When::Day(day.number())) != When::Day(day.number()) {
        return Err(Problem::usage("bad_range", format!("{day} is in the future; choose today or an earlier day")));
    }
    let client = caller.client();
    let _place = caller.long_read().await?;
    client.catch_up().await?;
    client.scan_accounts(ScanAt::Past(When::Day(day.number())), |_, _| {}, each).await?;
    Ok(day)
}

async fn csv(visitor: Visitor, Query(params): Query<TrialBalanceParams>) -> Result<Response, ErrorPage> {
    let sending = Download::admit(visitor.caller)?;
    let mut spool = Spool::default();
    let mut line = String::new();
    let add = |ScannedAccount { account, state, .. }| {
        line.clear();
        write_row(&mut line, &[&*text_cell(account.as_str()), &state.asset.show(state.balance), state.asset.code()]);
        spool.push(&line);
    };
    let day = scan(sending.caller(), &visitor.calendar, &params.at, add).await?;
    let body = sending.respond(format!("{BOM}account,balance,asset\n").into(), spool.into_pieces()).await?;
    Ok(download(&format!("trial-balance-{day}.csv"), body))
}
