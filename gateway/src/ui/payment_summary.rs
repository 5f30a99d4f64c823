//! A payment's headline amount and present state, which its row in a list and its own page share.
//!
//! Both come only from the lines that the token may see, so they say nothing about the steps of others.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_client::api::HELD_ROWS_MAX;
use raftbank_client::ledger::{
    Account, Amount, Day, Entry, EntryLine, LineKind, Money, Original, Outcome, Pending, RefundBalance, Refundable,
    RequestId, Returned, SOURCES_MAX,
};
use raftbank_client::{
    ApiError, Culprit, NodeClient, PaymentDetails, headline_amounts, is_refunded_in_full, main_line, principal_lines,
};

use super::amounts::money;
use super::payment_state::{PaymentState, State};
use crate::rights::Rights;

/// What a request comes to, and what has become of it.
#[derive(Debug)]
pub struct PaymentSummary {
    /// Its amount in each currency, as [`headline_amounts`] defines it. Empty if it has no lines. A hold counts with
    /// what it has captured and still holds.
    pub amounts: Vec<Money>,
    /// How much of that was refunded.
    pub refunded: Vec<Money>,
    pub state: PaymentState,
    pub is_forced: bool,
    /// The memo of its largest line, or else of another line of that payer.
    pub memo: String,
    /// The position of its largest line among the given ones.
    pub main: Option<usize>,
    /// Whether it committed and adds nothing to other rows of a list: it moved no money, and every hold that it placed
    /// has ended in captures, which are rows of their own.
    pub is_redundant: bool,
}

/// The present holds and refund totals of some requests.
#[derive(Debug, Default)]
pub struct Progress {
    holds: BTreeMap<RequestId, Pending>,
    totals: BTreeMap<RequestId, Returned>,
    /// The unredacted form of the requests, at least where [`is_ambiguous`] holds. Nothing of it is shown.
    recorded: BTreeMap<RequestId, Original>,
}

impl Progress {
    /// That of a single request.
    pub fn of(payment: &PaymentDetails) -> Self {
        let request = &payment.found.entry.request;
        let recorded = BTreeMap::from([(request.id.clone(), Original::of(request))]);
        Self { holds: payment.holds.clone(), totals: payment.totals.clone(), recorded }
    }

