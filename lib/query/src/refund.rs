//! Resolves a refund: from the id of a payment, a hold or a capture to the request that refunds what is left of it.
//!
//! The single verb is used wherever it can do the job, because it works at feature level 1 and is what programs that
//! follow the chain expect. Everything else is a transaction of one step.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, FailKind, HeldRow, NodeReply, RefundQuery, RefundReply};
use raftbank_ledger::{
    Entry, Money, Operation, Original, Outcome, Pending, Refundable, RelatedHold, Remainder, Request, RequestId,
    Returned, Step, Transaction,
};

use crate::{Error, Source, parse_id};

/// The part of the ledger that a refund depends on, read at one height.
#[derive(Clone, Debug)]
pub struct RefundFacts {
    /// The id that the caller named.
    pub payment: RequestId,
    /// The entry with that id.
    pub entry: Entry,
    /// If that is a single capture, the entry that placed its hold.
    pub hold_entry: Option<Entry>,
    /// The holds of [`RefundFacts::hold_ids`].
    pub holds: BTreeMap<RequestId, Pending>,
    /// The refunds of [`RefundFacts::single_verb_payment`] so far.
    pub refunded: Option<Returned>,
    /// The entry that is recorded under the refund's own id.
    pub recorded: Option<Entry>,
}

impl RefundFacts {
    /// Starts with the entry that has the id `payment`.
    pub fn new(payment: RequestId, entry: Entry) -> Self {
        Self { payment, entry, hold_entry: None, holds: BTreeMap::new(), refunded: None, recorded: None }
    }

    /// The id of the hold, if the payment is a single capture.
    pub fn captured_hold(&self) -> Option<&RequestId> {
        if let Operation::Post { pending, .. } = &self.entry.request.operation { Some(pending) } else { None }
    }

    /// The entry that the single verb quotes: for a capture, that of its hold.
    pub fn single_verb_payment(&self) -> &Entry {
        self.hold_entry.as_ref().unwrap_or(&self.entry)
    }

    /// The holds whose captures would be refunded.
    pub fn hold_ids(&self, step: Option<u8>) -> Vec<RequestId> {
        let transaction = self.transaction(step);
        transaction.refunded(&self.payment, step).iter().filter_map(|(_, part)| part.hold().cloned()).collect()
    }

    /// Builds the refund.
    ///
    /// # Errors
    /// `not_reversible`, or `id_reused` if the refund's id has refunded only a part of this payment.
    pub fn resolve(&self, query: &RefundQuery) -> Result<RefundReply, ApiError> {
        let is_step = query.as_step || query.step.is_some();
        let single = if is_step { None } else { self.as_single_verb()? };
        let operation = single.map_or_else(|| self.as_step(query.step), Ok)?;
        let request = Request::new(self.payment.clone(), operation)
            .map_err(|error| ApiError::new(FailKind::Usage, "bad_argument", error.to_string()))?;
        let holds = self.holds.iter().map(|(id, hold)| HeldRow { id: id.to_string(), pending: hold.encode() });
        Ok(RefundReply { request: request.encode(), holds: holds.collect(), is_recorded: self.recorded.is_some() })
    }

    /// `None` if only a transaction can refund it.
    fn as_single_verb(&self) -> Result<Option<Operation>, ApiError> {
        let entry = self.single_verb_payment();
        self.check_committed(entry)?;
        let original = Original::of(&entry.request);
        let hold = self.holds.get(&original.id);
        // A retry takes the form of its first attempt, whatever has happened since.
        let was_transaction = self.recorded.as_ref().map(|first| first.request.transaction().is_some());
        // The single verb cannot tell captures apart, and an open hold may get more of them.
        if hold.is_some_and(|hold| hold.partial > 0) && was_transaction != Some(false) {
            return Ok(None);
        }
        let remainder = original.remainder(hold, self.refunded.as_ref());
        let amount = match (&original.operation, original.paid(hold)) {
            (_, Some(paid)) => Some(self.amount(&original.id, paid, remainder)?),
            (Operation::Linked { .. }, _) => {
                if was_transaction.unwrap_or(remainder == Some(Remainder::Legs)) {
                    return Ok(None);
                }
                None
            }
            (Operation::Transaction(_), _) => return Ok(None),
            (Operation::Pending { .. }, _) => {
                return Err(self.not_reversible("the hold was never posted, so there is nothing to refund"));
            }
            (Operation::Reverse { .. }, _) => return Err(self.not_reversible("a refund cannot be refunded")),
            _ => return Err(self.not_reversible("it moved no money")),
        };
        Ok(Some(Operation::Reverse { original: Box::new(original), amount, memo: String::new() }))
    }

