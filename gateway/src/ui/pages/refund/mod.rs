//! Refunds: choose the capture of a hold, fill in the form, review it, confirm it.
//!
//! A confirmation moves the amounts that its review showed. If what is left of the payment has changed since, it leads
//! to a new review instead, because somebody else may just have made the same refund.

mod form;
mod remainder;

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::ledger::RequestId;
use raftbank_client::{Hold, PaymentDetails};

use self::form::{RefundForm, reviewed_amounts};
use self::remainder::Remainder;
pub use self::remainder::own_parts;
use crate::api::lookup::{self, shown};
use crate::api::write::Write;
use crate::problem::Problem;
use crate::ui::shared::activity::parties;
use crate::ui::shared::amounts::balance;
use crate::ui::shared::field::Mistake;
use crate::ui::shared::form::{Action, Input, REVIEWED, Review, SEEN};
use crate::ui::shared::hold_history::HoldHistory;
use crate::ui::shared::layout::{request, text, url};
use crate::ui::shared::session::Visitor;

pub struct Refund {
    payment: String,
    remainder: Remainder,
    /// For a hold that was captured in parts, the list from which one capture is chosen.
    captures: Option<Markup>,
}

/// The link to the form, if the visitor may refund any part of a payment.
pub fn button(visitor: &Visitor, payment: &str, details: &PaymentDetails) -> Markup {
    let remainder = Remainder::of(payment, &details.request.entry, &details.refundable, &visitor.caller.token.rights);
    html! { @if remainder.offered().next().is_some() {
        a.button href=(url("/refund", &[("payment", payment)])) { "Refund" }
    } }
}

impl Action for Refund {
    const PATH: &'static str = "/refund";
    const SECTION: &'static str = "/payments";
    const TITLE: &'static str = "Refund";

    fn origin(input: &Input) -> (&'static str, String) {
        ("Open the payment", url("/request", &[("id", input.get("payment"))]))
    }

    fn summary(input: &Input) -> String {
        let amounts: Vec<_> = input.get(REVIEWED).split(',').filter_map(|pair| Some(pair.split_once(':')?.1)).collect();
        let amounts = if amounts.is_empty() { "all".to_owned() } else { amounts.join(" and ") };
        format!("Refund of {amounts} from payment {}", input.get("payment"))
    }

    async fn load(visitor: &Visitor, input: &mut Input) -> Result<Self, Problem> {
        let (mut found, _) = shown(&visitor.caller, input.get("payment"), None).await?;
        let mut captures = None;
        if let Some(hold) = found.hold.clone().filter(|hold| hold.id.as_str() == input.get("payment")) {
            captures = choose_capture(visitor, &hold, input).await?;
            (found, _) = shown(&visitor.caller, input.get("payment"), None).await?;
        }
        let rights = &visitor.caller.token.rights;
        let payment = input.get("payment").to_owned();
        Ok(Self {
            remainder: Remainder::of(&payment, &found.found.entry, &found.refundable, rights),
            payment,
            captures,
        })
    }

    fn check(&self) -> Result<(), Problem> {
        let Self { payment, remainder, captures } = self;
        if captures.is_some() || remainder.offered().next().is_some() {
            return Ok(());
        }
        if remainder.steps.iter().any(|step| step.left > 0) {
            return Err(Problem::new(
                StatusCode::FORBIDDEN,
                "not_permitted",
                format!("your token may not refund {payment}"),
            ));
        }
        let why = if remainder.steps.is_empty() {
            "moved nothing that can be refunded"
        } else {
            "already been refunded in full"
        };
        Err(Problem::new(StatusCode::CONFLICT, "changed", format!("request {payment} has {why}")))
    }

    fn fingerprint(&self) -> String {
        self.remainder.fingerprint()
    }

    fn edit(&self, visitor: &Visitor, input: &Input) -> Option<Markup> {
        Some(self.captures.clone().unwrap_or_else(|| RefundForm { input, remainder: &self.remainder }.draw(visitor)))
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, input: &Input) -> Result<Write<'a>, Mistake> {
        if self.captures.is_some() {
            return Err(Mistake::new("payment", "choose one of the captures"));
        }
        RefundForm { input, remainder: &self.remainder }.write(visitor, id).await
    }

    fn describe(&self, visitor: &Visitor, input: &Input, review: &mut Review) {
        (review.title, review.label) = ("Review refund", "Confirm refund");
        let payment = &self.payment;
        if !["", &self.fingerprint()].contains(&input.get(SEEN)) {
            let now = match &self.remainder.steps[..] {
                [step] => format!(", and is now {}", balance(step.asset, step.left)),
                _ => String::new(),
            };
            let changed = format!("what is left to refund of {payment} has changed since you saw it{now}");
            review.warnings.insert(0, changed + ". Check that this refund is still due");
        }
        review.reviewed = reviewed_amounts(&review.entry);
        review.details =
            html! { dt { "Refund of" } dd { (request(payment)) } (kept(visitor, &self.remainder, review)) };
    }

    fn blame(&self, input: &Input, problem: Problem) -> Mistake {
        RefundForm { input, remainder: &self.remainder }.blame(problem)
    }
}

/// A refund of the hold itself would keep whatever was paid along with a capture. So the form turns to the only capture,
/// or else this returns a list of them.
async fn choose_capture(visitor: &Visitor, hold: &Hold, input: &mut Input) -> Result<Option<Markup>, Problem> {
    let payment = lookup::payment(&visitor.caller, hold.id.as_str(), None).await?;
    let now = payment.holds.get(&hold.id).and_then(|now| visitor.caller.token.rights.visible_hold(now));
    let history = HoldHistory::of(&payment, &hold.id, now.as_ref().unwrap_or(&hold.pending));
    let captures: Vec<_> = history.captures().map(|row| row.entry.request.id.as_str()).collect();
    match captures[..] {
        [] => {}
        [only] if history.has_all_captures() => input.set("payment", only),
        _ => {
            return Ok(Some(html! { section.card {
                p { "Hold " (request(hold.id.as_str())) " was captured in parts. Choose the capture to refund." }
                (history.captures_table(visitor, true))
            } }));
        }
    }
    Ok(None)
}

/// The rows of a review for the movements that the refund leaves alone, such as a fee.
fn kept(visitor: &Visitor, remainder: &Remainder, review: &Review) -> Markup {
    let lines = review.entry.lines(&[]);
    let is_refunded =
        |number: u8| lines.iter().any(|line| line.refunded_step.is_none_or(|step| step == usize::from(number)));
    html! { @for step in remainder.steps.iter().filter(|step| step.left > 0 && !is_refunded(step.number)) {
        dt { "Not refunded" }
        dd {
            (balance(step.asset, step.left))
            @if let [payer] = &step.payers[..] { ", " (parties(visitor, payer, &step.payee)) }
            @if !step.memo.is_empty() { " " span.faint { (text(&step.memo)) } }
        }
    } }
}
