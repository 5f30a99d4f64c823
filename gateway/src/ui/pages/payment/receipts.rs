//! The receipts that the page of a request offers.

use maud::{Markup, html};
use raftbank_client::ledger::{Account, EntryLine, LineKind, Outcome, RequestId};
use raftbank_client::{Found, PaymentDetails, main_line};

use crate::api::lookup::visible_lines;
use crate::api::receipts::visible_parties;
use crate::app::App;
use crate::caller::Caller;
use crate::ui::pages::proofs::buttons;
use crate::ui::shared::amounts::money;
use crate::ui::shared::layout::{hidden, url};
use crate::ui::shared::session::Visitor;

/// The most accounts that get a row each. More are chosen from a list.
const ROWS_MAX: usize = 6;

/// The section for a request that the visitor may see. If there is no receipt, it says why.
pub fn section(app: &App, visitor: &Visitor, payment: &PaymentDetails) -> Markup {
    let found = &payment.found;
    let offer = Offer::new(&visitor.caller, payment);
    let is_witnessed = app.witnesses.newest().is_some_and(|newest| newest.head.size > found.block.header.height);
    html! { section.card #receipts {
        h2 { "Receipt" }
        @if let [first, others @ ..] = &offer.accounts[..] {
            (offer.account_receipts(first, others))
        } @else if offer.has_whole {
            (offer.whole_receipt())
        }
        @if !offer.has_whole && offer.accounts.is_empty() {
            p {
                "No receipt is available to you. " (why_none(found))
                " The operator can issue a receipt for the whole request."
            }
        } @else if is_witnessed {
            p.faint { "Cosigned by witnesses." }
        } @else if app.witnesses.are_configured() {
            p.faint {
                "Not cosigned by witnesses yet. They are asked when you get the receipt, which can take a few seconds."
            }
        }
    } }
}

/// The receipts of one request that a visitor may get.
struct Offer<'a> {
    id: &'a RequestId,
    /// Whether the visitor may get the receipt of the whole request.
    has_whole: bool,
    /// The accounts whose own receipts the visitor may get, the most likely choice first.
    accounts: Vec<Account>,
    /// The visible lines of the request.
    lines: Vec<EntryLine<'a>>,
}

impl<'a> Offer<'a> {
    fn new(caller: &Caller, payment: &'a PaymentDetails) -> Self {
        let found = &payment.found;
        let request = &found.entry.request;
        let has_whole = caller.check_receipt(found).is_ok();
        let hold = request.operation.ended_hold_of_single_verb().and_then(|hold| payment.holds.get(hold));
        let mut accounts =
            if payment.has_movement_receipts { visible_parties(caller, &found.entry, hold) } else { Vec::new() };
        let lines = visible_lines(caller, &payment.request);
        sort_customer_first(&mut accounts, &lines);
        Self { id: &request.id, has_whole, accounts, lines }
    }

    fn link(&self, file: &str, account: &str) -> String {
        url("/receipt", &[("file", file), ("id", self.id.as_str()), ("account", account)])
    }

    /// The receipt of the first account, with all other receipts folded away below it.
    fn account_receipts(&self, first: &Account, others: &[Account]) -> Markup {
        html! {
            @if self.has_whole {
                p { "Give customers their own receipt. A receipt proves that account's movements in this request, and \
                    hides all others." }
            } @else {
                p { "The receipt proves all of an account's movements in this request. Anyone can verify it offline." }
            }
            (self.account_row(first))
            @if self.has_whole || !others.is_empty() { details.more {
                summary { "Other receipts" }
                @if self.accounts.len() <= ROWS_MAX {
                    @for account in others { (self.account_row(account)) }
                } @else {
                    (self.account_chooser())
                }
                @if self.has_whole { h2 { "Receipt of the whole request" } (self.whole_receipt()) }
            } }
        }
    }

    fn account_row(&self, account: &Account) -> Markup {
        html! {
            p.name { strong { (account) } " " span.faint { (shows(&self.lines, account)) } }
            div.row role="group" aria-label=(account) {
                a.button href=(self.link("", account.as_str())) { "Verify in this browser" }
                a href=(self.link("link", account.as_str())) { "Get link for " (account) }
                a href=(self.link("receipt", account.as_str())) { "Download" }
            }
        }
    }

    fn account_chooser(&self) -> Markup {
        html! { form.inline action="/receipt" {
            (hidden(&[("id", self.id.as_str())]))
            label { "Account" select name="account" { @for account in &self.accounts { option { (account) } } } }
            (buttons("receipt"))
            button name="file" value="link" { "Get link" }
        } }
    }

    fn whole_receipt(&self) -> Markup {
        html! {
            p {
                "This receipt proves that the request is in the ledger, and shows all of it"
                @if self.lines.len() > 1 { ", with every movement and fee" } ". Anyone can verify it offline."
            }
            div.row {
                a.button href=(self.link("", "")) { "Verify in this browser" }
                a href=(self.link("link", "")) { "Get link" @if !self.accounts.is_empty() { " for the whole request" } }
                a href=(self.link("receipt", "")) { "Download" }
                a href=(self.link("request", "")) { "Download request (JSON)" }
            }
        }
    }
}

/// Puts the customer first, because theirs is the receipt to send. The customer is the payer, or the payee of a refund.
/// The other payers follow, and `world` comes last.
fn sort_customer_first(accounts: &mut [Account], lines: &[EntryLine<'_>]) {
    let customer = main_line(lines).map(|line| if line.kind == LineKind::Refund { &*line.to } else { &*line.from });
    let is_paying = |account: &Account| lines.iter().any(|line| *line.from == *account);
    accounts.sort_by_key(|account| (account.is_world(), Some(account) != customer, !is_paying(account)));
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
