//! The review step before money moves, which shows the result of a dry run.

use maud::{Markup, html};
use raftbank_client::ledger::{Account, Entry, Operation, Outcome, RelatedHold};
use raftbank_client::{AccountAfter, WriteReport};

use super::activity::parties;
use super::amounts::{available, balance, money};
use super::layout::{account, count, guard, hidden, request, text};
use super::session::Visitor;
use crate::api::write::Write;
use crate::problem::Problem;

/// What a write would do now.
pub struct Review {
    pub entry: Entry,
    /// The hold that it captures, without which a capture has no line.
    pub holds: Vec<RelatedHold>,
    pub warnings: Vec<String>,
    balances: Vec<AccountAfter>,
}

/// The form that sends a reviewed write.
pub struct Confirmation<'a> {
    /// Where it is posted.
    pub action: &'a str,
    pub fields: &'a [(&'a str, &'a str)],
    /// The label of its button.
    pub label: &'a str,
    /// The label and the target of the link that leads back.
    pub back: (&'a str, &'a str),
}

impl Review {
    /// Dry-runs a write.
    ///
    /// # Errors
    /// The refusal that it would get.
    pub async fn of(visitor: &Visitor, write: &Write<'_>) -> Result<Self, Problem> {
        let WriteReport { entry, balances, mut warnings, .. } = write.dry_run().await?;
        let entry = entry.unwrap_or_else(|| Entry { request: write.request.clone(), outcome: Outcome::Committed });
        let today = visitor.calendar.today();
        match write.request.date {
            Some(date) if date < today => {
                warnings.push(format!("this is back-dated: it changes statements from {date} on"));
            }
            Some(date) if date > today => {
                warnings.push(format!("the money moves now, but statements show it on {date}"));
            }
            _ => {}
        }
        Ok(Self { entry, holds: Vec::new(), warnings, balances })
    }

    /// The warnings, movements and resulting balances, and the button. `details` are further rows of a `dl`.
    pub fn draw(&self, visitor: &Visitor, details: &Markup, confirmation: &Confirmation<'_>) -> Markup {
        let Self { entry, holds, warnings, balances } = self;
        let Confirmation { action, fields, label, back } = confirmation;
        let lines = entry.lines(holds);
        let pays = |name: &Account| lines.iter().any(|line| *line.from == *name) && !name.is_world();
        let overdrawn = balances.iter().filter(|after| pays(&after.name) && after.available() < 0);
        let overdrawn = overdrawn.map(|after| format!("account {} will be overdrawn", after.name));
        html! {
            @for warning in warnings.iter().cloned().chain(overdrawn) { p.says.open role="status" { (warning) "." } }
            section.card.narrow {
                @for line in &lines { div {
                    p.big { (money(line.amount)) }
                    p { (parties(visitor, &line.from, &line.to)) }
                    @if !line.memo.is_empty() { p.faint.name { (text(line.memo)) } }
                } }
                dl {
                    @if let Operation::Pending { timeout_ms, four_eyes, .. } = &entry.request.operation {
                        dt { "Type" }
                        dd { @if *four_eyes { "Hold that a second person must approve" } @else { "Hold" } }
                        dt { "Expires in" } dd { (count(timeout_ms / 86_400_000, "day")) }
                    } @else if entry.request.operation.moves_money() {
                        dt { "Value date" } dd { (entry.request.date.unwrap_or(visitor.calendar.today())) }
                    }
                    (details)
                }
                @if !balances.is_empty() { (balances_after(visitor, balances, pays)) }
                form.row method="post" action=(action) {
                    (guard(visitor))
                    (hidden(fields))
                    button.main { (label) }
                    a href=(back.1) { (back.0) }
                }
                p.faint { "Nothing has been recorded yet." }
            }
        }
    }
}

/// What is available is shown only for payers. A payee may be frozen, which the reply does not tell.
fn balances_after(visitor: &Visitor, balances: &[AccountAfter], pays: impl Fn(&Account) -> bool) -> Markup {
    html! { div.table { table {
        thead { tr { th { "Account" } th.number { "Balance afterwards" } } }
        tbody { @for after in balances { tr {
            th scope="row" { (account(visitor, &after.name)) }
            td.number {
                (balance(after.state.asset, after.state.balance))
                @if pays(&after.name) && after.available() != after.state.balance {
                    span.faint { (available(after.state.asset, after.spending_limit())) " available" }
                }
            }
        } } }
    } } }
}

/// The notice that replaces a review once the form's key has been used. `again` leads to a new form.
pub fn already_submitted(id: &str, again: &str, label: &str) -> Markup {
    html! { p.says role="status" {
        "This form has already been submitted as " (request(id)) ". It cannot move money twice. "
        a href=(again) { (label) }
    } }
}
