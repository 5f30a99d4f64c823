//! The sums of the balances under a prefix, and the form that attests them.

use std::sync::Arc;

use axum::Router;
use axum::extract::Query;
use axum::response::Redirect;
use axum::routing::{get, post};
use maud::{Markup, html};
use raftbank_client::api::When;
use raftbank_client::ledger::{Attestation, Day, Totals};
use raftbank_client::{prefix, request_id};
use serde::Deserialize;

use crate::api::totals::{attestation, read};
use crate::app::App;
use crate::rights::Role;
use crate::ui::pages::proofs::buttons;
use crate::ui::shared::amounts::{grouped, number};
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::form_id::fresh_id;
use crate::ui::shared::layout::{accounts_under, guard, hidden, page, url};
use crate::ui::shared::month::date_field;
use crate::ui::shared::session::{Submitted, Visitor};

#[derive(Default, Deserialize)]
#[serde(default)]
struct TotalsForm {
    id: String,
    prefix: String,
    /// A value date; empty for now.
    at: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/totals", get(show)).route("/attest", post(attest))
}

/// The section of the month-end page. `day` is that of its trial balance.
pub fn section(visitor: &Visitor, day: Day) -> Markup {
    let rights = &visitor.caller.token.rights;
    html! { section.card #totals {
        h2 { "Totals and attestations" }
        p { "Sum a group of accounts, such as what customers are owed. An attestation records the current totals in "
            "the ledger, with a receipt for auditors." }
        form.inline action="/totals" {
            label { "Prefix" input name="prefix" placeholder="customer:" maxlength="65"; }
            button name="at" value=(day) { "Totals on " (day) }
            button { @if rights.has(Role::Operate) { "Attest…" } @else { "Totals now" } }
        }
    } }
}

/// The totals that an attestation recorded.
pub fn attested(Attestation { prefix, as_of, totals }: &Attestation) -> Markup {
    html! { section.card #attested {
        h2 { "Attested totals of " (accounts_under(prefix)) }
        (table(totals))
        p.faint { "As of block " (as_of) ". A balance proof at that height shows what was counted for an account." }
        form.inline action="/proof" {
            (hidden(&[("at", &as_of.to_string())]))
            label { "Balance proof for" input name="account" value=(prefix) required maxlength="64" autocapitalize="none"; }
            (buttons("proof"))
        }
    } }
}

fn table(totals: &Totals) -> Markup {
    html! { @if totals.rows().is_empty() { p { "No account has such a name." } } @else { div.table { table.totals {
        thead { tr { th { "Asset" } th.number { "Accounts" } th.number { "Positive" } th.number { "Negative" } } }
        tbody { @for total in totals.rows() { tr {
            th scope="row" { @if total.asset.is_none() { "Units" } @else { (total.asset.code()) } }
            td.number { (grouped(&total.accounts.to_string())) }
            @for units in [total.positive, total.negative] { td.number { (number(total.asset, units)) } }
        } } }
    } } } }
}

async fn show(visitor: Visitor, Query(form): Query<TotalsForm>) -> Result<Markup, ErrorPage> {
    // The heading shows what a blank field selects.
    let prefix = prefix(if form.prefix.trim().is_empty() { "*" } else { form.prefix.trim() })?;
    let day = date_field(&form.at)?;
    let sums =
        read(&visitor.caller, &prefix, day.map(|day| visitor.calendar.until_now(When::Day(day.number())))).await?;
    let may_attest = visitor.caller.token.rights.check_attest(prefix.start()).is_ok();
    let body = html! {
        section.card {
            h2 {
                "Totals of " @if prefix.is_whole_word() { span.name { (prefix) } " and " span.name { (prefix) ":*" } }
                @else { (accounts_under(prefix.start())) }
                @if let Some(day) = sums.date { " at the end of " time { (day) } } @else { " now" }
            }
            (table(&sums.totals))
        }
        @if may_attest && day.is_none() { form.card method="post" action="/attest" {
            p { "When you attest, every node sums these accounts again. The result is recorded permanently under your "
                "token's name. Its receipt shows these rows, so a row with few accounts discloses their balances." }
            (guard(&visitor))
            (hidden(&[("id", &fresh_id(&visitor)), ("prefix", &prefix.to_string())]))
            div.row { button.main { "Attest" } a href="/month-end" { "Cancel" } }
        } }
    };
    Ok(page(&visitor, "/month-end", "Totals", &body))
}

async fn attest(Submitted(visitor, form): Submitted<TotalsForm>) -> Result<Redirect, ErrorPage> {
    attestation(&visitor.caller, request_id(&form.id)?, &form.prefix).await?.send().await?;
    Ok(Redirect::to(&url("/request", &[("id", &form.id)])))
}
