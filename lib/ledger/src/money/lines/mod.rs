//! Interprets an entry: which money it moves, reserves or releases, and what that belongs to.
//!
//! The index, reports, events and user interfaces all format these lines, so they cannot disagree, and a new kind of
//! step is explained here alone. A single verb is a transaction of one step. No outcome depends on this module,
//! but the [movement tree](crate::MovementTree) hashes the lines of committed entries, so those must not change.

mod kind;
pub(crate) mod refused;
mod related;

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

pub use self::kind::{LineKind, StepSummary};
pub use self::related::{HoldRef, RelatedHold};
use super::asset::Money;
use super::outcome::Outcome;
use super::request::{Effect, Leg, Metadata, Operation, Original, Request, Step, Transaction};
use crate::chain::block::Entry;
use crate::names::{Account, RequestId};

/// Money that an entry moves, reserves or releases, or would have had it not been refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryLine<'a> {
    /// The zero-based step of a transaction or leg of a linked transfer; otherwise 0. A step has one line for each of
    /// its sources or payees.
    pub step: usize,
    /// The kind of step.
    pub kind: LineKind,
    /// The payer.
    pub from: Cow<'a, Account>,
    /// The payee.
    pub to: Cow<'a, Account>,
    /// The amount moved, reserved or released.
    pub amount: Money,
    /// Whether balances changed: the entry committed, and the kind moves money.
    pub moved: bool,
    /// Whether its step ignores the payer's funds and freeze.
    pub is_forced: bool,
    /// Whether it stands for all the sources of a refused refund, capture, adjustment or void. It then names the last
    /// source, and has the amount for all of them.
    pub is_undivided: bool,
    /// The step's memo, or else that of the payment it refunds, or else that of its hold.
    pub memo: &'a str,
    /// The hold that it places, captures, adjusts or voids, or whose capture it refunds.
    pub hold: Option<&'a RequestId>,
    /// The payment or hold that it refunds, as the request names it.
    pub refunds: Option<&'a RequestId>,
    /// The refunded step or leg, if the refunded payment has steps or legs.
    pub refunded_step: Option<usize>,
    /// The metadata of the refunded capture, the refunded payment and the hold, in order of precedence.
    inherited: [Option<&'a Metadata>; 3],
}

impl<'a> EntryLine<'a> {
    /// The id that its step names: the payment that it refunds, or else its hold.
    pub fn related(&self) -> Option<&'a RequestId> {
        self.refunds.or(self.hold)
    }

    /// The hold that it captures or voids.
    pub fn ended_hold(&self) -> Option<&'a RequestId> {
        self.hold.filter(|_| self.kind.ends_hold())
    }

    /// The payer and the payee.
    pub fn accounts(&self) -> [&Account; 2] {
        [&self.from, &self.to]
    }

    /// The pairs that it inherits from its hold or payment. A key can repeat; its first value takes precedence.
    pub fn inherited(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        self.inherited.into_iter().flatten().flat_map(Metadata::iter)
    }

    /// The request's `own` metadata, completed by the inherited pairs.
    pub fn metadata(&self, own: &'a Metadata) -> BTreeMap<&'a str, &'a str> {
        let mut pairs = BTreeMap::new();
        for (key, value) in own.iter().chain(self.inherited()) {
            pairs.entry(key).or_insert(value);
        }
        pairs
    }

    fn or_memo(self, memo: &'a str) -> Self {
        if self.memo.is_empty() { Self { memo, ..self } } else { self }
    }
}

impl Entry {
    /// Calls `each` with every line, in execution order. It allocates only for a transaction.
    ///
    /// `holds` looks up the holds of [`Entry::related_holds`]. Where it finds nothing, a line inherits nothing from that
    /// hold. A single post or void then has no line, because it does not name its accounts, and neither has a step of a
    /// refused transaction that depends on the hold.
    #[inline]
    pub fn for_each_line<'a>(
        &'a self,
        holds: impl Fn(&RequestId) -> Option<HoldRef<'a>>,
        each: impl FnMut(EntryLine<'a>),
    ) {
        of_request(&self.request, self.outcome, holds, each);
    }

