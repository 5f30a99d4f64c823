//! The closed accounting period, and the form that closes and reopens it.

use maud::{Markup, html};
use raftbank_client::ApiError;
use raftbank_client::ledger::{Day, Operation, RequestId};

use crate::api::write::Write;
use crate::problem::Problem;
use crate::ui::shared::field::{Field, InField, Kind, Mistake};
use crate::ui::shared::form::{Action, Input, Review};
use crate::ui::shared::layout::{hidden, url};
use crate::ui::shared::month::{Month, date_field};
use crate::ui::shared::session::Visitor;

/// Its fields `from` and `at` are the period of the report to return to.
pub struct Period;

/// The state of the period, with the forms if the visitor may use them. The page reports on `from` to `day`, and
/// `day` is proposed for closing if it has ended.
///
/// # Errors
/// No node responds.
pub async fn section(visitor: &Visitor, from: &str, day: Day) -> Result<Markup, ApiError> {
    let closed = visitor.caller.client().closed_through(false).await?;
    let form = |how: &str, proposed: Option<Day>, button: &str| {
        let proposed = proposed.map(|day| day.to_string()).unwrap_or_default();
        html! { form.inline action="/period/review" {
            (hidden(&[("how", how), ("from", from), ("at", &day.to_string())]))
            (Field::new("day", label(how), Kind::Date, &proposed, None).required())
            button { (button) }
        } }
    };
    Ok(html! { section.card #period {
        h2 { "Accounting period" }
        p { @if let Some(closed) = closed {
            "Closed through " strong { time { (closed) } }
            ". Payments with that value date or an earlier one are declined."
        } @else {
            "No period is closed, so a back-dated payment can still change any report."
        } }
        @if visitor.caller.token.rights.may_change_period() {
            (form("close", Some(day).filter(|day| Some(*day) > closed && *day < visitor.calendar.today()), "Close…"))
            @if let Some(closed) = closed { (form("reopen", Some(Month::of(closed).days().0), "Reopen…")) }
        }
    } })
}

fn label(how: &str) -> &'static str {
    if how == "close" { "Close through" } else { "Reopen from" }
}

impl Action for Period {
    const PATH: &'static str = "/period";
    const SECTION: &'static str = "/month-end";
    const TITLE: &'static str = "Accounting period";

    fn origin(input: &Input) -> (&'static str, String) {
        ("Back to Month-end", Self::result(input))
    }

    fn summary(input: &Input) -> String {
        format!("{} {}", label(input.get("how")), input.get("day"))
    }

    fn result(input: &Input) -> String {
        url("/month-end", &[("from", input.get("from")), ("at", input.get("at"))])
    }

    async fn load(_: &Visitor, _: &mut Input) -> Result<Self, Problem> {
        Ok(Self)
    }

    fn edit(&self, _: &Visitor, input: &Input) -> Option<Markup> {
        let fields = html! {
            (input.field("day", label(input.get("how")), Kind::Date).required())
            div.row { button.main { "Review" } a href=(Self::result(input)) { "Cancel" } }
        };
        Some(input.form(&["how", "from", "at"], &fields))
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, input: &Input) -> Result<Write<'a>, Mistake> {
        let day = date_field(input.get("day")).in_field("day")?.ok_or_else(|| Mistake::new("day", "choose a day"))?;
        let operation = match input.get("how") {
            "close" => Operation::ClosePeriod { through: day },
            "reopen" => Operation::ReopenPeriod { from: day },
            _ => return Err(Mistake::new("how", "a period can only be closed or reopened")),
        };
        Ok(Write::control(&visitor.caller, id, operation)?)
    }

    fn describe(&self, _: &Visitor, input: &Input, review: &mut Review) {
        let (title, which, effect) = match input.get("how") {
            "close" => ("Close the period", "or earlier", "declined, so reports up to that day stay as they are"),
            _ => {
                ("Reopen the period", "or later", "accepted again, so reports that were already handed out may change")
            }
        };
        (review.title, review.label) = (title, title);
        review.effect = html! {
            @if review.warnings.is_empty() {
                p { "Payments dated " (input.get("day")) " " (which) " will be " (effect) "." }
            }
            p.faint { "The ledger records this under your token's name." }
        };
    }

    fn blame(&self, _: &Input, problem: Problem) -> Mistake {
        Mistake { field: if problem.status == 422 { "day" } else { "" }.to_owned(), ..problem.into() }
    }
}
