//! What happened to an account, one movement after the other: for histories and statements.

use raftbank_ledger::{
    Account, Asset, Balance, Day, Money, Movement, Operation, Outcome, Pending, Request, RequestId, movements,
};
use raftbank_wire::api::{ApiError, FailKind};

use crate::{Around, Moved, NodeClient, Span};

/// A movement that names the account, or a request that names it and moves nothing. Each transfer of a linked one is a
/// posting of its own.
#[derive(Clone, Debug)]
pub struct Posting {
    /// Height of its block.
    pub height: u64,
    /// The request's place in the block.
    pub index: u32,
    /// Its place among linked transfers, from 0.
    pub leg: Option<usize>,
    /// The block's time.
    pub time_ms: u64,
    /// The day that it counts for.
    pub date: Day,
    /// The request's id.
    pub id: RequestId,
    /// Who asked for it; empty if nobody has said so.
    pub by: String,
    /// The request's verb.
    pub verb: &'static str,
    /// What became of the request.
    pub outcome: Outcome,
    /// The pending transfer that it posts or voids.
    pub pending: Option<RequestId>,
    /// What a pending transfer holds from here on.
    pub holds: Option<Money>,
    /// The payment that it gives money back of.
    pub reverses: Option<RequestId>,
    /// What was given back of it, and the last request that did so.
    pub returned: Option<(String, String)>,
    /// The other side, if there is one.
    pub counterpart: Option<Account>,
    /// What its request says about it; a post or void that says nothing has the memo of its pending transfer.
    pub memo: String,
    /// What it did to the account.
    pub change: Balance,
    /// The balance after it.
    pub balance: Balance,
}

/// An account over a span of time.
#[derive(Clone, Debug)]
pub struct Report {
    /// The account.
    pub account: Account,
    /// What it counts.
    pub asset: Asset,
    /// First height.
    pub from: u64,
    /// Last height.
    pub to: u64,
    /// The balance before the first posting.
    pub opening: Balance,
    /// The balance after the last one.
    pub closing: Balance,
    /// What came to the account after the span.
    pub later: Balance,
    /// The span is one of days and ends today, so `later` is the sum of the payments that are dated ahead.
    pub ends_today: bool,
    /// In the order of their value dates if the span is one of days, else in that of the chain.
    pub postings: Vec<Posting>,
    /// How many older ones were left out of them.
    pub left_out: usize,
}

impl Report {
    /// Leaves out all postings but the newest.
    pub fn keep_newest(&mut self, most: usize) {
        let left_out = self.postings.len().saturating_sub(most);
        self.postings.drain(..left_out);
        self.left_out += left_out;
    }

    /// The sum of the payments that are in the current balance but dated after today, unless it is 0 or the span ends earlier.
    pub fn dated_ahead(&self) -> Option<Balance> {
        (self.ends_today && self.later != 0).then_some(self.later)
    }

    /// The postings that changed the balance.
    pub fn movements(&self) -> impl Iterator<Item = &Posting> {
        self.postings.iter().filter(|posting| posting.change != 0)
    }

    /// What came, and what went.
    pub fn sums(&self) -> (Balance, Balance) {
        let changes = || self.postings.iter().map(|posting| posting.change);
        // They lead from one balance to the other, so they fit.
        (changes().filter(|change| *change > 0).sum(), changes().filter(|change| *change < 0).map(Balance::abs).sum())
    }
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Reads all that happened to an account in a span. The postings must lead to the balance that the node has. A node that
    /// is behind may lack the newest: see [`NodeClient::catch_up`]. For `progress` see [`NodeClient::accounts_at`].
    ///
    /// # Errors
    /// `balance_differs`, `unknown_account`. As [`Client::ask`](crate::Client::ask).
    pub async fn report(
        &self,
        account: Account,
        span: Span,
        progress: impl FnMut(u64, u64),
    ) -> Result<Report, ApiError> {
        let mut stream = self.movements(Some(&account), span.bounds(), progress).await?;
        let mut postings = Vec::new();
        let Around { from, to, before, after, state } = loop {
            match stream.next().await? {
                Ok(moved) => post(&account, &moved, |posting| postings.push(posting)),
                Err(around) => break around,
            }
        };
        let asset = match state {
            Some(state) => state.asset,
            // It is there before its first use.
            None => self.balance(account.as_str(), false).await?.state.asset,
        };
        if span.is_of_days() {
            postings.sort_by_key(|posting| (posting.date, posting.height, posting.index, posting.leg));
        }
        let balance = add_up(before, &mut postings);
        let (found, expected) = (balance.wrapping_add(after), state.map_or(0, |state| state.balance));
        if found != expected {
            return Err(differs(&account, asset, found, expected, to));
        }
        self.fill_in_returned(asset, &mut postings).await?;
        let (opening, closing, later, ends_today) = (before, balance, after, span.ends_today());
        Ok(Report { account, asset, from, to, opening, closing, later, ends_today, postings, left_out: 0 })
    }

