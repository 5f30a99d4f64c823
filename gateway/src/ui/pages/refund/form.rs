//! The refund form: its fields, its markup, and the write that it asks for.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::ledger::{Asset, Balance, Entry};
use raftbank_client::{Form, request_id};
use serde::Deserialize;

use super::remainder::{RefundableStep, Remainder};
use crate::api::input::day;
use crate::api::write::Write;
use crate::problem::Problem;
use crate::ui::pages::pay::date_input;
use crate::ui::shared::amounts::{balance, ungrouped};
use crate::ui::shared::layout::{hidden, page, request, text, url};
use crate::ui::shared::session::Visitor;

/// With a step's number, the name of the field for its amount.
const STEP: &str = "step-";
/// The reviewed amounts of a linked transfer that the single verb refunds: all legs in full.
const ALL_LEGS: &str = "legs";

/// The form as it was filled in.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub struct RefundForm {
    /// The refund's id. It is in the form and in its URL, so a form that is sent twice refunds once.
    pub id: String,
    pub payment: String,
    /// The [fingerprint](Remainder::fingerprint) of what was left when the form or its review was shown.
    pub seen: String,
    /// The amounts that the review showed, as in [`reviewed_amounts`].
    reviewed: String,
    /// The amount, if the payment has one movement. Empty for all that is left.
    amount: String,
    /// If the payment has several movements: `all` for all that is left, or `steps` for the amounts of its steps.
    scope: String,
    memo: String,
    date: String,
    #[serde(flatten)]
    others: BTreeMap<String, String>,
}

/// The amounts of a dry run, as `STEP:AMOUNT,…`; the step is empty for a payment that has none.
pub fn reviewed_amounts(entry: &Entry) -> String {
    let mut sums = BTreeMap::<Option<usize>, (Asset, Balance)>::new();
    for line in entry.lines(&[]) {
        if line.refunded_step.is_some() && !entry.request.operation.has_steps() {
            return ALL_LEGS.to_owned();
        }
        sums.entry(line.refunded_step).or_insert((line.amount.asset, 0)).1 += Balance::from(line.amount);
    }
    let pair = |(step, (asset, units)): (Option<usize>, (Asset, Balance))| {
        format!("{}:{}", step.map(|step| step.to_string()).unwrap_or_default(), asset.show(units))
    };
    sums.into_iter().map(pair).collect::<Vec<_>>().join(",")
}

impl RefundForm {
    /// Its fields, apart from the reviewed amounts.
    pub fn fields(&self) -> Vec<(&str, &str)> {
        let Self { id, payment, seen, amount, scope, memo, date, .. } = self;
        let own = [
            ("id", id),
            ("payment", payment),
            ("seen", seen),
            ("amount", amount),
            ("scope", scope),
            ("memo", memo),
            ("date", date),
        ];
        let steps = self.others.iter().filter(|(name, _)| name.starts_with(STEP));
        let all = own.into_iter().chain(steps.map(|(name, value)| (name.as_str(), value)));
        all.map(|(name, value)| (name, value.as_str())).collect()
    }

    /// The same form under another key.
    pub fn with_id(self, id: String) -> Self {
        Self { id, ..self }
    }

    /// Whether the payment has changed since the visitor saw it. Forms of earlier releases do not say.
    pub fn is_stale(&self, remainder: &Remainder) -> bool {
        !self.seen.is_empty() && self.seen != remainder.fingerprint()
    }

