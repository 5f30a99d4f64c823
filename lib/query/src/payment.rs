//! Payments as searches and exports show them.

use raftbank_api::{Part, Payment};
use raftbank_ledger::{Account, EntryLine, Money, RequestId};

use crate::Moved;
use crate::words::{CURRENCY_SIGNS, Words};

/// The payments in a row. Each movement of a transaction is one, because each can capture or refund something else.
pub fn payments_of(moved: &Moved) -> Vec<Payment> {
    payments_where(moved, |_| true)
}

/// [`payments_of`] with only the lines that `is_wanted` accepts.
pub(crate) fn payments_where(moved: &Moved, is_wanted: impl Fn(&EntryLine<'_>) -> bool) -> Vec<Payment> {
    let request = &moved.entry.request;
    let mut payments = Vec::<Payment>::new();
    let add_line = |line: EntryLine<'_>| {
        if !line.moved || !is_wanted(&line) {
            return;
        }
        let [from, to] = line.accounts().map(Account::clone);
        let part = Part { from, to, amount: line.amount, memo: line.memo.to_owned(), is_forced: line.is_forced };
        if let Some(payment) = payments.last_mut().filter(|_| request.transaction().is_none()) {
            return payment.parts.push(part);
        }
        let captured = line.hold.filter(|_| line.kind.captures());
        let held_by = captured.and_then(|id| moved.related_hold(id)?.pending.not_by.as_ref());
        payments.push(Payment {
            date: moved.date(),
            height: moved.height,
            index: moved.index,
            id: request.id.clone(),
            verb: request.verb(),
            by: moved.author(),
            pending: captured.cloned(),
            held_by: held_by.map(ToString::to_string).unwrap_or_default(),
            reverses: line.refunds.cloned(),
            metadata: moved.metadata_of(&line),
            parts: vec![part],
        });
    };
    moved.entry.for_each_line(|id| moved.related_hold(id), add_line);
    payments
}

/// The criteria of a payment search. Every criterion that is set must match.
#[derive(Clone, Debug, Default)]
pub struct Search {
    /// Words, each of which is part of the memo, an id, an account's name or a metadata value; or the amount, its
    /// asset, or `key:value`.
    pub text: String,
    /// The payer or the payee.
    pub account: Option<Account>,
    /// The author of the payment or of its hold.
    pub author: Option<String>,
}

impl Search {
    /// Whether this part of a payment matches.
    pub fn matches(&self, payment: &Payment, part: &Part) -> bool {
        self.matches_words(&Words::new(&self.text), payment, part, &[])
    }

    /// [`Search::matches`] with the text parsed already. `sums` are the amounts that the part is a share of.
    pub(crate) fn matches_words(&self, words: &Words, payment: &Payment, part: &Part, sums: &[Money]) -> bool {
        let mut hits = words.hits();
        let refunded = payment.reverses.as_ref().map_or("", RequestId::as_str);
        for text in [&part.memo, payment.id.as_str(), payment.holds(), refunded, part.from.as_str(), part.to.as_str()] {
            hits.text(text);
        }
        for (key, value) in payment.metadata.iter() {
            hits.text(value);
            hits.pair(key, value);
        }
        // Scripts look up `invoice 100`, and must not get every invoice over 100.00.
        let is_asset = |word: &str| word.eq_ignore_ascii_case(part.amount.asset.code());
        if self.text.contains(['.', ','])
            || self.text.contains(CURRENCY_SIGNS)
            || self.text.split_whitespace().any(is_asset)
        {
            for amount in sums.iter().chain([&part.amount]) {
                hits.money(*amount);
            }
        }
        hits.is_complete()
            && self.account.as_ref().is_none_or(|account| [&part.from, &part.to].contains(&account))
            && self.author.as_ref().is_none_or(|name| [&payment.by, &payment.held_by].contains(&name))
    }
}
