//! Transactions: steps that commit together or not at all.
//!
//! Only the steps are bound to the request id. The other two parts are hashed into the block, but not into the digest:
//!
//! - The **originals** are the payments that steps refund. The client supplies them, and the ledger checks each against
//!   the digest of its id, so execution never reads an old block.
//! - The **result** is filled in by execution. It records the money that the posts, voids and refunds moved, which
//!   depends on the state, so that a block or a receipt can be read on its own.

use super::{Leg, Operation, Original};
use crate::asset::Money;
use crate::names::{Account, RequestId};

/// Maximum number of steps. The minimum is 1.
pub const STEPS_MAX: usize = 128;
/// Maximum size of an encoded transaction, with the originals and the room that its result may take.
pub const TRANSACTION_BYTES_MAX: usize = 192 << 10;
/// An upper bound on an encoded [`Effect`], and on an encoded [`Failure`].
pub(super) const EFFECT_BYTES_MAX: usize = 2 + 2 * 65 + 32;

/// Steps under one id, executed in order, all or none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// 1 to [`STEPS_MAX`].
    pub steps: Vec<Step>,
    /// The payments that steps refund, sorted by id. A hold needs none.
    pub originals: Vec<Original>,
    /// In a committed entry: the results of the posts, voids and refunds, in order. Ignored in a request.
    pub effects: Vec<Effect>,
    /// In a refused entry: the step to blame, unless the transaction was refused as a whole. Ignored in a request.
    pub failure: Option<Failure>,
}

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// As [`Operation::Transfer`].
    Transfer(Leg),
    /// As [`Operation::Pending`].
    Hold {
        /// The hold's own id. It is taken like a request id, and only if the transaction commits.
        id: RequestId,
        /// Payer, payee, amount and memo.
        leg: Leg,
        /// 1 to [`TIMEOUT_MS_MAX`](crate::TIMEOUT_MS_MAX).
        timeout_ms: u64,
        /// Only another author may post it.
        four_eyes: bool,
    },
    /// As [`Operation::Post`].
    Post {
        /// The id of the hold.
        hold: RequestId,
        /// `None` for the whole hold.
        amount: Option<Money>,
        /// Free text.
        memo: String,
    },
    /// As [`Operation::Void`].
    Void {
        /// The id of the hold.
        hold: RequestId,
    },
    /// Refunds a payment, or one step or leg of it.
    Refund {
        /// The id of the payment, or of a hold that was posted.
        request: RequestId,
        /// The step or leg, from 0. `None`: all that moved money, the last one first.
        step: Option<u8>,
        /// `None`: whatever has not been refunded yet.
        amount: Option<Money>,
        /// Free text. Without one, the original's is shown.
        memo: String,
    },
}

/// Money that a post or a refund moved, or that a void released.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// The step, from 0.
    pub step: u8,
    /// For a refund, the step or leg of the original that it refunds; otherwise 0.
    pub part: u8,
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount.
    pub amount: Money,
}

/// The step at which a transaction was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The step, from 0.
    pub step: u8,
    /// The account that the refusal is about, if it is about one.
    pub account: Option<Account>,
}

/// A transaction as a statement shows it: one line for each transfer and hold, and for each [`Effect`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Line<'a> {
    /// The step's number.
    pub number: usize,
    /// The step.
    pub step: &'a Step,
    /// See [`Effect::part`].
    pub part: usize,
    /// The payer.
    pub from: &'a Account,
    /// The payee.
    pub to: &'a Account,
    /// The amount moved, reserved or released.
    pub amount: Money,
    /// The step's memo. A refund without one has the original's, if the transaction carries that.
    pub memo: &'a str,
}

/// One refundable part of a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refundable<'a> {
    /// Money that the payment itself moved.
    Moved {
        /// The original payer.
        from: Account,
        /// The original payee.
        to: Account,
        /// The original amount.
        amount: Money,
        /// The original memo.
        memo: &'a str,
    },
    /// Whatever was posted of this hold. Its refunds are counted under the hold's id, whichever way they name it.
    Hold(&'a RequestId),
}

impl Step {
    /// Its name in JSON.
    pub fn op(&self) -> &'static str {
        match self {
            Self::Transfer(_) => "transfer",
            Self::Hold { .. } => "hold",
            Self::Post { .. } => "post",
            Self::Void { .. } => "void",
            Self::Refund { .. } => "reverse",
        }
    }

    /// Its memo; empty for a void.
    pub fn memo(&self) -> &str {
        match self {
            Self::Transfer(Leg { memo, .. })
            | Self::Hold { leg: Leg { memo, .. }, .. }
            | Self::Post { memo, .. }
            | Self::Refund { memo, .. } => memo,
            Self::Void { .. } => "",
        }
    }

    /// The single request that does the same, with the same rules and rights. A refund has none.
    pub fn operation(&self) -> Option<Operation> {
        Some(match self.clone() {
            Self::Transfer(Leg { from, to, amount, memo }) => Operation::Transfer { from, to, amount, memo },
            Self::Hold { leg: Leg { from, to, amount, memo }, timeout_ms, four_eyes, .. } => {
                Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }
            }
            Self::Post { hold, amount, memo } => Operation::Post { pending: hold, amount, memo },
            Self::Void { hold } => Operation::Void { pending: hold },
            Self::Refund { .. } => return None,
        })
    }
}

