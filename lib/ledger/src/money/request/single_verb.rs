//! Translates between steps and the single verbs that store them.
//!
//! A payment is a list of steps. One that fits a single verb, such as `transfer` or `linked`, is stored as that verb,
//! which is shorter than a transaction and works at every feature level. An id is bound to its request's bytes, so the
//! same steps must become the same verb in every release.

use std::borrow::Cow;
use std::slice;

use super::{Leg, Operation, Original, Request, SingleRefund, Step, Transaction};
use crate::names::{Account, RequestId};

/// The encoding that a caller has chosen for its steps. A retry must use the same form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// A transaction.
    Transaction,
    /// One step as its single verb, or as a transaction if it has none.
    Single,
    /// Transfers as the legs of a linked transfer.
    Linked,
    /// One transfer from `world` as the verb `credit`.
    Deposit,
    /// One transfer to `world` as the verb `debit`.
    Withdrawal,
}

impl Transaction {
    /// Encodes the steps in this form. They stay a transaction if they do not fit it. A refund fits a single verb only
    /// with its [`Original::single_refund`].
    pub fn into_operation(self, form: Form, refund: Option<SingleRefund>) -> Operation {
        let leg = |step: &Step| if let Step::Transfer(leg) = step { Some(leg.clone()) } else { None };
        let verb = match (form, &self.steps[..]) {
            (Form::Single, [Step::Refund { amount, memo, .. }]) => refund.map(|refund| Operation::Reverse {
                original: refund.original,
                amount: amount.or(refund.remainder),
                memo: memo.clone(),
            }),
            (Form::Single, [step]) => step.operation(),
            (Form::Linked, steps) => {
                steps.iter().map(leg).collect::<Option<_>>().map(|legs| Operation::Linked { legs })
            }
            (Form::Deposit, [step]) => {
                leg(step).map(|Leg { to: account, amount, memo, .. }| Operation::Credit { account, amount, memo })
            }
            (Form::Withdrawal, [step]) => {
                leg(step).map(|Leg { from: account, amount, memo, .. }| Operation::Debit { account, amount, memo })
            }
            _ => None,
        };
        verb.unwrap_or_else(|| Operation::Transaction(Box::new(self)))
    }
}

impl Step {
    /// The single verb that does the same, with the same rules and rights. That of a refund depends on the payment, so
    /// the step alone does not determine it.
    pub fn operation(&self) -> Option<Operation> {
        Some(match self.clone() {
            Self::Transfer(leg) => leg.into(),
            Self::Hold { from, to, amount, memo, timeout_ms, four_eyes, .. } => {
                let [from] = from.try_into().ok()?;
                Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }
            }
            Self::Post { hold, amount, memo } => Operation::Post { pending: hold, amount, memo },
            Self::Void { hold } => Operation::Void { pending: hold },
            Self::Open { account, asset, overdraft } => Operation::Open { account, asset, overdraft },
            Self::Refund { .. }
            | Self::ForcedTransfer(_)
            | Self::Draw { .. }
            | Self::PartialPost { .. }
            | Self::Adjust { .. } => return None,
        })
    }
}

impl From<Leg> for Operation {
    /// One transfer in [`Form::Single`].
    fn from(Leg { from, to, amount, memo }: Leg) -> Self {
        Self::Transfer { from, to, amount, memo }
    }
}

impl Request {
    /// Its steps, whichever verb stores them. A request such as a freeze has none.
    pub fn steps(&self) -> Cow<'_, [Step]> {
        self.operation.to_steps(&self.id)
    }
}

impl Operation {
    /// As [`Request::steps`], for the request or the quoted payment with this id.
    pub fn to_steps(&self, id: &RequestId) -> Cow<'_, [Step]> {
        if let Self::Transaction(transaction) = self {
            return Cow::Borrowed(&transaction.steps);
        }
        let step = match self.clone() {
            Self::Linked { legs } => return legs.into_iter().map(Step::Transfer).collect(),
            Self::Transfer { from, to, amount, memo } => Step::Transfer(Leg { from, to, amount, memo }),
            Self::Credit { account, amount, memo } => {
                Step::Transfer(Leg { from: Account::world(amount.asset), to: account, amount, memo })
            }
            Self::Debit { account, amount, memo } => {
                Step::Transfer(Leg { from: account, to: Account::world(amount.asset), amount, memo })
            }
            Self::Pending { from, to, amount, timeout_ms, memo, four_eyes } => {
                Step::hold(id.clone(), Leg { from, to, amount, memo }, timeout_ms, four_eyes)
            }
            Self::Post { pending, amount, memo } => Step::Post { hold: pending, amount, memo },
            Self::Void { pending } => Step::Void { hold: pending },
            Self::Reverse { original, amount, memo } => {
                Step::Refund { request: original.id, step: None, amount, memo, force: false }
            }
            Self::Open { account, asset, overdraft } => Step::Open { account, asset, overdraft },
            _ => return Cow::Borrowed(&[]),
        };
        Cow::Owned(vec![step])
    }

    /// The earlier payments that its refunds quote.
    pub fn originals(&self) -> &[Original] {
        match self {
            Self::Reverse { original, .. } => slice::from_ref(original),
            Self::Transaction(transaction) => &transaction.originals,
            _ => &[],
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::Money;

    #[test]
    fn steps_get_their_released_verb_and_come_back_from_it() {
        let id = RequestId::parse("p").unwrap();
        let leg = |from: &str, to: &str| Leg {
            from: Account::parse(from).unwrap(),
            to: Account::parse(to).unwrap(),
            amount: Money::parse("1.50", "EUR").unwrap(),
            memo: "rent".to_owned(),
        };
        let transfer = |from, to| Step::Transfer(leg(from, to));
        let hold = Step::hold(id.clone(), leg("a", "b"), 5, true);
        let other = RequestId::parse("h").unwrap();
        for (steps, form, verb) in [
            (vec![transfer("a", "b")], Form::Single, "transfer"),
            (vec![transfer("a", "b")], Form::Transaction, "transaction"),
            (vec![transfer("world:EUR", "b")], Form::Deposit, "credit"),
            (vec![transfer("a", "world:EUR")], Form::Withdrawal, "debit"),
            (vec![transfer("a", "b"), transfer("b", "c")], Form::Linked, "linked"),
            (vec![transfer("a", "b"), Step::ForcedTransfer(leg("b", "c"))], Form::Linked, "transaction"),
            (vec![Step::ForcedTransfer(leg("a", "b"))], Form::Single, "transaction"),
            (vec![hold], Form::Single, "pending"),
            (vec![Step::Post { hold: other.clone(), amount: None, memo: String::new() }], Form::Single, "post"),
            (vec![Step::Void { hold: other }], Form::Single, "void"),
        ] {
            let operation = Transaction::new(steps.clone(), Vec::new()).into_operation(form, None);
            let request = Request::new(id.clone(), operation).unwrap();
            assert_eq!(request.verb(), verb);
            assert_eq!(request.steps(), steps);
        }
    }
}
