//! What happened to accounts: histories, statements, payments, and transfers that wait.

use raftbank_ledger::{Account, Asset, Pending, RequestId};

use super::code;
use crate::{Held, Part, Payment, Posting, Report, when};

bodies! {
    /// A movement of an account, or a request that names it and moves nothing.
    struct PostingBody {
        /// Height of its block.
        height: u64,
        /// The request's place in the block, from 0.
        index: u32,
        /// Time of the block, in Unix milliseconds.
        time_ms: u64,
        /// The day that it counts for.
        date: String,
        /// The request's id.
        id: String,
        /// Who asked for it; empty if nobody has said so.
        by: String,
        /// What the request is.
        verb: String,
        /// `committed`, or why the bank refused.
        outcome: String,
        /// What it did to the account.
        change: String,
        /// The balance after it.
        balance: String,
        /// The other account, if there is one.
        counterpart: Option<String>,
        /// What it is for.
        memo: String,
        ;
        /// What the account counts; missing in a bank without assets.
        asset: String,
        /// Its place among linked transfers, from 0.
        leg: usize,
        /// The pending transfer that it posts or voids.
        pending: String,
        /// What a pending transfer holds.
        holds: String,
        /// The payment that it gives money back of.
        reverses: String,
        /// What was given back of it.
        returned: String,
        /// The last request that gave something back.
        reversed_by: String,
    }

    /// All that happened to an account in a span of time.
    struct HistoryBody {
        /// Its name.
        account: String,
        /// First height.
        from: u64,
        /// Last height.
        to: u64,
        /// How many older postings are not in the list.
        left_out: usize,
        /// Refused requests are among them.
        postings: Vec<PostingBody>,
    }

    /// An account over a span of time.
    struct StatementBody {
        /// Its name.
        account: String,
        /// First height.
        from: u64,
        /// Last height.
        to: u64,
        /// The balance before the first movement.
        opening: String,
        /// The balance after the last one.
        closing: String,
        /// What came.
        #[serde(rename = "in")]
        came: String,
        /// What went.
        #[serde(rename = "out")]
        went: String,
        /// All that changed the balance.
        postings: Vec<PostingBody>,
        ;
        /// What it counts; missing in a bank without assets.
        asset: String,
        /// If the statement ends today: the sum of the payments dated after today. The current balance includes it, `closing`
        /// does not.
        later: String,
    }

    /// A payment, or one of linked transfers.
    struct PaymentBody {
        /// The day that it counts for.
        date: String,
        /// Height of its block.
        height: u64,
        /// The request's place in the block, from 0.
        index: u32,
        /// The request's id.
        id: String,
        /// What the request is.
        verb: String,
        /// Who paid.
        from: String,
        /// Who was paid.
        to: String,
        /// How much.
        amount: String,
        /// What it is for.
        memo: String,
        /// Who asked for it; empty if nobody has said so.
        by: String,
        ;
        /// Of what; missing in a bank without assets.
        asset: String,
        /// The pending transfer that it posts.
        pending: String,
        /// Who made that, if somebody else had to post it.
        held_by: String,
        /// The payment that it gives money back of.
        reverses: String,
    }

    /// Payments.
    struct PaymentsBody {
        /// In the order of the days that they count for.
        payments: Vec<PaymentBody>,
    }

    /// A pending transfer.
    struct HoldBody {
        /// The id that it was made under.
        id: String,
        /// Who pays.
        from: String,
        /// Who is paid.
        to: String,
        /// What is held.
        amount: String,
        /// When the money is free again, in Unix milliseconds.
        expires_ms: u64,
        /// The same as a date and a time in UTC.
        expires: String,
        /// `pending`, `posted`, `voided` or `expired`.
        status: String,
        ;
        /// Of what; missing in a bank without assets.
        asset: String,
        /// Who must not post it.
        not_by: String,
    }

    /// Pending transfers.
    struct HoldsBody {
        /// Height of the last block in them.
        height: u64,
        /// Time of that block, in Unix milliseconds.
        time_ms: u64,
        /// Only those from or to this account.
        account: Option<String>,
        /// In the order in which they expire.
        pending: Vec<HoldBody>,
    }
}

fn text(id: &RequestId) -> String {
    id.as_str().to_owned()
}

impl PostingBody {
    /// Of a posting of an account that counts this.
    pub fn new(posting: &Posting, asset: Asset) -> Self {
        let (returned, reversed_by) = posting.returned.clone().unzip();
        Self {
            height: posting.height,
            index: posting.index,
            time_ms: posting.time_ms,
            date: posting.date.to_string(),
            id: text(&posting.id),
            by: posting.by.clone(),
            verb: posting.verb.to_owned(),
            outcome: posting.outcome.code().to_owned(),
            change: asset.show(posting.change),
            balance: asset.show(posting.balance),
            counterpart: posting.counterpart.as_ref().map(ToString::to_string),
            memo: posting.memo.clone(),
            asset: code(asset),
            leg: posting.leg,
            pending: posting.pending.as_ref().map(text),
            holds: posting.holds.map(|amount| amount.number()),
            reverses: posting.reverses.as_ref().map(text),
            returned,
            reversed_by,
        }
    }
}

impl From<&Report> for HistoryBody {
    fn from(report: &Report) -> Self {
        let postings = report.postings.iter().map(|posting| PostingBody::new(posting, report.asset)).collect();
        let Report { from, to, left_out, .. } = *report;
        Self { account: report.account.to_string(), from, to, left_out, postings }
    }
}

impl From<&Report> for StatementBody {
    fn from(report: &Report) -> Self {
        let asset = report.asset;
        let (came, went) = report.sums();
        Self {
            account: report.account.to_string(),
            from: report.from,
            to: report.to,
            opening: asset.show(report.opening),
            closing: asset.show(report.closing),
            later: report.dated_ahead().map(|sum| asset.show(sum)),
            came: asset.show(came),
            went: asset.show(went),
            postings: report.movements().map(|posting| PostingBody::new(posting, asset)).collect(),
            asset: code(asset),
        }
    }
}

impl PaymentBody {
    /// Of what one account paid another.
    pub fn new(payment: &Payment, part: &Part) -> Self {
        Self {
            date: payment.date.to_string(),
            height: payment.height,
            index: payment.index,
            id: text(&payment.id),
            verb: payment.verb.to_owned(),
            from: part.from.to_string(),
            to: part.to.to_string(),
            amount: part.amount.number(),
            memo: part.memo.clone(),
            by: payment.by.clone(),
            asset: code(part.amount.asset),
            pending: payment.pending.as_ref().map(text),
            held_by: Some(payment.held_by.clone()).filter(|name| !name.is_empty()),
            reverses: payment.reverses.as_ref().map(text),
        }
    }
}

impl HoldBody {
    /// Of a pending transfer.
    pub fn new(id: &RequestId, pending: &Pending) -> Self {
        Self {
            id: text(id),
            from: pending.from.to_string(),
            to: pending.to.to_string(),
            amount: pending.amount.number(),
            expires_ms: pending.expires_ms,
            expires: when::utc(pending.expires_ms),
            status: pending.status.code().to_owned(),
            asset: code(pending.amount.asset),
            not_by: pending.not_by.as_ref().map(ToString::to_string),
        }
    }
}

impl HoldsBody {
    /// Of all pending transfers, or those of an account.
    pub fn new(held: &Held, account: Option<&Account>) -> Self {
        let pending = held.rows.iter().map(|(id, pending)| HoldBody::new(id, pending)).collect();
        Self { height: held.height, time_ms: held.time_ms, account: account.map(ToString::to_string), pending }
    }
}
