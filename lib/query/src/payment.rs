//! Payments as searches and exports show them.

use raftbank_ledger::{Account, Day, Metadata, Money, Movement, Operation, Outcome, RequestId, Step, movements};

use crate::Moved;

/// One request that moved money.
#[derive(Clone, Debug)]
pub struct Payment {
    /// The value date.
    pub date: Day,
    /// Height of the containing block.
    pub height: u64,
    /// Index in the block.
    pub index: u32,
    /// The request id.
    pub id: RequestId,
    /// The request's verb.
    pub verb: &'static str,
    /// The author; empty if none was recorded.
    pub by: String,
    /// The hold that it posts; of a transaction, the first.
    pub pending: Option<RequestId>,
    /// The hold's author if it required four-eyes approval, otherwise empty.
    pub held_by: String,
    /// The payment that this refunds; of a transaction, the first.
    pub reverses: Option<RequestId>,
    /// The request's metadata.
    pub metadata: Metadata,
    /// The legs: one, or several for a linked transfer or a transaction.
    pub parts: Vec<Part>,
}

impl Payment {
    /// The payment in a row; `None` if it moved no money.
    pub fn of(moved: &Moved) -> Option<Self> {
        let Moved { height, index, time_ms, entry, hold, .. } = moved;
        let request = &entry.request;
        let (pending, kept) = hold.as_ref().map(|(pending, memo)| (pending, memo.as_str())).unzip();
        let mut parts = Vec::new();
        if let Some(transaction) = request.transaction() {
            let lines = transaction
                .lines()
                .into_iter()
                .filter(|line| entry.outcome == Outcome::Committed && line.step.moves_money());
            parts.extend(lines.map(|line| Part {
                from: line.from.clone(),
                to: line.to.clone(),
                amount: line.amount,
                memo: moved.memo_of(&line).to_owned(),
            }));
        } else if entry.outcome == Outcome::Committed {
            movements(&request.operation, pending, |Movement { from, to, amount, memo }| {
                // A post without a memo inherits the hold's.
                let memo = if memo.is_empty() { kept.unwrap_or_default() } else { memo }.to_owned();
                parts.push(Part { from: from.clone(), to: to.clone(), amount, memo });
            });
        }
        let (reverses, posts) = match &request.operation {
            Operation::Reverse { original, .. } => (Some(original.id.clone()), None),
            Operation::Post { pending, .. } => (None, Some(pending.clone())),
            Operation::Transaction(transaction) => {
                let posted = transaction
                    .steps
                    .iter()
                    .find_map(|step| if let Step::Post { hold, .. } = step { Some(hold) } else { None });
                (transaction.refunded_ids().first().copied().cloned(), posted.cloned())
            }
            _ => (None, None),
        };
        (!parts.is_empty()).then(|| Self {
            date: request.date.unwrap_or_else(|| Day::of(*time_ms)),
            height: *height,
            index: *index,
            id: request.id.clone(),
            verb: request.verb(),
            by: request.by.as_ref().map(ToString::to_string).unwrap_or_default(),
            pending: posts.clone(),
            held_by: pending
                .filter(|_| posts.as_ref() == request.operation.ended_hold())
                .and_then(|pending| pending.not_by.as_ref())
                .map(ToString::to_string)
                .unwrap_or_default(),
            reverses,
            metadata: request.metadata.clone(),
            parts,
        })
    }

    /// The id of the hold that it posts, or an empty string.
    pub fn holds(&self) -> &str {
        self.pending.as_ref().map_or("", RequestId::as_str)
    }
}

/// One leg of a payment.
#[derive(Clone, Debug)]
pub struct Part {
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount.
    pub amount: Money,
    /// The memo.
    pub memo: String,
}

/// What a search looks for. Every criterion that is set must match.
#[derive(Clone, Debug, Default)]
pub struct Search {
    /// Part of the memo, the id or the hold's id, in lower case.
    pub text: String,
    /// The payer or the payee.
    pub account: Option<Account>,
    /// The author of the payment or of its hold.
    pub author: Option<String>,
}

impl Search {
    /// True if this part of a payment matches.
    pub fn matches(&self, payment: &Payment, part: &Part) -> bool {
        let texts = [part.memo.as_str(), payment.id.as_str(), payment.holds()];
        texts.iter().any(|text| text.to_lowercase().contains(&self.text))
            && self.account.as_ref().is_none_or(|account| [&part.from, &part.to].contains(&account))
            && self.author.as_ref().is_none_or(|name| [&payment.by, &payment.held_by].contains(&name))
    }
}
