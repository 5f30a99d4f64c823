//! The page of one request: its current state, its movements, related requests, and the available actions.

mod movements;
mod receipts;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use maud::{Markup, html};
use raftbank_client::PaymentDetails;
use raftbank_client::ledger::{Entry, EntryLine, LineKind, Metadata, Operation, Outcome, Pending, RequestId};
use raftbank_client::payment::{Progress, Summary, amount_caveats, retain_lines_of};
use raftbank_client::text::visible;
use serde::Deserialize;

use self::movements::Movements;
use self::timeline::timeline;
use super::month_end::totals;
use super::{holds, refund};
use crate::api::lookup;
use crate::api::lookup::visible_lines;
use crate::app::App;
use crate::problem::Problem;
use crate::rights::{Denied, Hold, Rights};
use crate::ui::shared::activity;
use crate::ui::shared::amounts::money;
use crate::ui::shared::error_page::Params;
use crate::ui::shared::hold_history::HoldHistory;
use crate::ui::shared::layout::{forced, metadata, page_with_own_heading, pairs, request, text, time};
use crate::ui::shared::payment_summary::{detail, is_forced, listed, tone};
use crate::ui::shared::quorum::{self, stale_notice};
use crate::ui::shared::session::{LoggedIn, Visitor};

/// The most holds of one request whose history its page tells.
const EXPLAINED_MAX: usize = 3;

#[derive(Deserialize)]
struct PaymentParams {
    id: String,
}

pub fn router() -> Router<Arc<App>> {
    Router::new().route("/request", get(payment))
}

async fn payment(
    State(app): State<Arc<App>>,
    LoggedIn(visitor): LoggedIn,
    Params(PaymentParams { id }): Params<PaymentParams>,
) -> Result<Markup, Problem> {
    let id = id.trim();
    let freshness = app.try_catch_up().await;
    let payment = quorum::look_up(freshness, lookup::payment(&visitor.caller, id, Some(freshness))).await?;
    let page = PaymentPage::new(&visitor, &payment, id, freshness.is_stale())?;
    Ok(page_with_own_heading(&visitor, "/payments", &page.title(), &page.body(&app)))
}

/// A request, reduced to what its page shows to this visitor.
struct PaymentPage<'a> {
    visitor: &'a Visitor,
    payment: &'a PaymentDetails,
    /// The id that the visitor asked for.
    id: &'a str,
    /// Whether `id` is that of a hold that a transaction has placed. The page is then about that hold alone.
    is_step: bool,
    is_stale: bool,
    /// The visible lines that the page is about.
    lines: Vec<EntryLine<'a>>,
    /// The holds of `lines`, as they are now.
    holds: Vec<(RequestId, Pending)>,
    summary: Summary,
}

impl<'a> PaymentPage<'a> {
    fn new(visitor: &'a Visitor, payment: &'a PaymentDetails, id: &'a str, is_stale: bool) -> Result<Self, Denied> {
        let moved = &payment.request;
        let request_id = &moved.entry.request.id;
        let mut lines = visible_lines(&visitor.caller, moved);
        let is_step = request_id.as_str() != id;
        retain_lines_of(id, request_id, &mut lines);
        if is_step && lines.is_empty() {
            return Err(Denied::Id(format!("hold {id} involves only accounts that your token has no access to")));
        }
        let rights = &visitor.caller.token.rights;
        let holds = holds_of(payment, &lines, rights);
        let progress = Progress::of(&payment.found.entry, payment.holds.clone(), payment.totals.clone());
        let summary =
            Summary::of(&moved.entry, &lines, &progress, visitor.calendar.today(), |account| rights.sees(account));
        Ok(Self { visitor, payment, id, is_step, is_stale, lines, holds, summary })
    }

    fn entry(&self) -> &Entry {
        &self.payment.request.entry
    }

    fn is_committed(&self) -> bool {
        self.entry().outcome == Outcome::Committed
    }