    /// Takes two reads for every thousand ids, however many requests they belong to, and one for each ambiguous draw.
    ///
    /// # Errors
    /// No node responds.
    pub async fn read(client: &NodeClient, requests: &[(&Entry, &[EntryLine<'_>])]) -> Result<Self, ApiError> {
        let (mut holds, mut payments) = (BTreeSet::new(), BTreeSet::new());
        // The hold of a declined transaction does not exist, and a later hold may have taken its id.
        for (entry, lines) in requests.iter().filter(|(entry, _)| entry.outcome == Outcome::Committed) {
            for line in lines.iter().filter(|line| line.kind != LineKind::Refund) {
                holds.extend(line.hold.map(ToString::to_string));
                payments.extend(line.hold.into_iter().chain([&entry.request.id]).cloned());
            }
        }
        let (mut progress, payments) = (Self::default(), Vec::from_iter(payments));
        for ids in Vec::from_iter(holds).chunks(HELD_ROWS_MAX) {
            progress.holds.extend(client.held_by_id(ids.to_vec()).await?.rows);
        }
        let totals = client.refund_totals(&payments).await?;
        progress.totals.extend(payments.into_iter().zip(totals).filter_map(|(id, total)| Some((id, total?))));
        for (Entry { request, .. }, lines) in requests {
            if progress.totals.get(&request.id).is_some_and(|total| is_ambiguous(total, lines)) {
                let recorded = client.look_up_entry(&request.id).await?.entry.request;
                progress.recorded.insert(request.id.clone(), Original::of(&recorded));
            }
        }
        Ok(progress)
    }

    /// The hold that a line of a committed request placed.
    fn placed(&self, line: &EntryLine<'_>) -> Option<&Pending> {
        self.holds.get(line.hold.filter(|_| line.kind == LineKind::Hold)?)
    }

    /// For each line, what it has moved and what is left of that to refund, in minor units. Empty without refunds.
    fn balances(&self, entry: &Entry, lines: &[EntryLine<'_>]) -> Vec<(u64, u64)> {
        let ids = lines.iter().filter_map(|line| line.hold).chain([&entry.request.id]);
        if !ids.filter_map(|id| self.totals.get(id)).any(Returned::is_refunded) {
            return Vec::new();
        }
        let recorded = self.recorded.get(&entry.request.id);
        let original = recorded.cloned().unwrap_or_else(|| Original::of(&entry.request));
        let parts = original.refundable(None);
        let of_line = |line: &EntryLine<'_>| {
            let total = self.totals.get(&entry.request.id).filter(|_| line.kind == LineKind::Draw);
            let sources = total.map(|total| sources(total, line, lines));
            let part = match line.hold.filter(|_| line.kind == LineKind::Hold) {
                None if line.kind == LineKind::Draw && recorded.is_none() => (
                    u8::try_from(line.step).ok()?,
                    Refundable::Drawn { from: sources.as_ref()?, to: &line.to, memo: "" },
                ),
                Some(hold) => (u8::try_from(line.step).ok()?, Refundable::Hold(hold)),
                None => parts.iter().find(|(step, _)| usize::from(*step) == line.step)?.clone(),
            };
            let balance = RefundBalance::of(Some(&original), &part, |id| self.holds.get(id), |id| self.totals.get(id))?;
            let (_, paid) = balance.paid.iter().find(|(payer, _)| *payer == *line.from)?;
            let left = balance.split(balance.left).into_iter().find(|(payer, _)| **payer == *line.from);
            Some((*paid, left.map_or(0, |(_, left)| left.amount.get())))
        };
        lines.iter().map(|line| of_line(line).unwrap_or_default()).collect()
    }
}

/// The sources of the draw of `line` at the positions that `total` refers to. A restricted token's entry lacks the
/// sources that it may not see, so the lines are matched by amount, and the payee stands in for the others.
fn sources(total: &Returned, line: &EntryLine<'_>, lines: &[EntryLine<'_>]) -> Vec<Account> {
    let mut sources = vec![line.to.clone().into_owned(); SOURCES_MAX];
    let mut drawn = total.drawn.iter().filter(|drawn| usize::from(drawn.step) == line.step);
    for line in lines.iter().filter(|other| other.step == line.step) {
        let position = drawn.find(|drawn| drawn.amount == line.amount).map(|drawn| usize::from(drawn.source));
        if let Some(source) = position.and_then(|position| sources.get_mut(position)) {
            *source = line.from.clone().into_owned();
        }
    }
    sources
}

/// Whether [`sources`] could take a visible source for a hidden one that gave as much, and got another refund.
fn is_ambiguous(total: &Returned, lines: &[EntryLine<'_>]) -> bool {
    lines.iter().filter(|line| line.kind == LineKind::Draw).any(|line| {
        let shares = || total.drawn.iter().filter(|drawn| usize::from(drawn.step) == line.step);
        let whole = shares().map(|drawn| drawn.amount.amount.get()).sum();
        let visible = lines.iter().filter(|other| other.step == line.step && other.amount == line.amount);
        (1..whole).contains(&total.of(Some(line.step), whole))
            && shares().filter(|drawn| drawn.amount == line.amount).count() > visible.count()
    })
}

impl PaymentSummary {
    /// The summary of these lines of one request, on the ledger's day `today`.
    pub fn new(entry: &Entry, lines: &[EntryLine<'_>], progress: &Progress, rights: &Rights, today: Day) -> Self {
        let (is_committed, nothing) = (entry.outcome == Outcome::Committed, Progress::default());
        let progress = if is_committed { progress } else { &nothing };
        let mut principal = principal_lines(lines);
        for line in &mut principal {
            line.amount = progress.placed(line).map_or(line.amount, hold_amount);
        }
        let amounts = headline_amounts(&principal);
        let main = main_line(&principal);

        let balances = progress.balances(entry, &principal);
        let mut refunds = Vec::new();
        for (mut line, (paid, left)) in principal.iter().cloned().zip(&balances) {
            let Ok(amount) = Amount::new(paid - left) else { continue };
            line.amount.amount = amount;
            refunds.push(line);
        }
        let refunded = headline_amounts(&refunds);
        // An open hold comes first, because it still needs action.
        let open = principal.iter().filter_map(|line| progress.placed(line)).find(|hold| hold.is_open());
        let state = if let Some(why) = decline_reason(entry, lines, rights) {
            State::Declined.because(format!("{why}. Nothing was changed."))
        } else if !refunded.is_empty() {
            let parts = principal.iter().zip(&balances).map(|(line, (paid, left))| (line.accounts(), *paid, *left));
            let is_all = open.is_none() && is_refunded_in_full(&Vec::from_iter(parts));
            let state = if is_all { State::Refunded } else { State::PartlyRefunded };
            // The amounts leave out money that was passed on, so they alone would suggest that nothing is left.
            let rest = if is_all || refunded == amounts { not_refunded(&principal, &balances) } else { String::new() };
            state.because(format!("{}.{rest}", refund_clauses(&refunded, &amounts)))
        } else if let Some(date) = entry.request.date.filter(|date| *date > today) {
            State::FutureDated.because(format!("The money has moved. Statements show it on {date}."))
        } else {
            let state = match (open.or_else(|| progress.placed(main?)), main.map(|line| line.kind)) {
                (Some(hold), _) => State::of_hold(hold),
                (None, Some(LineKind::Void)) => State::Voided,
                (None, Some(kind)) if kind.captures() => State::Captured,
                _ => State::Completed,
            };
            state.because(String::new())
        };
        let is_live = |line: &EntryLine<'_>| {
            line.moved || progress.placed(line).is_some_and(|hold| hold.is_open() || hold.posted == 0)
        };
        // The memo of a fee that the payee pays says nothing about the sale.
        let of_payer = lines.iter().filter(|line| main.is_some_and(|main| main.from == line.from));
        let memo = main.into_iter().chain(of_payer).map(|line| line.memo).find(|memo| !memo.is_empty());
        Self {
            memo: memo.unwrap_or_default().to_owned(),
            main: main.and_then(|main| {
                lines.iter().position(|line| line.step == main.step && line.accounts() == main.accounts())
            }),
            is_forced: lines.iter().any(|line| line.is_forced)
                || rights.sees_all() && entry.request.operation.is_forced(),
            is_redundant: is_committed && !lines.iter().any(is_live),
            amounts,
            refunded,
            state,
        }
    }
}

/// Why a request was declined, for a reader who is shown these of its lines. `None` if it committed.
pub fn decline_reason(entry: &Entry, lines: &[EntryLine<'_>], rights: &Rights) -> Option<String> {
    let Outcome::Refused(why) = entry.outcome else { return None };
    let mut culprit = Culprit::of_transaction(entry);
    let is_foreign_account = culprit.account.take_if(|account| !rights.sees(account)).is_some();
    let is_hidden = |step: &mut usize| !lines.iter().any(|line| line.step == *step && rights.sees_line(line));
    let is_foreign_step = rights.is_confined() && !lines.is_empty() && culprit.step.take_if(is_hidden).is_some();
    // Otherwise the cause would seem to be about the movements that are shown.
    let whose = if is_foreign_account || is_foreign_step { " (not about your accounts)" } else { "" };
    Some(format!("{}{whose}", culprit.describe(&why.to_string())))
}

/// One clause for each currency, such as `5.00 EUR of 50.00 EUR was refunded, and nothing of 53.71 USD`.
fn refund_clauses(refunded: &[Money], amounts: &[Money]) -> String {
    let part_of = |whole: &Money| refunded.iter().find(|part| part.asset == whole.asset).copied();
    let clause = |whole: &Money| Some(format!("{} of {} was refunded", money(part_of(whole)?), money(*whole)));
    let untouched = amounts.iter().filter(|whole| part_of(whole).is_none());
    let clauses =
        amounts.iter().filter_map(clause).chain(untouched.map(|whole| format!("nothing of {}", money(*whole))));
    Vec::from_iter(clauses).join(", and ")
}

/// Amounts in several currencies, in a sentence.
pub fn listed(amounts: &[Money]) -> String {
    Vec::from_iter(amounts.iter().copied().map(money)).join(" and ")
}

/// A sentence on what is left to refund of these lines, after a space. Empty if nothing is.
fn not_refunded(lines: &[EntryLine<'_>], balances: &[(u64, u64)]) -> String {
    let mut rest = lines.iter().zip(balances).filter_map(|(line, (_, left))| Some((line, Amount::new(*left).ok()?)));
    let Some((line, amount)) = rest.next() else { return String::new() };
    let more = Some(rest.count()).filter(|count| *count > 0).map(|count| format!(", and {count} more"));
    let amount = money(Money { amount, ..line.amount });
    format!(" Not refunded: {amount} from {} to {}{}.", line.from, line.to, more.unwrap_or_default())
}

/// What a hold has captured and may still capture, or else what it released.
fn hold_amount(hold: &Pending) -> Money {
    let held = if hold.is_open() { hold.amount.amount.get() } else { 0 };
    Amount::new(hold.posted + held).map_or(hold.amount, |amount| Money { amount, ..hold.amount })
}
