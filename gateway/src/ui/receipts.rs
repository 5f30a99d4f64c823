//! The receipts that the page of a request offers.

use maud::{Markup, html};
use raftbank_client::ledger::Outcome;
use raftbank_client::{Found, PaymentDetails};

use super::layout::{hidden, url};
use super::proofs::buttons;
use super::session::Visitor;
use crate::api::receipts::visible_parties;
use crate::app::App;

/// The most accounts that get a row each. More are chosen from a list.
const ROWS_MAX: usize = 6;

/// The section for a request that the visitor may see. If there is no receipt, it says why.
pub fn section(app: &App, visitor: &Visitor, payment: &PaymentDetails) -> Markup {
    let found = &payment.found;
    let id = &found.entry.request.id;
    let has_whole = visitor.caller.check_receipt(found).is_ok();
    let hold = found.entry.request.operation.ended_hold_of_single_verb().and_then(|hold| payment.holds.get(hold));
    let accounts = match payment.has_movement_receipts {
        true => visible_parties(&visitor.caller, &found.entry, hold),
        false => Vec::new(),
    };
    let is_witnessed = app.witnesses.newest().is_some_and(|newest| newest.head.size > found.block.header.height);
    let link =
        |file: &str, account: &str| url("/receipt", &[("file", file), ("id", id.as_str()), ("account", account)]);
    html! { section.card #receipts {
        h2 { "Receipt" }
        @if has_whole {
            p { "The receipt proves that this request is in the ledger, and shows all of it. Anyone can verify it offline." }
            div.row {
                a.button href=(link("", "")) { "Verify in this browser" }
                a href=(link("link", "")) { "Get link" }
                a href=(link("receipt", "")) { "Download" }
                a href=(link("request", "")) { "Download request (JSON)" }
            }
        }
        @if !accounts.is_empty() {
            @if has_whole {
                h2 { "Receipt for one account" }
                p { "Give customers their own. Each proves all of that account's movements here, and shows no others." }
            } @else {
                p { "The receipt proves all of an account's movements in this request. Anyone can verify it offline." }
            }
            @if accounts.len() <= ROWS_MAX {
                @for account in &accounts {
                    p.name { strong { (account) } }
                    div.row role="group" aria-label=(account) {
                        a.button href=(link("", account.as_str())) { "Verify in this browser" }
                        a href=(link("link", account.as_str())) { "Get link" }
                        a href=(link("receipt", account.as_str())) { "Download" }
                    }
                }
            } @else {
                form.inline action="/receipt" {
                    (hidden(&[("id", id.as_str())]))
                    label { "Account" select name="account" { @for account in &accounts { option { (account) } } } }
                    (buttons("receipt"))
                    button name="file" value="link" { "Get link" }
                }
            }
        }
        @if !has_whole && accounts.is_empty() {
            p { "No receipt is available to you. " (why_none(found)) " The operator can issue one for the whole request." }
        } @else if is_witnessed {
            p.faint { "Cosigned by witnesses." }
        } @else if app.witnesses.are_configured() {
            p.faint { "Not cosigned by witnesses yet. They are asked when you get the receipt, which can take a few seconds." }
        }
    } }
}

fn why_none(Found { block, entry, .. }: &Found) -> &'static str {
    if block.header.blinding_hash.is_none() {
        "The receipt of a request this old could reveal other people's payments."
    } else if entry.outcome != Outcome::Committed {
        "This request was declined, so your accounts have no movements to prove."
    } else {
        "It would show details that your token has no access to."
    }
}
