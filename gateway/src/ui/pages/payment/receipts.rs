//! The receipts that the page of a request offers.

use maud::{Markup, html};
use raftbank_client::ledger::{Account, EntryLine, LineKind, Outcome};
use raftbank_client::{Found, PaymentDetails, main_line};

use crate::api::lookup::visible_lines;
use crate::api::receipts::visible_parties;
use crate::app::App;
use crate::ui::pages::proofs::buttons;
use crate::ui::shared::amounts::money;
use crate::ui::shared::layout::{hidden, url};
use crate::ui::shared::session::Visitor;

/// The most accounts that get a row each. More are chosen from a list.
const ROWS_MAX: usize = 6;

/// The section for a request that the visitor may see. If there is no receipt, it says why.
pub fn section(app: &App, visitor: &Visitor, payment: &PaymentDetails) -> Markup {
    let found = &payment.found;
    let id = &found.entry.request.id;
    let has_whole = visitor.caller.check_receipt(found).is_ok();
    let hold = found.entry.request.operation.ended_hold_of_single_verb().and_then(|hold| payment.holds.get(hold));
    let mut accounts = match payment.has_movement_receipts {
        true => visible_parties(&visitor.caller, &found.entry, hold),
        false => Vec::new(),
    };
    let lines = visible_lines(&visitor.caller, &payment.request);
    // The payer's comes first, because that is the one to send. A refund's customer is its payee.
    let customer = main_line(&lines).map(|line| if line.kind == LineKind::Refund { &*line.to } else { &*line.from });
    let is_paying = |account: &Account| lines.iter().any(|line| *line.from == *account);
    accounts.sort_by_key(|account| (account.is_world(), Some(account) != customer, !is_paying(account)));
    let is_witnessed = app.witnesses.newest().is_some_and(|newest| newest.head.size > found.block.header.height);
    let link =
        |file: &str, account: &str| url("/receipt", &[("file", file), ("id", id.as_str()), ("account", account)]);
    let row = |account: &Account| {
        html! {
            p.name { strong { (account) } " " span.faint { (shows(&lines, account)) } }
            div.row role="group" aria-label=(account) {
                a.button href=(link("", account.as_str())) { "Verify in this browser" }
                a href=(link("link", account.as_str())) { "Get link for " (account) }
                a href=(link("receipt", account.as_str())) { "Download" }
            }
        }
    };
    let whole = html! {
        p {
            "This receipt proves that the request is in the ledger, and shows all of it"
            @if lines.len() > 1 { ", with every movement and fee" } ". Anyone can verify it offline."
        }
        div.row {
            a.button href=(link("", "")) { "Verify in this browser" }
            a href=(link("link", "")) { "Get link" @if !accounts.is_empty() { " for the whole request" } }
            a href=(link("receipt", "")) { "Download" }
            a href=(link("request", "")) { "Download request (JSON)" }
        }
    };
    html! { section.card #receipts {
        h2 { "Receipt" }
        @if let [first, others @ ..] = &accounts[..] {
            @if has_whole {
                p { "Give customers their own receipt. A receipt proves that account's movements in this request, and \
                    hides all others." }
            } @else {
                p { "The receipt proves all of an account's movements in this request. Anyone can verify it offline." }
            }
            (row(first))
            @if has_whole || !others.is_empty() { details.more {
                summary { "Other receipts" }
                @if accounts.len() <= ROWS_MAX {
                    @for account in others { (row(account)) }
                } @else {
                    form.inline action="/receipt" {
                        (hidden(&[("id", id.as_str())]))
                        label { "Account" select name="account" { @for account in &accounts { option { (account) } } } }
                        (buttons("receipt"))
                        button name="file" value="link" { "Get link" }
                    }
                }
                @if has_whole { h2 { "Receipt of the whole request" } (whole) }
            } }
        } @else if has_whole {
            (whole)
        }
        @if !has_whole && accounts.is_empty() {
            p { "No receipt is available to you. " (why_none(found)) " The operator can issue a receipt for the whole request." }
        } @else if is_witnessed {
            p.faint { "Cosigned by witnesses." }
        } @else if app.witnesses.are_configured() {
            p.faint { "Not cosigned by witnesses yet. They are asked when you get the receipt, which can take a few seconds." }
        }
    } }
}

/// What the receipt of an account discloses.
fn shows(lines: &[EntryLine<'_>], account: &Account) -> String {
    let own: Vec<_> = lines.iter().filter(|line| line.accounts().contains(&account)).collect();
    let describe = |line: &&EntryLine<'_>| {
        let amount = money(line.amount);
        let held = if line.kind == LineKind::Void { "no longer held" } else { "held" };
        match (line.moved, *line.from == *account) {
            (true, true) => format!("{amount} to {}", line.to),
            (true, false) => format!("{amount} from {}", line.from),
            (false, true) => format!("{amount} {held} for {}", line.to),
            (false, false) => format!("{amount} {held} from {}", line.from),
        }
    };
    match own.len() {
        0 => String::new(),
        1..=3 => format!("shows {}", own.iter().map(describe).collect::<Vec<_>>().join(", and ")),
        count => format!("shows {count} movements"),
    }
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
