//! The forms that capture, approve and void a hold.

use axum::http::StatusCode;
use maud::{Markup, html};
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::ledger::{Balance, Money, PendingStatus, RelatedHold, RequestId};
use raftbank_client::money::read;
use raftbank_client::{Form, Found, request_id};

use crate::api::lookup;
use crate::api::write::Write;
use crate::problem::Problem;
use crate::rights::{Denied, Hold};
use crate::tokens::Token;
use crate::ui::shared::activity::hold_parties;
use crate::ui::shared::amounts::{balance, money};
use crate::ui::shared::field::{InField, Kind, Mistake};
use crate::ui::shared::form::{self, Action, Input, Review, SEEN};
use crate::ui::shared::layout::{hidden, metadata, request, time, url};
use crate::ui::shared::session::Visitor;

/// The buttons that end a hold, if it is open and the visitor may. In a list, their names include its id.
pub fn buttons(visitor: &Visitor, id: &RequestId, hold: &Hold, is_listed: bool) -> Markup {
    let Token { name, rights, .. } = &*visitor.caller.token;
    let post = rights.check_post(hold).and_then(|()| rights.check_sum(hold.pending.amount, Denied::RefundOrPostLimit));
    let may_void = rights.check_void(hold).is_ok();
    let is_own = hold.pending.not_by.as_ref() == Some(name);
    let (accept, refuse) = match hold.pending.not_by {
        None if hold.pending.posted > 0 => ("Capture the rest", "Release the rest"),
        None => ("Capture", "Void"),
        Some(_) => ("Approve", if is_own { "Cancel request" } else { "Reject" }),
    };
    let named = |label: &str| is_listed.then(|| format!("{label} {id}"));
    let fields = [("hold", id.as_str())];
    let void = html! { button aria-label=[named(refuse)] { (refuse) } };
    html! { @if hold.pending.is_open() { div.row {
        @if post.is_ok() && !is_own { form action=(Capture::PATH) {
            (hidden(&fields)) (hidden(&[(SEEN, &plain(hold.pending.amount))]))
            button.main aria-label=[named(accept)] { (accept) }
        } }
        // Only whoever has asked for an approval is asked again, because the button stands where Approve would.
        @if may_void && is_own { form action=(Void::PATH) { (hidden(&fields)) (void) } }
        @else if may_void { (form::button::<Void>(visitor, &fields, &void)) }
        @if is_own {
            p.faint { "You requested this, so someone else must approve it." }
        } @else if let Err(denied) = &post && may_void {
            p.faint.sentence { (denied) "." }
        }
    } } }
}

/// The hold that a form is about.
struct Subject {
    id: RequestId,
    hold: Hold,
    placing: Found,
}

impl Subject {
    async fn load(visitor: &Visitor, input: &Input) -> Result<Self, Problem> {
        let id = request_id(input.get("hold"))?;
        let hold = visitor.caller.hold(&id).await?;
        Ok(Self { placing: lookup::found(&visitor.caller, &id).await?, id, hold })
    }

    fn origin(input: &Input) -> (&'static str, String) {
        ("Open the hold", url("/request", &[("id", input.get("hold"))]))
    }

    fn check_open(&self) -> Result<(), Problem> {
        let fate = match self.hold.pending.status {
            PendingStatus::Pending => return Ok(()),
            PendingStatus::Posted if self.hold.pending.not_by.is_some() => "already been approved",
            PendingStatus::Posted => "already been captured",
            PendingStatus::Voided => "already been voided",
            PendingStatus::Expired => "expired",
        };
        let why = format!("hold {} has {fate}, so this form cannot be executed", self.id);
        Err(Problem::new(StatusCode::CONFLICT, "changed", why))
    }

    fn describe(&self, visitor: &Visitor, review: &mut Review, rest: &Markup) {
        let Self { id, hold: Hold { pending, .. }, placing } = self;
        let asked = &placing.entry.request;
        let asked_ms = placing.block.header.time_ms;
        review.holds.extend(RelatedHold::placed_by(&placing.entry, id, asked_ms));
        for related in &mut review.holds {
            related.pending = pending.clone();
        }
        review.details = html! {
            dt { "Hold" } dd { (request(id.as_str())) }
            @if let Some(by) = &asked.by { dt { "Requested by" } dd { (by) } }
            dt { "Requested" } dd { (time(visitor, asked_ms)) }
            dt { "Expires" } dd { (time(visitor, pending.expires_ms)) }
            @if pending.posted > 0 {
                dt { "Captured before" } dd { (balance(pending.amount.asset, pending.posted.into())) }
            }
            (rest)
            (metadata(&asked.metadata))
        };
    }
}

/// Captures some or all of a hold, or approves all of a four-eyes hold.
pub struct Capture(Subject);

impl Capture {
    fn is_approval(&self) -> bool {
        self.0.hold.pending.not_by.is_some()
    }

    /// The amount, and whether the rest stays on hold.
    fn choice(&self, input: &Input) -> Result<(Money, bool), Mistake> {
        let held = self.0.hold.pending.amount;
        let stated = Some(input.get(form::REVIEWED)).filter(|text| !text.is_empty());
        let amount = match stated.map(|text| Amount::Text(text.to_owned())).or_else(|| input.amount("amount")) {
            Some(typed) => {
                typed.doubt(held.asset).map_or_else(|| read(typed.text(), held.asset), Err).in_field("amount")?
            }
            None => held,
        };
        if self.is_approval() && amount != held {
            return Err(Mistake::new("amount", format!("an approval covers the whole amount of {}", money(held))));
        }
        // A capture that has been executed has changed what is held, and must still be the same request.
        let seen = read(input.get(SEEN), held.asset).ok().filter(|_| stated.is_some()).unwrap_or(held);
        Ok((amount, input.get("keep") == "true" && amount != seen))
    }
}