    /// Collects the lines of [`Entry::for_each_line`].
    pub fn lines<'a>(&'a self, holds: &'a [RelatedHold]) -> Vec<EntryLine<'a>> {
        let mut lines = Vec::new();
        let holds: BTreeMap<_, _> = holds.iter().rev().map(|hold| (&hold.id, hold)).collect();
        self.for_each_line(|id| holds.get(id).copied().map(HoldRef::from), |line| lines.push(line));
        lines
    }

    /// The holds whose capture it refunds. Their [`RelatedHold::capture_metadata`] is needed.
    pub fn refunded_holds(&self) -> BTreeSet<&RequestId> {
        let mut ids = BTreeSet::new();
        self.for_each_line(|_| None, |line| ids.extend(line.refunds.and(line.hold)));
        ids
    }

    /// The holds that its lines depend on: those that it captures, adjusts or voids, and those whose capture it refunds.
    pub fn related_holds(&self) -> BTreeSet<&RequestId> {
        let mut ids = BTreeSet::from_iter(self.request.operation.ended_hold_of_single_verb());
        if self.outcome != Outcome::Committed && self.request.transaction().is_some() {
            return refused::holds(&self.request, self.outcome);
        }
        self.for_each_line(|_| None, |line| ids.extend(line.hold.filter(|_| line.kind != LineKind::Hold)));
        ids
    }
}

/// [`Entry::for_each_line`] for an entry that is not assembled yet.
#[inline]
pub(crate) fn of_request<'a>(
    request: &'a Request,
    outcome: Outcome,
    holds: impl Fn(&RequestId) -> Option<HoldRef<'a>>,
    each: impl FnMut(EntryLine<'a>),
) {
    let is_committed = outcome == Outcome::Committed;
    Interpreter { is_committed, holds }.operation(Some(&request.id), &request.operation, each);
}

/// The one line of [`Entry::for_each_line`] if the operation is a transfer. Inlined, it costs a comparison.
#[inline]
pub(crate) fn of_transfer(operation: &Operation, outcome: Outcome) -> Option<EntryLine<'_>> {
    let interpreter = Interpreter { is_committed: outcome == Outcome::Committed, holds: |_: &RequestId| None };
    if matches!(operation, Operation::Transfer { .. }) { interpreter.single_payment(operation) } else { None }
}

/// Calls `each` with the lines that an operation has if it commits. `hold` is the one that a single post or void ends.
#[inline]
pub(crate) fn of_operation<'a>(operation: &'a Operation, hold: Option<HoldRef<'a>>, each: impl FnMut(EntryLine<'a>)) {
    Interpreter { is_committed: true, holds: |_: &RequestId| hold }.operation(None, operation, each);
}

impl Step {
    /// Whether it changes balances.
    pub fn moves_money(&self) -> bool {
        self.summary().kind.moves_money()
    }
}

struct Interpreter<H> {
    is_committed: bool,
    holds: H,
}

