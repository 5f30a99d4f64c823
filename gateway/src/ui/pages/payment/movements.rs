//! The steps of a request on its page: a row for each line, and for each step that has none.

use maud::{Markup, html};
use raftbank_client::ledger::{Account, EntryLine, LineKind, Outcome, Pending, RequestId, Step};
use raftbank_client::payment::State;
use raftbank_client::{Moved, RefundablePart};

use crate::ui::shared::activity::{parties, step_kind, steps_of};
use crate::ui::shared::amounts::{balance, grouped, money};
use crate::ui::shared::layout::{account, badge, forced, request, text, time};
use crate::ui::shared::payment_summary::tone;
use crate::ui::shared::session::Visitor;

/// What a page knows about the steps of a request.
pub struct Movements<'a> {
    pub visitor: &'a Visitor,
    pub moved: &'a Moved,
    /// The visible lines that the page is about.
    pub lines: &'a [EntryLine<'a>],
    /// Their refunds.
    pub parts: &'a [RefundablePart],
    /// Their holds, as they are now.
    pub holds: &'a [(RequestId, Pending)],
    /// The page is about one hold of a transaction, and not about its other steps.
    pub is_step: bool,
}

impl Movements<'_> {
    /// The table, unless it has no rows.
    pub fn table(&self) -> Option<Markup> {
        let steps = steps_of(&self.moved.entry.request.operation);
        let rows = html! {
            @if steps.is_empty() || self.is_step { @for line in self.lines { (self.line(line, None)) } } @else {
                @for (number, step) in steps.iter().enumerate() { (self.step(number, step)) }
            }
        };
        let is_shared = |pair: &[EntryLine<'_>]| pair[0].kind != LineKind::Refund && pair[0].step == pair[1].step;
        (!rows.0.is_empty()).then(|| {
            html! {
                div.table { table.stacked {
                    thead { tr { th { "Type" } th { "From → to" } th.number { "Amount" } } }
                    tbody { (rows) }
                } }
                @if self.lines.windows(2).any(is_shared) {
                    p.faint { "Each source is used up before the next. A refund repays the last one first." }
                }
            }
        })
    }

    /// Anyone else learns of a step only through its lines, or through an account that it opens.
    fn sees_all_steps(&self) -> bool {
        let token = &self.visitor.caller.token;
        token.rights.sees_all() || token.is_author(self.moved.entry.request.by.as_ref(), self.moved.time_ms)
    }

    fn step(&self, number: usize, step: &Step) -> Markup {
        let mut lines = self.lines.iter().filter(|line| line.step == number).peekable();
        let kind = html! { (self.number(number)) (step_kind(step)) };
        match step {
            Step::Open { account: name, asset, overdraft } => html! {
                @if self.sees_all_steps() || self.visitor.caller.token.rights.sees(name) {
                    (row(&kind, &html! {
                        (account(self.visitor, name))
                        @if *overdraft > 0 { span.faint { "Overdraft limit " (grouped(&asset.show_overdraft(*overdraft))) } }
                    }, &html! { span.faint { (asset.code()) } }))
                }
            },
            Step::Draw { from, to, .. } | Step::Hold { from, to, .. } if self.sees_all_steps() => {
                html! { @for (at, source) in from.iter().enumerate() {
                    @let place = (from.len() > 1).then(|| format!("Source {} of {}", at + 1, from.len()));
                    @if let Some(line) = lines.next_if(|line| *line.from == *source) { (self.line(line, place)) } @else {
                        (self.unused_source(&kind, place, source, to))
                    }
                } }
            }
            // A declined step has no line if its hold does not exist, or if it refunds all of a sweep.
            _ if lines.peek().is_none() && self.sees_all_steps() => html! { @if let Some(id) = step.summary().related {
                @let kind = html! { (kind) " of " (request(id.as_str())) @if step.is_forced() { " " (forced()) } };
                (row(&kind, &html! {}, &html! { span.faint { "no recorded amount" } }))
            } },
            _ => html! { @for line in lines { (self.line(line, None)) } },
        }
    }

    fn unused_source(&self, kind: &Markup, place: Option<String>, from: &Account, to: &Account) -> Markup {
        let is_committed = self.moved.entry.outcome == Outcome::Committed;
        row(
            &html! { (kind) @if let Some(place) = place { span.faint { (place) } } },
            &parties(self.visitor, from, to),
            &html! { @if is_committed { span.faint { "nothing taken" } } },
        )
    }

    fn line(&self, line: &EntryLine<'_>, place: Option<String>) -> Markup {
        let is_only = self.lines.len() == 1;
        let step = steps_of(&self.moved.entry.request.operation).get(line.step);
        let is_own =
            |part: &&RefundablePart| (is_only || usize::from(part.step) == line.step) && part.from == *line.from;
        let refunded = self.parts.iter().find(is_own).filter(|part| part.refunded > 0);
        let placed = self.holds.iter().find(|(id, _)| line.kind == LineKind::Hold && line.hold == Some(id));
        let kind = html! {
            (self.number(line.step))
            @if line.kind == LineKind::Draw && let Some(step) = step { (step_kind(step)) } @else { (line.kind.label()) }
            @if let Some(id) = line.related() {
                @if line.kind == LineKind::Hold { " " } @else { " of " }
                (request(id.as_str()))
                @if let Some(step) = line.refunded_step { ", step " (step) }
            }
            @if !is_only && let Some((_, hold)) = placed {
                @let state = State::of_hold(hold);
                " " (badge(tone(state), state.name()))
            }
            @if line.is_forced { " " (forced()) }
            @if let Some(place) = place { span.faint { (place) } }
            @if let Some(Step::Adjust { timeout_ms: Some(timeout_ms), .. }) = step {
                span.faint { "New expiry " (time(self.visitor, self.moved.time_ms.saturating_add(*timeout_ms))) }
            }
        };
        let accounts = html! {
            (parties(self.visitor, &line.from, &line.to))
            @if !line.memo.is_empty() { span.faint { (text(line.memo)) } }
        };
        let has_changed = |hold: &Pending| {
            let units = line.amount.amount.get();
            !hold
                .parts()
                .any(|part| part.account == *line.from && part.amount == units && [0, units].contains(&part.posted))
        };
        let amount = html! {
            (money(line.amount))
            @if placed.is_some_and(|(_, hold)| has_changed(hold)) { span.faint { "held at first" } }
            @if line.kind == LineKind::Adjust && self.moved.entry.outcome == Outcome::Committed { span.faint { "held afterwards" } }
            @if let Some(part) = refunded { span.faint { (balance(part.amount.asset, part.refunded.into())) " refunded" } }
        };
        row(&kind, &accounts, &amount)
    }

    fn number(&self, step: usize) -> Markup {
        let operation = &self.moved.entry.request.operation;
        // The numbers of a refund's own steps would be taken for those of the payment.
        let is_numbered = operation.has_steps() && operation.steps().any(|step| step.kind != LineKind::Refund);
        html! { @if is_numbered { span.step { "Step " (step) } " " } }
    }
}

fn row(kind: &Markup, accounts: &Markup, amount: &Markup) -> Markup {
    html! { tr { td.lead { (kind) } td.name { (accounts) } td.number { (amount) } } }
}