impl Action for Capture {
    const PATH: &'static str = "/capture";
    const SECTION: &'static str = "/holds";
    const TITLE: &'static str = "Capture";

    fn origin(input: &Input) -> (&'static str, String) {
        Subject::origin(input)
    }

    fn summary(input: &Input) -> String {
        format!("Capture of {} from hold {}", input.get(form::REVIEWED), input.get("hold"))
    }

    fn result(input: &Input) -> String {
        Subject::origin(input).1
    }

    async fn load(visitor: &Visitor, input: &mut Input) -> Result<Self, Problem> {
        let subject = Subject::load(visitor, input).await?;
        visitor.caller.token.rights.check_post(&subject.hold).map_err(|denied| visitor.caller.deny(denied))?;
        Ok(Self(subject))
    }

    fn check(&self) -> Result<(), Problem> {
        self.0.check_open()
    }

    fn fingerprint(&self) -> String {
        plain(self.0.hold.pending.amount)
    }

    fn edit(&self, visitor: &Visitor, input: &Input) -> Option<Markup> {
        let held = &self.0.hold.pending;
        let hint = format!("up to {}", money(held.amount));
        let fields = html! {
            p { "Hold " (request(self.0.id.as_str())) ": " (hold_parties(visitor, held)) }
            @if held.posted > 0 { p { (balance(held.amount.asset, held.posted.into())) " has already been captured." } }
            (input.field("amount", "Amount", Kind::Number).hint(&hint).or(&plain(held.amount)).required())
            label.tick {
                input type="checkbox" name="keep" value="true" checked[input.get("keep") == "true"];
                "Keep the rest on hold"
            }
            button.main { "Review" }
        };
        (!self.is_approval()).then(|| input.form(&["hold"], &fields))
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, input: &Input) -> Result<Write<'a>, Mistake> {
        let (amount, keep) = self.choice(input)?;
        // The amount is stated, so a change after the review's check cannot alter what moves.
        let amount = Some(Amount::Text(plain(amount)));
        let hold = self.0.id.to_string();
        let step = NewStep::Post { hold, amount, asset: None, memo: String::new(), is_final: keep.then_some(false) };
        Ok(Write::of(&visitor.caller, id, None, &[step], Form::Single).await?)
    }

    fn describe(&self, visitor: &Visitor, input: &Input, review: &mut Review) {
        (review.title, review.label) = match self.is_approval() {
            true => ("Review approval", "Confirm approval"),
            false => ("Review capture", "Confirm capture"),
        };
        let held = self.0.hold.pending.amount;
        if let Some(seen) = read(input.get(SEEN), held.asset).ok().filter(|seen| *seen != held) {
            let [seen, held] = [seen, held].map(money);
            review.warnings.insert(0, format!("the amount on hold has changed from {seen} to {held} since you saw it"));
        }
        let (amount, keep) = self.choice(input).unwrap_or((held, false));
        review.reviewed = plain(amount);
        let rest = Balance::from(held) - Balance::from(amount);
        let label = if keep { "Stays on hold" } else { "Released" };
        self.0.describe(visitor, review, &html! { @if rest > 0 { dt { (label) } dd { (balance(held.asset, rest)) } } });
    }
}

/// Releases what is left of a hold.
pub struct Void(Subject);

impl Action for Void {
    const PATH: &'static str = "/void";
    const SECTION: &'static str = "/holds";
    const TITLE: &'static str = "Void";

    fn origin(input: &Input) -> (&'static str, String) {
        Subject::origin(input)
    }

    fn summary(input: &Input) -> String {
        format!("Void of hold {}", input.get("hold"))
    }

    fn result(input: &Input) -> String {
        Subject::origin(input).1
    }

    async fn load(visitor: &Visitor, input: &mut Input) -> Result<Self, Problem> {
        let subject = Subject::load(visitor, input).await?;
        // The form would show amounts of accounts that the token may not see.
        if subject.hold.pending.from.are_several() {
            visitor.caller.token.rights.check_void(&subject.hold).map_err(|_| visitor.caller.deny(Denied::Foreign))?;
        }
        Ok(Self(subject))
    }

    fn check(&self) -> Result<(), Problem> {
        self.0.check_open()
    }

    async fn write<'a>(&self, visitor: &'a Visitor, id: RequestId, _: &Input) -> Result<Write<'a>, Mistake> {
        Ok(Write::of(&visitor.caller, id, None, &[NewStep::Void { hold: self.0.id.to_string() }], Form::Single).await?)
    }

    fn describe(&self, visitor: &Visitor, _: &Input, review: &mut Review) {
        (review.title, review.label) = ("Release this hold?", "Release the funds");
        review.effect = html! { p { "This payment will not be made. To pay later, you need a new request." } };
        self.0.describe(visitor, review, &html! {});
    }
}

/// An amount as a form carries it.
fn plain(amount: Money) -> String {
    amount.asset.show(amount.into())
}