    /// The refund that it asks for.
    ///
    /// # Errors
    /// A field is invalid, or the visitor may not make this refund.
    pub async fn write<'a>(&self, visitor: &'a Visitor, remainder: &Remainder) -> Result<Write<'a>, Problem> {
        let id = request_id(&self.id)?;
        let payment = request_id(&self.payment)?;
        let date = day(Some(self.date.trim()).filter(|date| !date.is_empty()))?;
        let memo = self.memo.trim().to_owned();
        let mut amounts = self.amounts(remainder)?;
        let refund = |step: Option<u8>, amount| NewStep::Reverse {
            request: payment.to_string(),
            step: step.into(),
            amount,
            asset: None,
            memo: memo.clone(),
            force: false,
        };
        if amounts.len() <= 1 && self.scope != "steps" {
            let (step, amount) = amounts.pop_first().unzip();
            let mut write =
                Write::of(&visitor.caller, id, date, &[refund(step.flatten(), amount)], Form::Single).await?;
            if self.reviewed == ALL_LEGS && write.request.transaction().is_some() {
                return Err(Problem::new(
                    StatusCode::CONFLICT,
                    "changed",
                    "one of the transfers was just refunded, so this refund was not made; review it again",
                ));
            }
            // What was reviewed must not be reduced to what another refund leaves.
            write.is_remainder &= self.reviewed != ALL_LEGS;
            return Ok(write);
        }
        // The last one first: a seller gets the fee back before repaying the buyer.
        let steps: Vec<_> = amounts.into_iter().rev().map(|(step, amount)| refund(step, Some(amount))).collect();
        Write::of(&visitor.caller, id, date, &steps, Form::Transaction).await
    }

    /// The amount for each step. Empty for all that is left.
    fn amounts(&self, remainder: &Remainder) -> Result<BTreeMap<Option<u8>, Amount>, Problem> {
        if !["", ALL_LEGS].contains(&self.reviewed.as_str()) {
            let pair = |pair: &str| {
                let (step, amount) = pair.split_once(':')?;
                Some((if step.is_empty() { None } else { Some(step.parse().ok()?) }, Amount::Text(amount.to_owned())))
            };
            let amounts: Option<_> = self.reviewed.split(',').map(pair).collect();
            return amounts.ok_or_else(|| Problem::usage("bad_form", "the reviewed amounts are malformed"));
        }
        let read =
            |text: &str| Some(Amount::Typed(ungrouped(text).into_owned())).filter(|amount| !amount.text().is_empty());
        let step = |(name, text): (&String, &String)| Some((Some(name.strip_prefix(STEP)?.parse().ok()?), read(text)?));
        let amounts: BTreeMap<Option<u8>, Amount> = self.others.iter().filter_map(step).collect();
        match (self.scope == "steps", amounts.is_empty()) {
            (true, true) => Err(Problem::usage("bad_amount", "enter an amount for at least one movement")),
            (true, false) => Ok(amounts),
            (false, false) => Err(Problem::usage("bad_amount", "to refund everything, clear the individual amounts")),
            (false, true) if remainder.has_several && remainder.has_later_capture() => Err(Problem::usage(
                "bad_amount",
                "a full refund would also return money that a later request captured; enter the amounts",
            )),
            // The review shows these amounts, so a capture that commits meanwhile must not add to them.
            (false, true)
                if remainder.places_hold && !remainder.has_later_capture() && read(&self.amount).is_none() =>
            {
                let left = |step: &RefundableStep| (Some(step.number), Amount::Text(step.asset.show(step.left)));
                Ok(remainder.offered().map(left).collect())
            }
            (false, true) => {
                // The only movement of a transaction can be next to a hold, which would make a bare amount ambiguous.
                let only = if remainder.is_numbered && !remainder.has_several { remainder.steps.first() } else { None };
                Ok(read(&self.amount).map(|amount| (only.map(|step| step.number), amount)).into_iter().collect())
            }
        }
    }

    /// A problem names a step of the refund by its number, but the form shows the accounts of each.
    pub fn explained(&self, problem: Problem, remainder: &Remainder) -> Problem {
        let amounts = self.amounts(remainder).unwrap_or_default();
        let number = problem.step.and_then(|step| *amounts.keys().rev().nth(step)?);
        match remainder.steps.iter().find(|step| Some(step.number) == number) {
            Some(step) => {
                let problem = problem.without_step();
                Problem {
                    detail: format!("the refund from {}: {}", step.payee, problem.detail),
                    account: None,
                    ..problem
                }
            }
            None => problem,
        }
    }

    /// The page with the form.
    pub fn draw(&self, visitor: &Visitor, remainder: &Remainder, notice: &Markup) -> Markup {
        let field = |step: &RefundableStep, name: &str, value: &str| {
            html! { div.refundable {
                label {
                    (heading(step))
                    span.faint { "Up to " (balance(step.asset, step.left)) " of " (balance(step.asset, step.paid)) }
                    input name=(name) value=(value) inputmode="decimal" autocomplete="off";
                }
                @if step.payers.len() > 1 { p.faint { "This payment was drawn from several accounts. The last account \
                    is refunded first." } }
                @if let Some(hold) = &step.later_capture_of { p.faint {
                    "A later request captured this from hold " (request(hold.as_str())) ". "
                    a href=(url("/refund", &[("payment", hold.as_str())])) { "Refund that capture instead" }
                } }
            } }
        };
        let body = html! {
            (notice)
            @if remainder.offered().next().is_none() {
                p.says { "Nothing is left of " (request(&self.payment)) " that your token may refund." }
            } @else {
                form.card.narrow action="/refund/review" { div.fields {
                    (hidden(&[("id", &self.id), ("payment", &self.payment), ("seen", &remainder.fingerprint())]))
                    p { "Refund of " (request(&self.payment)) }
                    @if remainder.has_several {
                        fieldset {
                            legend { "Amounts to refund" }
                            @for step in remainder.steps.iter().filter(|step| step.left > 0) {
                                @let name = format!("{STEP}{}", step.number);
                                @if step.may_refund {
                                    (field(step, &name, self.others.get(&name).map_or("", String::as_str)))
                                } @else { div.refundable {
                                    (heading(step))
                                    p.faint { "Your token may not refund this " (balance(step.asset, step.left)) "." }
                                } }
                            }
                        }
                    } @else {
                        @for step in remainder.offered() { (field(step, "amount", &self.amount)) }
                        p.faint { "Leave the amount empty to refund all that is left." }
                    }
                    label { "Memo" input name="memo" value=(self.memo) maxlength="256"; }
                    (date_input(visitor, &self.date))
                    div.row { @if remainder.has_several {
                        button.main name="scope" value="steps" { "Review" }
                        @if remainder.may_refund_all && !remainder.has_later_capture() {
                            button name="scope" value="all" { "Review a full refund" }
                        }
                    } @else { button.main { "Review" } } }
                } }
            }
        };
        page(visitor, "/payments", "Refund", &body)
    }
}

/// The way that a step's money goes back.
fn heading(step: &RefundableStep) -> Markup {
    html! { span.name {
        span.name { (step.payee) } " → "
        @for (at, payer) in step.payers.iter().rev().enumerate() { @if at > 0 { ", then " } span.name { (payer) } }
        @if !step.memo.is_empty() { " " span.faint { (text(&step.memo)) } }
    } }
}
