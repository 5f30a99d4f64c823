//! The trial balance at a date: by asset and account prefix with subtotals, or account by account as CSV.

mod groups;

use axum::response::Response;
use maud::{Markup, html};
use raftbank_client::api::When;
use raftbank_client::ledger::{Account, AccountState, Asset, Day};
use raftbank_client::text::{BOM, text_cell, write_row};
use raftbank_client::{ReportPrefix, ScannedAccount};

use self::groups::{Section, Sections, Subtotal};
use super::ReportParams;
use crate::caller::Caller;
use crate::problem::Problem;
use crate::streaming::{Download, Spool};
use crate::ui::shared::amounts::number;
use crate::ui::shared::document::{download, file_name};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::{Field, InField, Kind, Mistake};
use crate::ui::shared::layout::{account_between, badge, count, hidden, url};
use crate::ui::shared::month::{span, true_end};
use crate::ui::shared::session::Visitor;

/// The form of the section. It keeps what the turnover's form has selected.
pub(super) fn form(params: &ReportParams, last: Day, mistake: Option<&Mistake>) -> Markup {
    html! { form.inline action="/month-end#trial-balance" {
        (hidden(&[("from", &params.from), ("account", &params.account), ("group", &params.group)]))
        (hidden(&[("exclude", &params.exclude)]))
        (Field::new("at", "Date", Kind::Date, &params.at, mistake).or(&last))
        (Field::new("under", "Prefix", Kind::Name, &params.under, mistake))
        button { "Show" }
    } }
}

/// The section of the month-end page.
///
/// # Errors
/// A parameter is invalid, or no node responds.
pub(super) async fn section(visitor: &Visitor, params: &ReportParams) -> Result<Markup, Mistake> {
    let (selected, day) = selection(visitor, params)?;
    let prefix = selected.start().as_str();
    let under = params.under.trim();
    let only = params.asset.as_str();
    let mut sections = Sections::new(prefix, &params.after);
    scan(&visitor.caller, &selected, only, day, |account, state| sections.add(account, state)).await?;
    let first = params.first_day(day).ok();
    let account = |name: &Account| account_between(visitor, name, first, day);
    let last = params.last_day(visitor.calendar.today())?;
    let at = last.to_string();
    let link = |under: &str, asset: &str, after: &str| {
        url("/month-end", &[("from", &params.from), ("at", &at), ("under", under), ("asset", asset), ("after", after)])
            + "#trial-balance"
    };
    let parents = prefix.match_indices(':').map(|(colon, _)| &prefix[..=colon]).filter(|parent| *parent != prefix);
    Ok(html! { section.card #trial-balance {
        div.row {
            h2 { "Trial balance at the end of " time { (day) } }
            a href=(url("/trial-balance.csv", &[("at", &at), ("under", under), ("asset", only)])) { "Download CSV" }
        }
        (form(params, last, None))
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
    } })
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

/// The accounts and the day. A day that has not come is replaced by today.
fn selection(visitor: &Visitor, params: &ReportParams) -> Result<(ReportPrefix, Day), Mistake> {
    let under = params.under.trim();
    let prefix = raftbank_client::prefix(if under.is_empty() { "*" } else { under }).in_field("under")?;
    let last = params.last_day(visitor.calendar.today())?;
    Ok((prefix, true_end(&visitor.calendar, span(None, Some(last))).unwrap_or(last)))
}

/// Calls `each` with the selected accounts, in name order. An empty `asset` selects every asset.
async fn scan(
    caller: &Caller,
    prefix: &ReportPrefix,
    asset: &str,
    day: Day,
    mut each: impl FnMut(Account, AccountState),
) -> Result<(), Problem> {
    let _place = caller.long_read().await?;
    let filter = |ScannedAccount { account, state, .. }| {
        if asset.is_empty() || state.asset.code() == asset {
            each(account, state);
        }
    };
    caller.client().scan_accounts(prefix, Some(When::Day(day.number())), |_, _| {}, filter).await?;
    Ok(())
}

pub(super) async fn csv(visitor: Visitor, Params(params): Params<ReportParams>) -> Result<Response, Problem> {
    visitor.caller.see_all()?;
    let (prefix, day) = selection(&visitor, &params).map_err(|mistake| *mistake.problem)?;
    let sending = Download::admit(visitor.caller)?;
    let mut spool = Spool::default();
    let mut line = String::new();
    let add = |account: Account, state: AccountState| {
        line.clear();
        write_row(&mut line, &[&*text_cell(account.as_str()), &state.asset.show(state.balance), state.asset.code()]);
        spool.push(&line);
    };
    scan(sending.caller(), &prefix, &params.asset, day, add).await?;
    let body = sending.respond(format!("{BOM}account,balance,asset\n").into(), spool.into_pieces()).await?;
    let asset = if params.asset.bytes().all(|byte| byte.is_ascii_alphanumeric()) { &params.asset } else { "" };
    Ok(download(&file_name(&["trial-balance", prefix.start().as_str(), asset, &day.to_string()], "csv"), body))
}
