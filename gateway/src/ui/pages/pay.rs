//! The form for transfers and holds.

use std::time::Duration;

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::bodies::{NewStep, Sources};
use raftbank_client::ledger::RequestId;
use raftbank_client::{Form, account};

use crate::api::write::Write;
use crate::problem::Problem;
use crate::ui::shared::field::{InField, Kind, Mistake};
use crate::ui::shared::form::{Action, Input, Review};
use crate::ui::shared::session::Visitor;

const DAY_S: u64 = 24 * 60 * 60;
const HOLD_DAYS_MAX: u64 = raftbank_client::ledger::TIMEOUT_MS_MAX / 1_000 / DAY_S;
/// The values of `how`, with their labels.
const TYPES: [(&str, &str); 3] = [
    ("now", "Immediate transfer"),
    ("hold", "Hold: reserve now, capture later"),
    ("eyes", "Four-eyes hold: someone else must approve"),
];

pub struct Transfer;

fn is_hold(input: &Input) -> bool {
    ["hold", "eyes"].contains(&input.get("how"))
}

impl Action for Transfer {
    const PATH: &'static str = "/pay";
    const SECTION: &'static str = "/pay";
    const TITLE: &'static str = "New transfer";

    fn origin(_: &Input) -> (&'static str, String) {
        ("Start a new payment", Self::PATH.to_owned())
    }

    fn summary(input: &Input) -> String {
        let [amount, from, to, memo] = ["amount", "from", "to", "memo"].map(|name| input.get(name));
        let kind = if is_hold(input) { "Hold" } else { "Transfer" };
        format!("{kind} of {amount} from {from} to {to}{}{memo}", if memo.is_empty() { "" } else { ": " })
    }

    async fn load(visitor: &Visitor, _: &mut Input) -> Result<Self, Problem> {
        let denied =
            || Problem::new(StatusCode::FORBIDDEN, "not_permitted", "your token is not allowed to make transfers");
        visitor.caller.token.rights.may_pay().then_some(Self).ok_or_else(denied)
    }

    fn edit(&self, visitor: &Visitor, input: &Input) -> Option<Markup> {
        let how = if is_hold(input) { input.get("how") } else { "now" };
        let fields = html! {
            (input.field("from", "From", Kind::Name).required())
            (input.field("to", "To", Kind::Name).required())
            (input.field("amount", "Amount", Kind::Number).required())
            (input.field("memo", "Memo", Kind::Text))
            fieldset {
                legend { "Type" }
                @for (value, label) in TYPES {
                    label.tick { input type="radio" name="how" value=(value) checked[value == how]; (label) }
                }
            }
            (input.date_field(visitor))
            div.for-holds {
                (input.field("days", "Hold expiry (days)", Kind::Number).or(&7))
                p.faint { "To reserve from several accounts in order, separate them by commas under From." }
            }
            button.main { "Review" }
        };
        Some(input.form(&[], &fields))
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, input: &Input) -> Result<Write<'a>, Mistake> {
        let from = if is_hold(input) {
            Sources::typed(input.get("from"))
        } else {
            Sources(vec![input.get("from").to_owned()])
        };
        for name in &from.0 {
            account(name).in_field("from")?;
        }
        let to = account(input.get("to")).in_field("to")?.to_string();
        let date = input.date()?;
        let memo = input.get("memo").to_owned();
        let amount = input.amount("amount").ok_or_else(|| Mistake::new("amount", "enter an amount"))?;
        let step = match input.get("how") {
            "" | "now" => NewStep::transfer(input.get("from"), to, amount, None, memo),
            _ if !is_hold(input) => return Err(Mistake::new("how", "choose a type")),
            _ if date.is_some() => {
                let why = "a hold has no value date: its money counts from the day that it is captured";
                return Err(Mistake::new("date", why));
            }
            how => {
                let days = input.get("days").parse().ok().filter(|days| (1..=HOLD_DAYS_MAX).contains(days));
                let wrong = || Mistake::new("days", format!("enter a whole number of days from 1 to {HOLD_DAYS_MAX}"));
                let expires_in = Duration::from_secs(days.ok_or_else(wrong)? * DAY_S);
                let four_eyes = how == "eyes";
                NewStep::Hold { id: id.to_string(), from, to, amount, asset: None, expires_in, memo, four_eyes }
            }
        };
        Ok(Write::of(&visitor.caller, id, date, &[step], Form::Single).await?)
    }

    fn describe(&self, _: &Visitor, input: &Input, review: &mut Review) {
        (review.title, review.label) =
            if is_hold(input) { ("Review hold", "Confirm hold") } else { ("Review transfer", "Confirm transfer") };
    }
}