impl Transaction {
    /// A transaction that has not been executed. The originals may come in any order, and repeat.
    pub fn new(steps: Vec<Step>, mut originals: Vec<Original>) -> Self {
        originals.sort_by(|one, other| one.id.cmp(&other.id));
        originals.dedup_by(|one, other| one.id == other.id);
        Self { steps, originals, effects: Vec::new(), failure: None }
    }

    /// The original with this id.
    pub fn original(&self, id: &RequestId) -> Option<&Original> {
        self.originals.binary_search_by(|original| original.id.cmp(id)).ok().map(|at| &self.originals[at])
    }

    /// The parts that a refund step refunds, in order, each with its number in the original. Without an original,
    /// `request` is taken for a hold.
    pub fn refunded<'a>(&'a self, request: &'a RequestId, step: Option<u8>) -> Vec<(u8, Refundable<'a>)> {
        match self.original(request) {
            Some(original) => original.refundable(step),
            None => Vec::from_iter(step.is_none_or(|step| step == 0).then_some((0, Refundable::Hold(request)))),
        }
    }

    /// The ids of the holds that it creates.
    pub fn hold_ids(&self) -> impl Iterator<Item = &RequestId> {
        self.steps.iter().filter_map(|step| if let Step::Hold { id, .. } = step { Some(id) } else { None })
    }

    /// The step that creates this hold.
    pub(crate) fn hold_step(&self, hold: &RequestId) -> Option<&Step> {
        self.steps.iter().find(|step| matches!(step, Step::Hold { id, .. } if id == hold))
    }

    /// The holds that its steps post or void.
    pub fn ended_holds(&self) -> impl Iterator<Item = &RequestId> {
        self.steps.iter().map(Step::summary).filter(|step| step.kind.ends_hold()).filter_map(|step| step.related)
    }

    /// The payments that its steps refund, and the holds behind the posts among them. Ids may repeat.
    pub fn refunded_ids(&self) -> Vec<&RequestId> {
        let mut ids = Vec::new();
        for step in &self.steps {
            let Step::Refund { request, step, .. } = step else { continue };
            ids.push(request);
            ids.extend(self.refunded(request, *step).into_iter().filter_map(|(_, part)| match part {
                Refundable::Hold(hold) if hold != request => Some(hold),
                _ => None,
            }));
        }
        ids
    }

    /// The most bytes that execution adds to its encoding.
    pub fn result_bytes_max(&self) -> usize {
        let effects = self.steps.iter().map(|step| match step {
            Step::Transfer(_) | Step::Hold { .. } => 0,
            Step::Post { .. } | Step::Void { .. } => 1,
            Step::Refund { request, step, .. } => self.refunded(request, *step).len(),
        });
        effects.sum::<usize>().max(1) * EFFECT_BYTES_MAX
    }
}

impl Original {
    /// Whether it has steps or legs, whose refunds are counted one by one.
    pub fn has_parts(&self) -> bool {
        matches!(self.operation, Operation::Linked { .. } | Operation::Transaction(_))
    }

    /// One step or leg of it, or all that can have moved money, the last one first; each with its number.
    pub fn refundable(&self, only: Option<u8>) -> Vec<(u8, Refundable<'_>)> {
        fn moved(Leg { from, to, amount, memo }: &Leg) -> Option<Refundable<'_>> {
            Some(Refundable::Moved { from: from.clone(), to: to.clone(), amount: *amount, memo })
        }
        let parts: Vec<Option<Refundable<'_>>> = match &self.operation {
            Operation::Pending { .. } => vec![Some(Refundable::Hold(&self.id))],
            Operation::Post { pending, .. } => vec![Some(Refundable::Hold(pending))],
            Operation::Linked { legs } => legs.iter().map(moved).collect(),
            Operation::Transaction(transaction) => {
                let parts = transaction.steps.iter().map(|step| match step {
                    Step::Transfer(leg) => moved(leg),
                    Step::Post { hold, .. } => Some(Refundable::Hold(hold)),
                    // In a full refund the step that posts it represents it, and a voided hold moved nothing.
                    Step::Hold { id, .. } if only.is_none() && transaction.ended_holds().any(|hold| hold == id) => None,
                    Step::Hold { id, .. } => Some(Refundable::Hold(id)),
                    Step::Void { .. } | Step::Refund { .. } => None,
                });
                parts.collect()
            }
            single => {
                let memo = single.memo();
                vec![single.payment().map(|(from, to, amount)| Refundable::Moved { from, to, amount, memo })]
            }
        };
        let numbered = (0..=u8::MAX).zip(parts).filter(|(number, _)| only.is_none_or(|only| only == *number));
        numbered.filter_map(|(number, part)| Some((number, part?))).rev().collect()
    }
}