    fn kind(&self) -> &'static str {
        if self.is_step { "Hold" } else { activity::kind(&self.entry().request.operation) }
    }

    fn title(&self) -> String {
        let Summary { amounts, memo, .. } = &self.summary;
        let parts = [listed(amounts), visible(memo).into_owned(), format!("{} {}", self.kind(), self.id)];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" · ")
    }

    fn body(&self, app: &App) -> Markup {
        let Self { visitor, payment, holds, .. } = self;
        let histories: Vec<_> =
            holds.iter().take(EXPLAINED_MAX).map(|(id, hold)| HoldHistory::of(payment, id, hold)).collect();
        html! {
            (stale_notice(self.is_stale))
            (self.state_section(&histories))
            (self.captures_section(&histories))
            (self.movements_section())
            @if let Some(attestation) = self.entry().request.attestation() { (totals::attested(attestation)) }
            div.two {
                (timeline(visitor, payment, holds, &histories))
                (self.details_section())
            }
            (receipts::section(app, visitor, payment))
        }
    }

    fn state_section(&self, histories: &[HoldHistory<'_>]) -> Markup {
        let Self { visitor, payment, id, lines, summary, .. } = self;
        let Summary { amounts, state, memo, .. } = summary;
        let entry = self.entry();
        let rights = &visitor.caller.token.rights;
        let detail = detail(summary, entry, lines, rights);
        html! { section.card.state.(tone(*state)) {
            h1.lead {
                @for amount in amounts { span.big.amount { (money(*amount)) } " " }
                @if amounts.is_empty() { (self.kind()) " " }
                @if !memo.is_empty() { span.memo { (text(memo)) } }
            }
            div.headline {
                @if !amounts.is_empty() { p.kind { (self.kind()) } }
                p.badge.(tone(*state)) #state { (state.name()) }
                @if is_forced(entry, lines, rights) { (forced()) }
                @if !self.is_stale { (refund::button(visitor, id, payment)) }
            }
            @if !detail.is_empty() { p.sentence { (detail) } }
            @for sentence in amount_caveats(entry, lines) { p.sentence { (sentence) } }
            @if self.is_committed() { (explanation(&entry.request.operation, lines, id, histories)) }
            @if self.is_committed() && !self.is_stale { (self.hold_buttons()) }
        } }
    }

    /// The actions on the request's hold, if it has exactly one.
    fn hold_buttons(&self) -> Markup {
        let [(id, _)] = &self.holds[..] else { return html! {} };
        // Rights depend on all payers.
        let hold = &self.payment.holds[id];
        let mut requests = self.payment.related.iter().chain([&self.payment.request]);
        let placing = requests.find(|row| row.entry.ids().any(|own| own == id));
        let author = placing.map(|row| (row.entry.request.by.as_ref(), row.time_ms));
        let hold = Hold { is_own: self.visitor.caller.is_creator(hold, author), pending: hold.clone() };
        holds::actions::buttons(self.visitor, id, &hold, false)
    }

    /// Only the page of a hold that has been captured has this section.
    fn captures_section(&self, histories: &[HoldHistory<'_>]) -> Markup {
        let own =
            histories.iter().find(|history| history.id.as_str() == self.id && history.captures().next().is_some());
        let Some(history) = own else { return html! {} };
        let has_several = history.captures().count() > 1;
        html! { section.card #captures { h2 { "Captures" } (history.captures_table(self.visitor, has_several)) } }
    }

    fn movements_section(&self) -> Markup {
        let Self { visitor, payment, lines, holds, .. } = self;
        let mut parts = refund::own_parts(self.entry(), &payment.refundable).to_vec();
        parts.retain(|part| lines.iter().any(|line| line.accounts() == [&part.from, &part.to]));
        let movements =
            Movements { visitor, moved: &payment.request, lines, parts: &parts, holds, is_step: self.is_step };
        let Some(table) = movements.table() else { return html! {} };
        html! { section.card {
            h2 { "Movements" }
            (table)
        } }
    }

    fn details_section(&self) -> Markup {
        let Self { visitor, payment, id, lines, .. } = self;
        let moved = &payment.request;
        let own = &moved.entry.request;
        html! { section.card {
            h2 { "Details" }
            dl {
                dt { "Id" } dd { code { (id) } }
                @if self.is_step { dt { "Placed by" } dd { (request(own.id.as_str())) } }
                @if lines.is_empty() { dt { "Subject" } dd { (activity::subject(visitor, &moved.entry)) } }
                @if let Some(by) = &own.by { dt { "Author" } dd { (by) } }
                dt { "Time" } dd { (time(visitor, moved.time_ms)) }
                @if own.date.is_some() || (self.is_committed() && own.operation.moves_money()) {
                    dt { @if self.is_committed() { "Value date" } @else { "Requested value date" } }
                    dd { (payment.found.date()) }
                }
                dt { "Block" }
                dd { @if visitor.caller.token.rights.sees_all() {
                    a href={ "/block?height=" (moved.height) } { (moved.height) }
                } @else { (moved.height) } }
            }
            @if !own.metadata.is_empty() { h2 { "Metadata" } dl { (metadata(&own.metadata)) } }
            (inherited_metadata(visitor, &own.metadata, lines))
        } }
    }
}

/// What the state leaves unsaid about a committed request. `id` is that of the page.
fn explanation(operation: &Operation, lines: &[EntryLine<'_>], id: &str, histories: &[HoldHistory<'_>]) -> Markup {
    let is_draw = operation.has_steps() && operation.steps().all(|step| step.kind == LineKind::Draw);
    html! {
        @for history in histories { p.name {
            @if history.id.as_str() != id { "Hold " (request(history.id.as_str())) ": " }
            (history.sentence())
        } }
        @if lines.iter().any(|line| line.is_forced) {
            p { "A forced payment goes through even if it overdraws the payer, or the payer is frozen." }
        }
        @if is_draw && lines.is_empty() { p { "Nothing was available to sweep." } }
    }
}

/// The holds that these lines place, adjust or end, as they are now and as far as they are visible.
fn holds_of(payment: &PaymentDetails, lines: &[EntryLine<'_>], rights: &Rights) -> Vec<(RequestId, Pending)> {
    let is_named = |id: &RequestId| match &payment.hold {
        Some(hold) => hold == id && !lines.is_empty(),
        None => lines.iter().any(|line| line.refunds.is_none() && line.hold == Some(id)),
    };
    let named = payment.holds.iter().filter(|(id, _)| is_named(id));
    named.filter_map(|(id, hold)| Some((id.clone(), rights.visible_hold(hold)?))).collect()
}

/// The further pairs by which a search finds this request, under the holds or payments that they come from. Those that
/// have the same pairs share a list.
fn inherited_metadata(visitor: &Visitor, own: &Metadata, lines: &[EntryLine<'_>]) -> Markup {
    let mut by_source: BTreeMap<&RequestId, BTreeSet<(&str, &str)>> = BTreeMap::new();
    for line in lines.iter().filter(|line| visitor.caller.token.rights.sees_line(line)) {
        let Some(id) = line.related() else { continue };
        by_source.entry(id).or_default().extend(line.inherited().filter(|pair| own.iter().all(|known| known != *pair)));
    }
    let mut by_pairs: BTreeMap<BTreeSet<(&str, &str)>, Vec<&RequestId>> = BTreeMap::new();
    for (id, pairs) in by_source.into_iter().filter(|(_, pairs)| !pairs.is_empty()) {
        by_pairs.entry(pairs).or_default().push(id);
    }
    html! { @for (inherited, ids) in by_pairs {
        h2 { "Metadata of " (request(ids[0].as_str())) @if ids.len() > 1 { " and " (ids.len() - 1) " more" } }
        dl { (pairs(inherited)) }
    } }
}
