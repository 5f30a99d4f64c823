//! A payment's amount, refunded amount and state. Every interface shows these, and only formats them.
//!
//! They come from the lines that a reader may see, so they say nothing about the steps of others.

mod placed;
mod progress;
mod recipients;
mod state;

use raftbank_ledger::{Account, Amount, Day, Entry, EntryLine, LineKind, Money, Outcome, RequestId};

use self::placed::Placed;
pub use self::progress::Progress;
pub use self::recipients::RefundedTo;
use self::recipients::refunded_to;
pub use self::state::{State, main_step};
use crate::headline::returned_to_funders;
use crate::{PaidPart, are_funders_repaid, headline_amounts, main_line, principal_lines};

/// What a request comes to, and what has become of it.
#[derive(Debug)]
pub struct Summary {
    /// Its amount in each asset, as [`headline_amounts`] defines it. Empty if it has no lines. A hold counts with what
    /// it has captured and still holds. One that was released without a capture counts only if there is nothing else.
    pub amounts: Vec<Money>,
    /// How much of that has moved, and so can be refunded. An asset with nothing is left out, as in `refunded`.
    pub paid: Vec<Money>,
    /// How much of that its payers got back.
    pub refunded: Vec<Money>,
    /// Who got how much back, in the order of the lines. An account appears once, however many steps it has paid.
    pub refunded_to: Vec<RefundedTo>,
    /// Its state.
    pub state: State,
    /// If it has refunds: each line that is not refunded in full, as its amount left, its payer and its payee.
    pub not_refunded: Vec<(Money, [Account; 2])>,
    /// The memo of its largest line, or else of another line of that payer.
    pub memo: String,
    /// The position of its largest line among the given ones.
    pub main: Option<usize>,
    /// Whether it committed and adds nothing to other rows of a list: it moved no money, and every hold that it placed
    /// has ended in captures, which are rows of their own.
    pub is_redundant: bool,
    /// The requests that have ended the holds that its amount counts.
    pub ended_by: Vec<RequestId>,
}

impl Summary {
    /// The summary of these lines of one request, on the ledger's day `today`, for a reader who `sees` these accounts.
    pub fn of(
        entry: &Entry,
        lines: &[EntryLine<'_>],
        progress: &Progress,
        today: Day,
        sees: impl Fn(&Account) -> bool,
    ) -> Self {
        let is_committed = entry.outcome == Outcome::Committed;
        // The hold of a declined transaction does not exist, and a later hold may have taken its id.
        let nothing = Progress::default();
        let progress = if is_committed { progress } else { &nothing };
        let placed = Placed::new(lines, progress, &sees);
        let mut principal = placed.as_they_are_now(principal_lines(lines));
        let is_released =
            |line: &EntryLine<'_>| placed.hold(line).is_some_and(|hold| !hold.is_open() && hold.posted == 0);
        if !principal.iter().all(is_released) {
            principal.retain(|line| !is_released(line));
        }
        let main = main_line(&principal);
        let parts = progress.paid_parts(entry, &principal);
        let refunded = headline_of(&principal, returned_to_funders(&parts));
        let moved =
            |line: &EntryLine<'_>| placed.captured(line).unwrap_or(u64::from(line.moved) * line.amount.amount.get());

        // An open hold comes first, because it still needs action.
        let holds = || principal.iter().filter_map(|line| placed.hold(line));
        let open = holds().find(|hold| hold.is_open());
        let state = if !is_committed {
            State::Declined
        } else if parts.iter().any(|part| part.left < part.paid) {
            let is_all = open.is_none() && are_funders_repaid(&parts);
            if is_all { State::Refunded } else { State::PartlyRefunded }
        } else if entry.request.date.is_some_and(|date| date > today) {
            State::FutureDated
        } else {
            match (open.or_else(|| placed.hold(main?)), main.map(|line| line.kind)) {
                (Some(hold), _) => match State::of_hold(hold) {
                    State::Pending if holds().any(|other| other.posted > 0) => State::PartlyCaptured,
                    state => state,
                },
                (None, Some(LineKind::Void)) => State::Voided,
                (None, Some(kind)) if kind.captures() => State::Captured,
                _ => State::Completed,
            }
        };

        let is_live = lines.iter().any(|line| line.moved) || holds().any(|hold| hold.is_open() || hold.posted == 0);
        let rest = |(line, part): (&EntryLine<'_>, &PaidPart<'_>)| {
            Some((Money { amount: Amount::new(part.left).ok()?, ..line.amount }, line.accounts().map(Clone::clone)))
        };
        // The memo of a fee that the payee pays says nothing about the sale.
        let of_payer = lines.iter().filter(|line| main.is_some_and(|main| main.from == line.from));
        let memo = main.into_iter().chain(of_payer).map(|line| line.memo).find(|memo| !memo.is_empty());
        let mut ended_by: Vec<_> = holds().filter_map(|hold| hold.ended_by.clone()).collect();
        ended_by.dedup();
        Self {
            amounts: headline_amounts(&principal),
            paid: headline_of(&principal, principal.iter().map(moved)),
            refunded,
            refunded_to: refunded_to(&principal, &parts, progress, sees),
            state,
            not_refunded: principal.iter().zip(&parts).filter_map(rest).collect(),
            memo: memo.unwrap_or_default().to_owned(),
            main: main.and_then(|main| {
                // A raise can have added the payer to a hold.
                let same = lines.iter().position(|line| line.step == main.step && line.accounts() == main.accounts());
                same.or_else(|| lines.iter().position(|line| line.step == main.step))
            }),
            is_redundant: is_committed && !is_live,
            ended_by,
        }
    }
}

/// The headline amounts of these lines if they had these minor units.
fn headline_of(lines: &[EntryLine<'_>], units: impl Iterator<Item = u64>) -> Vec<Money> {
    let mut changed = Vec::new();
    for (line, units) in lines.iter().zip(units) {
        let Ok(amount) = Amount::new(units) else { continue };
        let mut line = line.clone();
        line.amount.amount = amount;
        changed.push(line);
    }
    headline_amounts(&changed)
}
