//! Payments as searches and exports show them.

use raftbank_ledger::{Account, Day, Money, Movement, Operation, Outcome, RequestId, movements};

use crate::Moved;

/// One request that moved money.
#[derive(Clone, Debug)]
pub struct Payment {
    /// The day that it counts for.
    pub date: Day,
    /// Height of its block.
    pub height: u64,
    /// Its place in the block.
    pub index: u32,
    /// Its id.
    pub id: RequestId,
    /// Its verb.
    pub verb: &'static str,
    /// Who asked for it; empty if nobody has said so.
    pub by: String,
    /// The pending transfer that it posts.
    pub pending: Option<RequestId>,
    /// Who made that, if somebody else had to post it; else empty.
    pub held_by: String,
    /// The payment that it gives money back of.
    pub reverses: Option<RequestId>,
    /// More than one for linked transfers.
    pub parts: Vec<Part>,
}

impl Payment {
    /// The payment in a row, unless it moved no money.
    pub fn of(moved: &Moved) -> Option<Self> {
        let Moved { height, index, time_ms, entry, hold } = moved;
        let request = &entry.request;
        let (pending, kept) = hold.as_ref().map(|(pending, memo)| (pending, memo.as_str())).unzip();
        let mut parts = Vec::new();
        if entry.outcome == Outcome::Committed {
            movements(&request.operation, pending, |Movement { from, to, amount, memo }| {
                // A post that says nothing has the memo of what it posts.
                let memo = if memo.is_empty() { kept.unwrap_or_default() } else { memo }.to_owned();
                parts.push(Part { from: from.clone(), to: to.clone(), amount, memo });
            });
        }
        let (reverses, posts) = match &request.operation {
            Operation::Reverse { original, .. } => (Some(original.id.clone()), None),
            Operation::Post { pending, .. } => (None, Some(pending.clone())),
            _ => (None, None),
        };
        (!parts.is_empty()).then(|| Self {
            date: request.date.unwrap_or_else(|| Day::of(*time_ms)),
            height: *height,
            index: *index,
            id: request.id.clone(),
            verb: request.verb(),
            by: request.by.as_ref().map(ToString::to_string).unwrap_or_default(),
            pending: posts,
            held_by: pending.and_then(|pending| pending.not_by.as_ref()).map(ToString::to_string).unwrap_or_default(),
            reverses,
            parts,
        })
    }

    /// The id of the pending transfer that it posts; else empty.
    pub fn holds(&self) -> &str {
        self.pending.as_ref().map_or("", RequestId::as_str)
    }
}

/// What one account paid another.
#[derive(Clone, Debug)]
pub struct Part {
    /// Who paid.
    pub from: Account,
    /// Who was paid.
    pub to: Account,
    /// How much.
    pub amount: Money,
    /// What it is for.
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