impl<'a, H: Fn(&RequestId) -> Option<HoldRef<'a>>> Interpreter<H> {
    #[inline]
    fn operation(&self, id: Option<&'a RequestId>, operation: &'a Operation, mut each: impl FnMut(EntryLine<'a>)) {
        match operation {
            Operation::Transfer { .. } | Operation::Credit { .. } | Operation::Debit { .. } => {
                if let Some(line) = self.single_payment(operation) {
                    each(line);
                }
            }
            Operation::Pending { .. } => {
                if let Some(line) = self.single_payment(operation) {
                    each(EntryLine { hold: id, ..line });
                }
            }
            Operation::Linked { legs } => {
                for (step, leg) in legs.iter().enumerate() {
                    each(self.leg(step, LineKind::Transfer, leg));
                }
            }
            Operation::Post { pending, amount, memo } => {
                if let Some(line) = self.single_end(LineKind::Capture, pending, *amount, memo) {
                    each(line);
                }
            }
            Operation::Void { pending } => {
                if let Some(line) = self.single_end(LineKind::Void, pending, None, "") {
                    each(line);
                }
            }
            Operation::Reverse { original, amount, memo } => self.single_refund(original, *amount, memo, each),
            Operation::Transaction(transaction) => self.transaction(transaction, each),
            Operation::Open { .. }
            | Operation::Freeze { .. }
            | Operation::Unfreeze { .. }
            | Operation::ClosePeriod { .. }
            | Operation::ReopenPeriod { .. }
            | Operation::Attest(_)
            | Operation::Annotate { .. }
            | Operation::Put { .. }
            | Operation::Member(_)
            | Operation::Overdraft { .. }
            | Operation::Close { .. }
            | Operation::Asset(_) => {}
        }
    }

    /// The line of a transfer, credit, debit or hold.
    #[inline]
    fn single_payment(&self, operation: &'a Operation) -> Option<EntryLine<'a>> {
        let world = |amount: &Money| Cow::Owned(Account::world(amount.asset));
        let (kind, accounts, amount, memo) = match operation {
            Operation::Transfer { from, to, amount, memo } => (LineKind::Transfer, borrowed(from, to), amount, memo),
            Operation::Pending { from, to, amount, memo, .. } => (LineKind::Hold, borrowed(from, to), amount, memo),
            Operation::Credit { account, amount, memo } => {
                (LineKind::Deposit, (world(amount), Cow::Borrowed(account)), amount, memo)
            }
            Operation::Debit { account, amount, memo } => {
                (LineKind::Withdrawal, (Cow::Borrowed(account), world(amount)), amount, memo)
            }
            _ => return None,
        };
        Some(self.line(0, kind, accounts, *amount, memo))
    }

    fn single_end(
        &self,
        kind: LineKind,
        id: &'a RequestId,
        amount: Option<Money>,
        memo: &'a str,
    ) -> Option<EntryLine<'a>> {
        // To a single verb, a hold on several accounts does not exist.
        let hold = (self.holds)(id).filter(|hold| !hold.pending.from.are_several())?;
        let accounts = borrowed(hold.pending.from.first(), &hold.pending.to);
        let amount = amount.unwrap_or(hold.pending.amount);
        Some(with_hold(self.line(0, kind, accounts, amount, memo), id, Some(hold)))
    }

    fn single_refund(
        &self,
        original: &'a Original,
        amount: Option<Money>,
        memo: &'a str,
        mut each: impl FnMut(EntryLine<'a>),
    ) {
        let mut refund = |paid: EntryLine<'a>, amount| {
            let line = self.line(0, LineKind::Refund, (paid.to, paid.from), amount, memo);
            each(self.with_payment(line, &original.id, Some(original), paid.step));
        };
        if let Operation::Linked { legs } = &original.operation {
            for (step, leg) in legs.iter().enumerate().rev() {
                refund(self.leg(step, LineKind::Transfer, leg), leg.amount);
            }
        } else if let Some((paid, amount)) = self.single_payment(&original.operation).zip(amount) {
            refund(paid, amount);
        }
    }

    fn transaction(&self, transaction: &'a Transaction, mut each: impl FnMut(EntryLine<'a>)) {
        let mut effects = transaction.effects.iter().peekable();
        let placed = LazyCell::new(|| transaction.placed_holds());
        let refused_parts = (!self.is_committed).then(|| transaction.refunded_parts());
        for (number, step) in transaction.steps.iter().enumerate() {
            let StepSummary { kind, related } = step.summary();
            let is_forced = step.is_forced();
            if let Some((from, to, amount)) = step.terms() {
                let line = self.line(number, kind, borrowed(from, to), amount, step.memo());
                each(EntryLine { hold: related, is_forced, ..line });
            } else if let Step::Draw { from, to, amount: Some(amount), memo } | Step::Hold { from, to, amount, memo, .. } =
                step
                // The last source is the one that must make up the amount.
                && let Some(last) = from.last().filter(|_| !self.is_committed)
            {
                each(EntryLine { hold: related, ..self.line(number, kind, borrowed(last, to), *amount, memo) });
            }
            if let Some(parts) = &refused_parts {
                self.refused_step(transaction, parts, &placed, number, &mut each);
            }
            while let Some(effect @ Effect { part, from, to, amount, .. }) =
                effects.next_if(|effect| usize::from(effect.step) == number)
            {
                let kind = match kind {
                    LineKind::PartialCapture if *part == 1 => LineKind::Capture,
                    _ if effect.is_release_by(step) => LineKind::Void,
                    kind => kind,
                };
                let line = EntryLine { is_forced, ..self.line(number, kind, borrowed(from, to), *amount, step.memo()) };
                let line = match related {
                    Some(id) if kind == LineKind::Refund => {
                        self.with_payment(line, id, transaction.original(id), usize::from(*part))
                    }
                    Some(id) if kind == LineKind::Hold => EntryLine { hold: Some(id), ..line },
                    Some(id) => with_hold(line, id, (self.holds)(id)),
                    None => line,
                };
                // A hold that the transaction itself places needs no lookup.
                let own_hold = line.hold.filter(|_| line.memo.is_empty()).and_then(|id| placed.get(id).copied());
                each(line.or_memo(own_hold.map_or("", Step::memo)));
            }
        }
    }

