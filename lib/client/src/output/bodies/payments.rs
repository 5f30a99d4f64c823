//! Histories, statements, payments and holds.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, Asset, Balance, HoldPart, Pending, RequestId};

use super::{code, pairs, still_held};
use crate::{Held, Part, Payment, Posting, Report, StatementHeader, when};

bodies! {
    /// A change to an account's balance, or a request that names the account without moving money.
    struct PostingBody {
        /// Height of the block.
        height: u64,
        /// Zero-based index of the request in its block.
        index: u32,
        /// Block time in Unix milliseconds.
        time_ms: u64,
        /// Value date.
        date: String,
        /// Request id.
        id: String,
        /// Author of the request; empty if none was recorded.
        by: String,
        /// Type of the request.
        verb: String,
        /// `committed`, or the refusal code.
        outcome: String,
        /// Signed change of the balance.
        change: String,
        /// Balance after the posting.
        balance: String,
        /// The other account, if any.
        counterpart: Option<String>,
        /// Memo.
        memo: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// Zero-based index of the leg in a linked transfer, or of the step in a transaction.
        leg: usize,
        /// Id of the hold that is adjusted, posted or voided.
        pending: String,
        /// The amount that a hold reserves.
        holds: String,
        /// Id of the payment that this request refunds.
        reverses: String,
        /// Total refunded.
        returned: String,
        /// Id of the latest refund.
        reversed_by: String,
        /// True if it is forced: it may have overdrawn its payer, even a frozen one. Absent otherwise.
        forced: bool,
        /// The request's metadata.
        metadata: BTreeMap<String, String>,
    }

    /// An account's history over a period.
    struct HistoryBody {
        /// Account name.
        account: String,
        /// First block height.
        from: u64,
        /// Last block height.
        to: u64,
        /// Number of older postings omitted.
        left_out: usize,
        /// The postings, including refused requests.
        postings: Vec<PostingBody>,
    }

    /// An account statement.
    struct StatementBody {
        /// Account name.
        account: String,
        /// First block height.
        from: u64,
        /// Last block height.
        to: u64,
        /// Opening balance.
        opening: String,
        /// Closing balance.
        closing: String,
        /// Total money in.
        #[serde(rename = "in")]
        came: String,
        /// Total money out.
        #[serde(rename = "out")]
        went: String,
        /// The postings that changed the balance.
        postings: Vec<PostingBody>,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// If the statement ends today: the sum of future-dated payments. The current balance includes it; `closing`
        /// does not.
        later: String,
        /// Only in a page: the cursor of the next one, to pass as `after`; `null` on the last page.
        next: Option<String>,
    }

    /// A payment, or one leg or step of it.
    struct PaymentBody {
        /// Value date.
        date: String,
        /// Height of the block.
        height: u64,
        /// Zero-based index of the request in its block.
        index: u32,
        /// Request id.
        id: String,
        /// Type of the request.
        verb: String,
        /// The debited account.
        from: String,
        /// The credited account.
        to: String,
        /// The amount.
        amount: String,
        /// Memo.
        memo: String,
        /// Author of the request; empty if none was recorded.
        by: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// Id of the hold that is posted.
        pending: String,
        /// Creator of that hold, if it required four eyes.
        held_by: String,
        /// True if it is forced: it may have overdrawn its payer, even a frozen one. Absent otherwise.
        forced: bool,
        /// Id of the payment that this request refunds.
        reverses: String,
        /// The request's metadata.
        metadata: BTreeMap<String, String>,
    }

    /// A list of payments.
    struct PaymentsBody {
        /// Sorted by value date.
        payments: Vec<PaymentBody>,
    }

    /// A hold (pending transfer).
    struct HoldBody {
        /// Id of the request that created the hold.
        id: String,
        /// The debited account, or the first of its `sources`.
        from: String,
        /// The credited account.
        to: String,
        /// The reserved amount: what is still held, or was when the hold ended.
        amount: String,
        /// What is held now: 0 once the hold has ended.
        held: String,
        /// The sum of all its captures.
        posted: String,
        /// Expiry in Unix milliseconds.
        expires_ms: u64,
        /// Expiry as a UTC timestamp.
        expires: String,
        /// `pending`, `posted`, `voided` or `expired`.
        status: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// For a hold on several accounts: the part of each, in order.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        sources: Vec<HoldSourceBody>,
        /// Creator of a four-eyes hold, who cannot post it.
        not_by: String,
        /// The metadata of the request that placed the hold, if it has any. Only in `GET /v1/holds/{id}`, and in the
        /// event that ends the hold.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        metadata: BTreeMap<String, String>,
    }

    /// One account's part of a hold on several accounts.
    struct HoldSourceBody {
        /// The debited account.
        account: String,
        /// What is still held of it, or was when the hold ended.
        amount: String,
        /// What is held of it now: 0 once the hold has ended.
        held: String,
        /// What all captures have taken from it.
        posted: String,
    }

    /// A list of holds.
    struct HoldsBody {
        /// Height of the last block included.
        height: u64,
        /// Block time in Unix milliseconds.
        time_ms: u64,
        /// The account that the list is filtered by, if any.
        account: Option<String>,
        /// The holds, sorted by expiry.
        pending: Vec<HoldBody>,
    }
}

