//! The refund form: its fields, its markup, and the write that it asks for.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::Form;
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::ledger::{Asset, Balance, Entry, RequestId};

use super::remainder::{RefundableStep, Remainder};
use crate::api::write::Write;
use crate::problem::Problem;
use crate::ui::shared::amounts::balance;
use crate::ui::shared::field::{Kind, Mistake};
use crate::ui::shared::form::{self, Input, REVIEWED};
use crate::ui::shared::layout::{request, text, url};
use crate::ui::shared::session::Visitor;

/// With a step's number, the name of the field for its amount.
const STEP: &str = "step-";
/// The reviewed amounts of a linked transfer that the single verb refunds: all legs in full.
const ALL_LEGS: &str = "legs";

/// The form as it was filled in.
///
/// A payment with one movement has the field `amount`, which is empty for all that is left. One with several has a field
/// for each step, and `scope` is `steps` for those amounts, or `all` for all that is left.
pub struct RefundForm<'a> {
    pub input: &'a Input,
    pub remainder: &'a Remainder,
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

impl RefundForm<'_> {
    /// The refund that it asks for.
    ///
    /// # Errors
    /// A field is invalid, or the visitor may not make this refund.
    pub async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId) -> Result<Write<'a>, Mistake> {
        let date = self.input.date()?;
        let is_all_legs = self.input.get(REVIEWED) == ALL_LEGS;
        let mut amounts = self.amounts()?;
        let refund = |step: Option<u8>, amount| NewStep::Reverse {
            request: self.input.get("payment").to_owned(),
            step: step.into(),
            amount,
            asset: None,
            memo: self.input.get("memo").to_owned(),
            force: false,
        };
        if amounts.len() <= 1 && self.input.get("scope") != "steps" {
            let (step, amount) = amounts.pop_first().unzip();
            let mut write =
                Write::of(&visitor.caller, id, date, &[refund(step.flatten(), amount)], Form::Single).await?;
            if is_all_legs && write.request.transaction().is_some() {
                let why = "one of the transfers was just refunded, so this refund was not made; review it again";
                return Err(Problem::new(StatusCode::CONFLICT, "changed", why).into());
            }
            // What was reviewed must not be reduced to what another refund leaves.
            write.is_remainder &= !is_all_legs;
            return Ok(write);
        }
        // The last one first: a seller gets the fee back before repaying the buyer.
        let steps: Vec<_> = amounts.into_iter().rev().map(|(step, amount)| refund(step, Some(amount))).collect();
        Ok(Write::of(&visitor.caller, id, date, &steps, Form::Transaction).await?)
    }

    /// The amount for each step. Empty for all that is left.
    fn amounts(&self) -> Result<BTreeMap<Option<u8>, Amount>, Mistake> {
        let Self { input, remainder } = self;
        if !["", ALL_LEGS].contains(&input.get(REVIEWED)) {
            let pair = |pair: &str| {
                let (step, amount) = pair.split_once(':')?;
                Some((if step.is_empty() { None } else { Some(step.parse().ok()?) }, Amount::Text(amount.to_owned())))
            };
            let amounts: Option<_> = input.get(REVIEWED).split(',').map(pair).collect();
            return amounts.ok_or_else(|| Mistake::new(REVIEWED, "the reviewed amounts are malformed"));
        }
        // A step whose amount is zero is left out, like one whose field is empty.
        let is_nonzero = |amount: &Amount| !amount.text().bytes().all(|byte| matches!(byte, b'0' | b'.' | b','));
        let step = |(name, _): (&str, &str)| {
            Some((Some(name.strip_prefix(STEP)?.parse().ok()?), input.amount(name).filter(is_nonzero)?))
        };
        let amounts: BTreeMap<Option<u8>, Amount> = input.pairs().into_iter().filter_map(step).collect();
        match (input.get("scope") == "steps", amounts.is_empty()) {
            (true, true) => Err(Mistake::new("scope", "enter an amount for at least one movement")),
            (true, false) => Ok(amounts),
            (false, false) => Err(Mistake::new("scope", "to refund everything, clear the individual amounts")),
            (false, true) if remainder.has_several && remainder.has_later_capture() => Err(Mistake::new(
                "scope",
                "a full refund would also return money that a later request captured; enter the amounts",
            )),
            // The review shows these amounts, so a capture that commits meanwhile must not add to them.
            (false, true)
                if remainder.places_hold && !remainder.has_later_capture() && input.amount("amount").is_none() =>
            {
                let left = |step: &RefundableStep| (Some(step.number), Amount::Text(step.asset.show(step.left)));
                Ok(remainder.offered().map(left).collect())
            }
            (false, true) => {
                // The only movement of a transaction can be next to a hold, which would make a bare amount ambiguous.
                let only = if remainder.is_numbered && !remainder.has_several { remainder.steps.first() } else { None };
                Ok(input.amount("amount").map(|amount| (only.map(|step| step.number), amount)).into_iter().collect())
            }
        }
    }

    /// A problem names a step of the refund by its number, but the form has a field for each step of the payment.
    pub fn blame(&self, problem: Problem) -> Mistake {
        let amounts = self.amounts().unwrap_or_default();
        match problem.step.and_then(|step| *amounts.keys().rev().nth(step)?) {
            Some(number) if self.remainder.has_several => {
                Mistake { field: format!("{STEP}{number}"), ..problem.without_step().into() }
            }
            _ => form::blame(self.input, problem.without_step()),
        }
    }

    /// The form.
    pub fn draw(&self, visitor: &Visitor) -> Markup {
        let Self { input, remainder } = self;
        let field = |step: &RefundableStep, name: &str| {
            let label = html! {
                (heading(step)) br;
                span.faint { "Up to " (balance(step.asset, step.left)) " of " (balance(step.asset, step.paid)) }
            };
            html! { div.refundable {
                (input.field(name, label, Kind::Number))
                @if step.payers.len() > 1 { p.faint { "This payment was drawn from several accounts. The last account \
                    is refunded first." } }
                @if let Some(hold) = &step.later_capture_of { p.faint {
                    "A later request captured this from hold " (request(hold.as_str()))
                    ". This field does not refund what that request paid along with it. "
                    a href=(url("/refund", &[("payment", hold.as_str())])) { "Refund that capture instead" }
                } }
            } }
        };
        let fields = html! {
            p { "Refund of " (request(input.get("payment"))) }
            @if remainder.has_several {
                fieldset {
                    legend { "Amounts to refund" }
                    @for step in remainder.steps.iter().filter(|step| step.left > 0) {
                        @if step.may_refund { (field(step, &format!("{STEP}{}", step.number))) } @else { div.refundable {
                            (heading(step))
                            p.faint { "Your token may not refund this " (balance(step.asset, step.left)) "." }
                        } }
                    }
                }
            } @else {
                @for step in remainder.offered() { (field(step, "amount")) }
                p.faint { "Leave the amount empty to refund all that is left." }
            }
            (input.field("memo", "Memo", Kind::Text))
            (input.date_field(visitor))
            div.row { @if remainder.has_several {
                button.main name="scope" value="steps" { "Review" }
                @if remainder.may_refund_all && !remainder.has_later_capture() {
                    button name="scope" value="all" { "Review a full refund" }
                }
            } @else { button.main { "Review" } } }
        };
        input.form(&["payment"], &fields)
    }
}

/// The way that a step's money goes back.
fn heading(step: &RefundableStep) -> Markup {
    html! { span.name {
        span.name { (step.payee) } " → "
        @if step.payers.is_empty() { "the hold's accounts that are not yet repaid" }
        @for (at, payer) in step.payers.iter().rev().enumerate() { @if at > 0 { ", then " } span.name { (payer) } }
        @if !step.memo.is_empty() { " " span.faint { (text(&step.memo)) } }
    } }
}