    /// Completes the line that refunds step or leg `part` of a payment. Without an original, `id` is that of a hold.
    fn with_payment(
        &self,
        line: EntryLine<'a>,
        id: &'a RequestId,
        original: Option<&'a Original>,
        part: usize,
    ) -> EntryLine<'a> {
        let (memo, hold) = match original.map(|original| &original.operation) {
            None => ("", Some(id)),
            Some(Operation::Pending { memo, .. }) => (memo.as_str(), Some(id)),
            Some(Operation::Post { pending, memo, .. }) => (memo.as_str(), Some(pending)),
            Some(Operation::Linked { legs }) => (legs.get(part).map_or("", |leg| &leg.memo), None),
            Some(Operation::Transaction(paid)) => {
                paid.steps.get(part).map_or(("", None), |step| (step.memo(), step.summary().related))
            }
            Some(single) => (single.memo(), None),
        };
        let line = EntryLine {
            refunds: Some(id),
            refunded_step: original.is_some_and(Original::has_parts).then_some(part),
            inherited: [None, original.map(|original| &original.metadata), None],
            ..line.or_memo(memo)
        };
        match hold {
            Some(hold) => with_hold(line, hold, (self.holds)(hold)),
            None => line,
        }
    }

    fn leg(&self, step: usize, kind: LineKind, Leg { from, to, amount, memo }: &'a Leg) -> EntryLine<'a> {
        self.line(step, kind, borrowed(from, to), *amount, memo)
    }

    #[inline]
    fn line(
        &self,
        step: usize,
        kind: LineKind,
        (from, to): Parties<'a>,
        amount: Money,
        memo: &'a str,
    ) -> EntryLine<'a> {
        EntryLine {
            step,
            kind,
            from,
            to,
            amount,
            moved: self.is_committed && kind.moves_money(),
            is_forced: false,
            is_undivided: false,
            memo,
            hold: None,
            refunds: None,
            refunded_step: None,
            inherited: [None; 3],
        }
    }
}

type Parties<'a> = (Cow<'a, Account>, Cow<'a, Account>);

#[inline]
fn borrowed<'a>(from: &'a Account, to: &'a Account) -> Parties<'a> {
    (Cow::Borrowed(from), Cow::Borrowed(to))
}

fn with_hold<'a>(mut line: EntryLine<'a>, id: &'a RequestId, hold: Option<HoldRef<'a>>) -> EntryLine<'a> {
    line.hold = Some(id);
    let Some(HoldRef { memo, metadata, capture_metadata, .. }) = hold else { return line };
    line.inherited[0] = capture_metadata.filter(|_| line.kind == LineKind::Refund);
    line.inherited[2] = metadata;
    line.or_memo(memo)
}