fn text(id: &RequestId) -> String {
    id.as_str().to_owned()
}

impl PostingBody {
    /// Builds the body of a posting in this asset.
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
            forced: posting.is_forced.then_some(true),
            metadata: pairs(&posting.metadata),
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
            next: None,
        }
    }
}

impl From<&StatementHeader> for StatementBody {
    /// The balances and totals, without postings.
    fn from(header: &StatementHeader) -> Self {
        let came = header.asset.show(header.turnover.money_in);
        let went = header.asset.show(header.turnover.money_out);
        Self { came, went, ..Self::from(&header.report(Vec::new())) }
    }
}

impl PaymentBody {
    /// Builds the body of a payment.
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
            forced: part.is_forced.then_some(true),
            reverses: payment.reverses.as_ref().map(text),
            metadata: pairs(&payment.metadata),
        }
    }
}

impl HoldBody {
    /// Builds the body of a hold.
    pub fn new(id: &RequestId, pending: &Pending) -> Self {
        Self {
            id: text(id),
            from: pending.from.first().to_string(),
            to: pending.to.to_string(),
            amount: pending.amount.number(),
            held: still_held(pending),
            posted: pending.amount.asset.show(pending.posted.into()),
            expires_ms: pending.expires_ms,
            expires: when::utc(pending.expires_ms),
            status: pending.status.code().to_owned(),
            asset: code(pending.amount.asset),
            sources: HoldSourceBody::all_of(pending),
            not_by: pending.not_by.as_ref().map(ToString::to_string),
            metadata: None,
        }
    }
}

impl HoldSourceBody {
    /// The parts of a hold, if it has several.
    pub fn all_of(hold: &Pending) -> Option<Vec<Self>> {
        let asset = hold.amount.asset;
        let body = |(part, (_, held)): (&HoldPart, (&Account, Balance))| Self {
            account: part.account.to_string(),
            amount: asset.show(part.amount.into()),
            held: asset.show(held),
            posted: asset.show(part.posted.into()),
        };
        hold.from.are_several().then(|| hold.from.several().iter().zip(hold.held_by_payer()).map(body).collect())
    }
}

impl HoldsBody {
    /// Builds the list of all holds, or of those of an account.
    pub fn new(held: &Held, account: Option<&Account>) -> Self {
        let pending = held.rows.iter().map(|(id, pending)| HoldBody::new(id, pending)).collect();
        Self { height: held.height, time_ms: held.time_ms, account: account.map(ToString::to_string), pending }
    }
}
