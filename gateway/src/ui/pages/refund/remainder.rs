//! What is left to refund of a payment, as far as the visitor may see it.

use raftbank_client::RefundablePart;
use raftbank_client::ledger::{Account, Asset, Balance, Entry, LineKind, Outcome, RequestId};

use crate::rights::Rights;

/// The movements of a payment that can be refunded.
pub struct Remainder {
    /// Those that the visitor may see, in order.
    pub steps: Vec<RefundableStep>,
    /// It has several, so the form has a field for each.
    pub has_several: bool,
    /// The visitor may refund all of them, seen or not.
    pub may_refund_all: bool,
    /// A refund of a part must name its step or leg.
    pub is_numbered: bool,
    /// It is a transaction that places a hold.
    pub places_hold: bool,
}

/// One step or leg of a payment.
pub struct RefundableStep {
    pub number: u8,
    /// Who gets its refund. Empty if that is not who paid.
    pub payers: Vec<Account>,
    pub payee: Account,
    pub asset: Asset,
    pub paid: Balance,
    pub left: Balance,
    pub memo: String,
    /// The hold that the step placed, if it was a later request that moved the money.
    pub later_capture_of: Option<RequestId>,
    pub may_refund: bool,
}

/// A void or a declined capture is looked up with the movements of its hold, which are not its own to refund.
pub fn own_parts<'a>(entry: &Entry, refundable: &'a [RefundablePart]) -> &'a [RefundablePart] {
    let is_void = entry.request.operation.single_kind() == Some(LineKind::Void);
    if is_void || entry.outcome != Outcome::Committed { &[] } else { refundable }
}

impl Remainder {
    /// `payment` is the id under which `entry` was looked up.
    pub fn of(payment: &str, entry: &Entry, refundable: &[RefundablePart], rights: &Rights) -> Self {
        let refundable = own_parts(entry, refundable);
        let lines = entry.lines(&[]);
        let is_numbered = entry.request.operation.has_steps() && entry.request.id.as_str() == payment;
        let may_refund = |part: &RefundablePart| rights.may_refund(&part.from, &part.to);
        let all: Vec<_> = refundable.chunk_by(|one, next| one.step == next.step).collect();
        let visible =
            all.iter().filter(|parts| parts.iter().all(|part| rights.sees(&part.from) || rights.sees(&part.to)));
        let step = |parts: &&[RefundablePart]| {
            let first = &parts[0];
            let line = lines.iter().find(|line| is_numbered && line.step == usize::from(first.step));
            RefundableStep {
                number: first.step,
                payers: parts.iter().filter(|part| !part.is_redirected).map(|part| part.from.clone()).collect(),
                payee: first.to.clone(),
                asset: first.amount.asset,
                paid: parts.iter().map(|part| Balance::from(part.amount)).sum(),
                left: parts.iter().map(|part| Balance::from(part.left())).sum(),
                memo: line.map_or("", |line| line.memo).to_owned(),
                later_capture_of: line.filter(|line| line.kind == LineKind::Hold).and_then(|line| line.hold.cloned()),
                may_refund: parts.iter().all(may_refund),
            }
        };
        let has_several = all.len() > 1;
        let may_refund_all = refundable.iter().all(may_refund);
        let places_hold = is_numbered && lines.iter().any(|line| line.kind == LineKind::Hold);
        Self { steps: visible.map(step).collect(), has_several, may_refund_all, is_numbered, places_hold }
    }

    /// Whether a full refund would return money that a later request has captured.
    pub fn has_later_capture(&self) -> bool {
        self.steps.iter().any(|step| step.later_capture_of.is_some() && step.left > 0)
    }

    /// The steps that the visitor can refund now.
    pub fn offered(&self) -> impl Iterator<Item = &RefundableStep> {
        self.steps.iter().filter(|step| step.is_offered())
    }

    /// A text that changes with what is left of any visible step. A form carries it, to notice other refunds.
    pub fn fingerprint(&self) -> String {
        self.steps.iter().fold("v".to_owned(), |text, step| format!("{text}-{}", step.left))
    }
}

impl RefundableStep {
    pub fn is_offered(&self) -> bool {
        self.may_refund && self.left > 0
    }
}