    /// A page of what happened to an account that counts this asset, the oldest first: behind this height and index, and at
    /// least `rows` postings if there are so many. Returns the place where the next page begins, if there is one.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn history(
        &self,
        account: &Account,
        asset: Asset,
        after: Option<(u64, u32)>,
        rows: usize,
    ) -> Result<(Vec<Posting>, Option<(u64, u32)>), ApiError> {
        // From the beginning, for the balances.
        let mut stream = self.movements(Some(account), (None, None), |_, _| {}).await?;
        let (mut balance, mut last, mut page) = (0, None, Vec::new());
        let mut next = None;
        while let Ok(moved) = stream.next().await? {
            if page.len() >= rows {
                next = last;
                break;
            }
            let mut postings = Vec::new();
            post(account, &moved, |posting| postings.push(posting));
            balance = add_up(balance, &mut postings);
            last = Some((moved.height, moved.index));
            if last > after {
                page.extend(postings);
            }
        }
        // The rest of it would stand before the next answer.
        drop(stream);
        self.fill_in_returned(asset, &mut page).await?;
        Ok((page, next))
    }

    /// Asks what was given back of the payments.
    async fn fill_in_returned(&self, asset: Asset, postings: &mut [Posting]) -> Result<(), ApiError> {
        let is_payment = |posting: &&mut Posting| posting.change != 0 && posting.reverses.is_none();
        let ids = |posting: &Posting| posting.pending.clone().unwrap_or_else(|| posting.id.clone());
        let mut payments: Vec<&mut Posting> = postings.iter_mut().filter(is_payment).collect();
        let wanted: Vec<RequestId> = payments.iter().map(|posting| ids(posting)).collect();
        for (posting, returned) in payments.iter_mut().zip(self.returned(&wanted).await?) {
            // Linked transfers are counted, and go back as a whole.
            let whole = posting.leg.map(|_| posting.change.abs());
            posting.returned = returned.map(|(amount, by)| (asset.show(whole.unwrap_or(amount.into())), by));
        }
        Ok(())
    }
}

/// Fills in the balances after the postings, and returns the last one.
fn add_up(opening: Balance, postings: &mut [Posting]) -> Balance {
    let mut balance = opening;
    for posting in postings {
        // What a node sends can be anything.
        balance = balance.wrapping_add(posting.change);
        posting.balance = balance;
    }
    balance
}

/// The requests do not lead to the balance that the node has.
fn differs(account: &Account, asset: Asset, found: Balance, expected: Balance, height: u64) -> ApiError {
    let message = format!(
        "the requests in the blocks give {account} a balance of {} after block {height}, but the node says {}",
        asset.tell(found),
        asset.tell(expected)
    );
    ApiError::new(FailKind::Corruption, "balance_differs", message)
}

/// The postings of a request that names the account.
fn post(account: &Account, moved: &Moved, mut each: impl FnMut(Posting)) {
    let other = |from: &Account, to: &Account| match account {
        _ if account == from => Some(to.clone()),
        _ if account == to => Some(from.clone()),
        _ => None,
    };
    let Moved { height, index, time_ms, entry, hold } = moved;
    let Request { id, by, date, operation } = &entry.request;
    let committed = entry.outcome == Outcome::Committed;
    let blank = Posting {
        height: *height,
        index: *index,
        leg: None,
        time_ms: *time_ms,
        date: date.unwrap_or_else(|| Day::of(*time_ms)),
        id: id.clone(),
        by: by.as_ref().map(ToString::to_string).unwrap_or_default(),
        verb: entry.request.verb(),
        outcome: entry.outcome,
        pending: None,
        holds: None,
        reverses: None,
        returned: None,
        counterpart: None,
        memo: String::new(),
        change: 0,
        balance: 0,
    };
    let hold = hold.as_ref();
    match operation {
        Operation::Open { .. } | Operation::Overdraft { .. } | Operation::Close { .. } => each(blank),
        Operation::Pending { from, to, amount, memo, .. } => {
            let (counterpart, memo) = (other(from, to), memo.clone());
            each(Posting { counterpart, memo, holds: Some(*amount).filter(|_| committed), ..blank });
        }
        Operation::Void { pending } => {
            let counterpart = hold.and_then(|(Pending { from, to, .. }, _)| other(from, to));
            let memo = hold.map(|(_, memo)| memo.clone()).unwrap_or_default();
            each(Posting { counterpart, memo, pending: Some(pending.clone()), ..blank });
        }
        operation => {
            let (pending, reverses) = match operation {
                Operation::Post { pending, .. } => (Some(pending.clone()), None),
                Operation::Reverse { original, .. } => (None, Some(original.id.clone())),
                _ => (None, None),
            };
            let mut legs = 0..;
            movements(operation, hold.map(|(pending, _)| pending), |Movement { from, to, amount, memo }| {
                let leg = legs.next().filter(|_| matches!(operation, Operation::Linked { .. }));
                let Some(counterpart) = other(from, to) else { return };
                let change = match committed {
                    true if account == from => -Balance::from(amount),
                    true => amount.into(),
                    false => 0,
                };
                let memo = hold.filter(|_| memo.is_empty()).map_or(memo, |(_, memo)| memo).to_owned();
                let (pending, reverses) = (pending.clone(), reverses.clone());
                each(Posting { leg, counterpart: Some(counterpart), change, memo, pending, reverses, ..blank.clone() });
            });
        }
    }
}

#[cfg(test)]
mod tests;