    /// The remainder of a single payment, or the amount that the first attempt was recorded with.
    fn amount(&self, payment: &RequestId, paid: Money, remainder: Option<Remainder>) -> Result<Money, ApiError> {
        let left = if let Some(Remainder::Amount(left)) = remainder { Some(left) } else { None };
        if let Some(Entry { request, outcome }) = &self.recorded
            && let Operation::Reverse { original, amount: Some(amount), .. } = &request.operation
            && original.id == *payment
        {
            let was_remainder = match outcome {
                Outcome::Committed => left.is_none() && self.refunded.as_ref().is_some_and(|all| all.by == request.id),
                // The remainder only shrinks.
                Outcome::Refused(_) => left <= Some(amount.amount) && amount.amount <= paid.amount,
            };
            if was_remainder {
                return Ok(*amount);
            }
            let (id, verb) = (&request.id, if *outcome == Outcome::Committed { "refunded" } else { "tried to refund" });
            let message =
                format!("request id {id} already {verb} {amount} of {payment}; use a new id to refund the rest");
            return Err(ApiError::new(FailKind::Refused, "id_reused", message));
        }
        // If nothing is left, the ledger refuses the whole amount.
        Ok(Money { amount: left.unwrap_or(paid.amount), ..paid })
    }

    fn as_step(&self, step: Option<u8>) -> Result<Operation, ApiError> {
        self.check_committed(&self.entry)?;
        let transaction = self.transaction(step);
        let is_empty_draw = |(number, part): &(u8, Refundable<'_>)| {
            matches!(part, Refundable::Drawn { .. })
                && self.entry.request.transaction().is_some_and(|paid| paid.effects_of((*number).into()).is_empty())
        };
        if transaction.refunded(&self.payment, step).iter().all(is_empty_draw) {
            return Err(self.not_reversible(&match step {
                Some(step) => format!("it has no step or leg {step} that can be refunded; they count from 0"),
                None => "it moved no money, or only refunded some, which cannot be refunded again".to_owned(),
            }));
        }
        Ok(Operation::Transaction(Box::new(transaction)))
    }

    fn transaction(&self, step: Option<u8>) -> Transaction {
        // A hold that a transaction placed needs no original: the ledger knows it by its id.
        let original = (self.entry.request.id == self.payment).then(|| Original::of(&self.entry.request));
        let step =
            Step::Refund { request: self.payment.clone(), step, amount: None, memo: String::new(), force: false };
        Transaction::new(vec![step], Vec::from_iter(original))
    }

    fn check_committed(&self, entry: &Entry) -> Result<(), ApiError> {
        match entry.outcome {
            Outcome::Committed => Ok(()),
            Outcome::Refused(_) => Err(self.not_reversible("it was refused, so there is nothing to refund")),
        }
    }

    fn not_reversible(&self, why: &str) -> ApiError {
        ApiError::new(FailKind::Refused, "not_reversible", format!("{}: {why}", self.payment))
    }
}

/// Answers `NodeRequest::ResolveRefund`.
///
/// # Errors
/// `unknown_request`, and those of [`RefundFacts::resolve`].
pub fn resolve_refund(source: &impl Source, query: &RefundQuery) -> Result<NodeReply, Error> {
    let head = source.head();
    let find = |id: &RequestId| {
        source.find(id)?.ok_or_else(|| {
            let message = format!("request id {id} was not found in the chain up to block {head}");
            Error::failed(FailKind::Refused, "unknown_request", message)
        })
    };
    let payment = parse_id(&query.payment)?;
    let (.., entry) = find(&payment)?;
    let mut facts = RefundFacts::new(payment, entry);
    facts.hold_entry = facts.captured_hold().map(&find).transpose()?.map(|(.., entry)| entry);
    if let Some(id) = &query.id {
        facts.recorded = source.find(&parse_id(id)?)?.map(|(.., entry)| entry);
    }
    facts.refunded = source.refund_total(&facts.single_verb_payment().request.id, 0..=head)?;
    for id in facts.hold_ids(query.step) {
        // A hold without a row is still as it was placed.
        let hold = match source.changed_hold(&id, 0..=head)? {
            Some(changed) => Some(changed),
            None => {
                let (_, time_ms, placing) = find(&id)?;
                RelatedHold::placed_by(&placing, &id, time_ms).map(|hold| hold.pending)
            }
        };
        facts.holds.extend(hold.map(|hold| (id, hold)));
    }
    facts.resolve(query).map(NodeReply::Refund).map_err(Error::Rejected)
}
