//! The review step before money moves, which shows the result of a dry run.

use maud::{Markup, html};
use raftbank_client::api::UNSUPPORTED;
use raftbank_client::ledger::{Entry, Operation, Outcome};
use raftbank_client::{AccountAfter, when};

use super::activity::parties;
use super::amounts::{available, balance, money};
use super::layout::{account, count, guard, hidden, request, text, url};
use super::session::Visitor;
use crate::api::write::Write;
use crate::problem::Problem;

/// The form that is being reviewed.
pub struct Reviewed<'a> {
    /// Where it is edited.
    pub form: &'a str,
    /// Where it is posted.
    pub action: &'a str,
    pub fields: &'a [(&'a str, &'a str)],
    /// The label of the button that confirms it.
    pub confirm: &'a str,
}

/// The movements, warnings and resulting balances of a write, and the button that sends it.
///
/// # Errors
/// The refusal that the write would get.
pub async fn review(visitor: &Visitor, write: &Write<'_>, reviewed: Reviewed<'_>) -> Result<Markup, Problem> {
    let unchecked = || Entry { request: write.request.clone(), outcome: Outcome::Committed };
    let (entry, balances, mut warnings) = match write.dry_run().await {
        Ok(report) => (report.entry.unwrap_or_else(unchecked), report.balances, report.warnings),
        Err(problem) if problem.code == UNSUPPORTED => {
            let warning = "this node is too old for dry runs, so the outcome was not checked";
            (unchecked(), Vec::new(), vec![warning.to_owned()])
        }
        Err(problem) => return Err(problem),
    };
    let (today, date) = (when::today(), entry.request.date);
    warnings.extend(date.filter(|date| *date != today).map(|date| match date < today {
        true => format!("this is back-dated: it changes statements from {date} on"),
        false => format!("the money moves now, but statements show it on {date}"),
    }));
    let (lines, operation) = (entry.lines(&[]), &entry.request.operation);
    let pays = |after: &&AccountAfter| lines.iter().any(|line| *line.from == after.name) && !after.name.is_world();
    let overdrawn = balances.iter().filter(pays).filter(|after| after.available() < 0);
    warnings.extend(overdrawn.map(|after| format!("account {} will be overdrawn", after.name)));
    Ok(html! {
        @for warning in &warnings { p.says.open role="status" { (warning) "." } }
        section.card.narrow {
            @for line in &lines { div {
                p.big { (money(line.amount)) }
                p { (parties(visitor, &line.from, &line.to)) }
                @if !line.memo.is_empty() { p.faint { (text(line.memo)) } }
            } }
            dl {
                @if let Operation::Pending { timeout_ms, four_eyes, .. } = operation {
                    dt { "Type" } dd { @if *four_eyes { "Hold that a second person must approve" } @else { "Hold" } }
                    dt { "Expires in" } dd { (count(timeout_ms / 86_400_000, "day")) }
                } @else {
                    dt { "Value date" } dd { (date.unwrap_or(today)) }
                }
            }
            @if !balances.is_empty() { (balances_after(visitor, &balances)) }
            form.row method="post" action=(reviewed.action) {
                (guard(visitor))
                (hidden(reviewed.fields))
                button.main { (reviewed.confirm) }
                a href=(url(reviewed.form, reviewed.fields)) { "Edit" }
            }
            p.faint { "Nothing has been recorded yet." }
        }
    })
}

fn balances_after(visitor: &Visitor, balances: &[AccountAfter]) -> Markup {
    html! { div.table { table {
        thead { tr { th { "Account" } th.number { "Balance afterwards" } } }
        tbody { @for after in balances { tr {
            th scope="row" { (account(visitor, &after.name)) }
            td.number {
                (balance(after.state.asset, after.state.balance))
                @if after.available() != after.state.balance {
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
