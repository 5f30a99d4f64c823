//! The sums of the balances under a prefix, and the form that attests them.

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::api::When;
use raftbank_client::ledger::{Attestation, Day, RequestId, Totals};
use raftbank_client::prefix;
use serde::Deserialize;

use crate::api::totals::{attestation, read};
use crate::api::write::Write;
use crate::problem::Problem;
use crate::rights::Role;
use crate::ui::pages::proofs::buttons;
use crate::ui::shared::amounts::{grouped, number};
use crate::ui::shared::error_page::Params;
use crate::ui::shared::field::{Field, InField, Kind, Mistake, or_form};
use crate::ui::shared::form::{Action, Input, Review};
use crate::ui::shared::layout::{accounts_under, hidden, page, url};
use crate::ui::shared::month::date_field;
use crate::ui::shared::session::Visitor;

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct TotalsParams {
    prefix: String,
    /// A value date; empty for now.
    at: String,
}

/// The section of the month-end page. `day` is that of its trial balance.
pub fn section(visitor: &Visitor, day: Day) -> Markup {
    html! { section.card #totals {
        h2 { "Totals and attestations" }
        p { "Sum a group of accounts, such as what customers are owed. An attestation records the current totals in "
            "the ledger, with a receipt for auditors." }
        (form(visitor, &TotalsParams { prefix: String::new(), at: day.to_string() }, None))
    } }
}

fn form(visitor: &Visitor, TotalsParams { prefix, at }: &TotalsParams, mistake: Option<&Mistake>) -> Markup {
    html! { form.inline action="/totals" {
        (Field::new("prefix", "Prefix", Kind::Name, prefix, mistake).placeholder("customer:"))
        @if let Some(day) = Day::parse(at) { button name="at" value=(day) { "Totals on " (day) } }
        button { "Totals now" }
        @if visitor.caller.token.rights.has(Role::Operate) { button formaction="/attest/review" { "Attest…" } }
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

pub async fn show(visitor: Visitor, Params(params): Params<TotalsParams>) -> Result<(StatusCode, Markup), Problem> {
    let section = async {
        // The heading shows what a blank field selects.
        let prefix =
            prefix(if params.prefix.trim().is_empty() { "*" } else { params.prefix.trim() }).in_field("prefix")?;
        let at = date_field(&params.at).in_field("at")?.map(|day| visitor.calendar.until_now(When::Day(day.number())));
        let sums = read(&visitor.caller, &prefix, at).await.in_field("prefix")?;
        Ok(html! { section.card {
            h2 {
                "Totals of " @if prefix.is_whole_word() { span.name { (prefix) } " and " span.name { (prefix) ":*" } }
                @else { (accounts_under(prefix.start())) }
                @if let Some(day) = sums.date { " at the end of " time { (day) } } @else { " now" }
            }
            (table(&sums.totals))
            (form(&visitor, &params, None))
        } })
    };
    let mut status = StatusCode::OK;
    let body = or_form(section.await, &mut status, "Totals", |mistake| form(&visitor, &params, Some(mistake)))?;
    Ok((status, page(&visitor, "/month-end", "Totals", &body)))
}

/// Records the current totals under a prefix.
pub struct Attest;

impl Action for Attest {
    const PATH: &'static str = "/attest";
    const SECTION: &'static str = "/month-end";
    const TITLE: &'static str = "Attest totals";

    fn origin(input: &Input) -> (&'static str, String) {
        ("Show the totals", url("/totals", &[("prefix", input.get("prefix"))]))
    }

    fn summary(input: &Input) -> String {
        format!("Attestation of {}", input.get("prefix"))
    }

    async fn load(_: &Visitor, _: &mut Input) -> Result<Self, Problem> {
        Ok(Self)
    }

    fn edit(&self, _: &Visitor, input: &Input) -> Option<Markup> {
        let field = input.field("prefix", "Prefix", Kind::Name).hint("* for all accounts").required();
        Some(input.form(&[], &html! { (field) button.main { "Review" } }))
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, input: &Input) -> Result<Write<'a>, Mistake> {
        attestation(&visitor.caller, id, input.get("prefix")).await.in_field("prefix")
    }

    fn describe(&self, _: &Visitor, _: &Input, review: &mut Review) {
        (review.title, review.label) = ("Review attestation", "Attest");
        review.effect = html! {
            @if let Some(Attestation { prefix, totals, .. }) = review.entry.request.attestation() {
                h2 { "Totals of " (accounts_under(prefix)) " now" }
                (table(totals))
            }
            p { "When you attest, every node sums these accounts again. The result is recorded permanently under your "
                "token's name. Its receipt shows these rows, so a row with few accounts discloses their balances." }
        };
    }
}
