//! The review step of a form, which shows the result of a dry run.

use maud::{Markup, html};
use raftbank_client::ledger::{Account, Entry, Outcome, RelatedHold, Step};
use raftbank_client::{AccountAfter, WriteReport};

use super::{Action, Input, REVIEWED, SEEN};
use crate::api::write::Write;
use crate::problem::Problem;
use crate::ui::shared::activity::parties;
use crate::ui::shared::amounts::{available, balance, money};
use crate::ui::shared::layout::{account, count, page, text};
use crate::ui::shared::session::Visitor;

/// What a write would do now.
pub struct Review {
    pub entry: Entry,
    /// The hold that it captures, without which a capture has no line.
    pub holds: Vec<RelatedHold>,
    pub warnings: Vec<String>,
    pub title: &'static str,
    /// The label of the button.
    pub label: &'static str,
    /// What the movements leave unsaid.
    pub effect: Markup,
    /// Further rows of a `dl`.
    pub details: Markup,
    /// The amounts that were shown, if the input does not state them. The confirmation carries them along.
    pub reviewed: String,
    balances: Vec<AccountAfter>,
}

impl Review {
    /// Dry-runs a write.
    ///
    /// # Errors
    /// The refusal that it would get.
    pub(super) async fn of(visitor: &Visitor, write: &Write<'_>) -> Result<Self, Problem> {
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
        let [effect, details] = Default::default();
        let reviewed = String::new();
        Ok(Self { entry, holds: Vec::new(), warnings, title: "", label: "", effect, details, reviewed, balances })
    }

    /// The page with the review and its confirmation.
    pub(super) fn page<A: Action>(mut self, visitor: &Visitor, action: &A, input: &mut Input) -> Markup {
        action.describe(visitor, input, &mut self);
        input.set(SEEN, &action.fingerprint());
        let (back, to) = match action.edit(visitor, input) {
            Some(_) => ("Edit", input.edit_url()),
            None => ("Cancel", A::origin(input).1),
        };
        input.set(REVIEWED, &self.reviewed);
        let confirmation = input.confirmation(visitor, &html! { button.main { (self.label) } a href=(to) { (back) } });
        page(visitor, A::SECTION, self.title, &self.draw(visitor, &confirmation))
    }

    fn draw(&self, visitor: &Visitor, confirmation: &Markup) -> Markup {
        let Self { entry, holds, warnings, effect, details, balances, .. } = self;
        let lines = entry.lines(holds);
        let is_divided = match &entry.request.steps()[..] {
            [Step::Hold { from, .. }] => from.len() > 1,
            [Step::Post { .. } | Step::PartialPost { .. }] => holds.iter().any(|hold| hold.pending.from.are_several()),
            _ => false,
        };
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
                (effect)
                @if is_divided { p.faint { "The total is fixed. Each account's part is worked out again when you confirm." } }
                dl {
                    @if let [Step::Hold { timeout_ms, four_eyes, .. }] = &entry.request.steps()[..] {
                        dt { "Type" }
                        dd { @if *four_eyes { "Hold that a second person must approve" } @else { "Hold" } }
                        dt { "Expires in" } dd { (count(timeout_ms / 86_400_000, "day")) }
                    } @else if entry.request.operation.moves_money() {
                        dt { "Value date" } dd { (entry.request.date.unwrap_or(visitor.calendar.today())) }
                    }
                    (details)
                }
                @if !balances.is_empty() { (balances_after(visitor, balances, pays)) }
                (confirmation)
                p.faint #unrecorded role="status" { "Nothing is recorded until you confirm." }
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
