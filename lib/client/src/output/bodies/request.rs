//! A request with what has become of it: its refunds and its hold.

use raftbank_ledger::{Balance, RequestId, Step, Verb};

use super::{EntryBody, HoldSourceBody};
use crate::{Hold, HoldChange, RefundablePart, Returned, Shown};

bodies! {
    /// A request with its position in the chain, its refunds and its hold.
    struct RequestBody {
        /// The request.
        #[serde(flatten)]
        entry: EntryBody,
        /// Height of the block.
        height: u64,
        /// Zero-based index of the request in its block.
        index: u32,
        /// Block time in Unix milliseconds.
        time_ms: u64,
        ;
        /// Total refunded; `all` for a linked transfer that was refunded in full; `all` or `part` if the assets differ.
        /// It sums all steps, also fees that were only passed on. `payment` says who got how much back.
        returned: String,
        /// `returned`, always numeric: for a linked transfer, the sum of its legs. Absent if the legs differ in asset.
        returned_amount: String,
        /// Id of the latest refund.
        reversed_by: String,
        /// All refunds of this request.
        reversals: Vec<ReversalBody>,
        /// The hold that this request created, posted or voided.
        hold: HeldBody,
        /// For a linked transfer or a transaction: each movement that can be refunded.
        refundable: Vec<RefundableBody>,
        /// The payment's amount, state and refunds; absent if the request has no amount.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        payment: PaymentSummaryBody,
        /// Present and true if no quorum has confirmed this answer, so later changes may be missing.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        stale: bool,
    }

    /// A payment's state and amounts, as the web UI shows them. They cover only the movements that the caller may see.
    struct PaymentSummaryBody {
        /// `completed`, `pending`, `awaiting_approval`, `partly_captured`, `captured`, `voided`, `expired`,
        /// `partly_refunded`, `refunded`, `future_dated` or `declined`.
        state: String,
        /// One for each asset.
        amounts: Vec<PaymentAmountBody>,
        /// Who got how much back; empty if nothing was refunded.
        refunded_to: Vec<RefundedToBody>,
    }

    /// What the refunds of a payment have returned to one account.
    struct RefundedToBody {
        /// The account that got money back.
        account: String,
        /// The sum of all refunds to this account.
        amount: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        asset: String,
    }

    /// A payment's figures in one asset. Money that is only passed on, such as a fee out of the seller's share, is left out.
    struct PaymentAmountBody {
        /// What the payers pay. For a hold: what it has captured and still holds, or else what it has released.
        amount: String,
        /// How much of `amount` went back to the accounts that funded the payment. A refund to an account that only passed
        /// the money on does not count here, so this can be 0 in the state `partly_refunded`. `refunded_to` says who got
        /// what.
        refunded: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        asset: String,
        /// How much of `amount` is still on hold, or was never moved; absent if all of it has moved.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        unpaid: String,
    }

    /// One movement of a payment, and how much of it was refunded. A draw has one for each source that paid.
    struct RefundableBody {
        /// Its step or leg, from 0.
        step: u8,
        /// The debited account.
        from: String,
        /// The credited account.
        to: String,
        /// The amount moved.
        amount: String,
        /// The amount refunded.
        refunded: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
    }

    /// A refund.
    struct ReversalBody {
        /// Request id.
        id: String,
        /// The refunded amount, or `all` for a linked transfer.
        amount: String,
        ;
        /// The refunded amount, always numeric: for a linked transfer, the sum of its legs. Absent if the legs differ
        /// in asset.
        returned_amount: String,
    }

    /// A hold (pending transfer) and how it ended.
    struct HeldBody {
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
        /// Memo.
        memo: String,
        /// `pending`, `posted`, `voided` or `expired`.
        status: String,
        /// Expiry in Unix milliseconds.
        expires_ms: u64,
        /// The sum of all its captures.
        posted: String,
        /// Id of the request that posted or voided the hold.
        ended_by: Option<String>,
        /// Height of that request's block.
        ended_height: Option<u64>,
        /// Time of that block in Unix milliseconds.
        ended_ms: Option<u64>,
        ;
        /// Its latest 200 captures and adjustments, oldest first; absent if there are none.
        changes: Vec<HoldChangeBody>,
        /// True if older ones were omitted; absent otherwise.
        more_changes: bool,
        /// For a hold on several accounts: the part of each, in order.
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        sources: Vec<HoldSourceBody>,
        /// Creator of a four-eyes hold, who cannot post it.
        not_by: String,
    }

    /// A capture or an adjustment of a hold.
    struct HoldChangeBody {
        /// Request id.
        id: String,
        /// `post` or `adjust`.
        op: String,
        /// The amount that was captured, or that was held after the adjustment.
        amount: String,
        /// Height of the block.
        height: u64,
        /// Block time in Unix milliseconds.
        time_ms: u64,
        ;
        /// The expiry that an adjustment set, in Unix milliseconds.
        expires_ms: u64,
    }
}

impl From<&Shown> for RequestBody {
    fn from(Shown { found, hold, returned, refundable }: &Shown) -> Self {
        let header = &found.block.header;
        let mut entry = EntryBody::from(&found.entry);
        entry.operation.date = Some(found.date().to_string());
        let number = |amount: &String| match amount.as_str() {
            "all" if found.entry.request.operation.kind() == Verb::Linked => total(&found.entry.request.steps()),
            "all" | "part" => None,
            _ => Some(amount.clone()),
        };
        let has_parts = hold.is_none() && found.entry.request.operation.has_steps();
        let part = |(id, amount): &(String, String)| ReversalBody {
            id: id.clone(),
            amount: amount.clone(),
            returned_amount: number(amount),
        };
        let returned = returned.as_ref();
        Self {
            entry,
            height: header.height,
            index: found.index,
            time_ms: header.time_ms,
            returned: returned.map(|returned| returned.amount.clone()),
            returned_amount: returned.and_then(|returned| number(&returned.amount)),
            reversed_by: returned.map(|returned| returned.by.clone()),
            reversals: returned.map(|Returned { parts, .. }| parts.iter().map(part).collect()),
            hold: hold.as_ref().map(HeldBody::from),
            refundable: has_parts.then(|| refundable.iter().map(RefundableBody::from).collect()),
            payment: None,
            stale: None,
        }
    }
}

impl From<&RefundablePart> for RefundableBody {
    fn from(RefundablePart { step, from, to, amount, refunded, .. }: &RefundablePart) -> Self {
        let from = from.to_string();
        let to = to.to_string();
        let refunded = amount.asset.show((*refunded).into());
        Self { step: *step, from, to, amount: amount.number(), refunded, asset: super::code(amount.asset) }
    }
}

/// The sum of legs that share one asset.
fn total(steps: &[Step]) -> Option<String> {
    let amounts: Vec<_> = steps.iter().filter_map(Step::terms).map(|(.., amount)| amount).collect();
    let asset = amounts.first()?.asset;
    let units = amounts.iter().map(|amount| (amount.asset == asset).then(|| Balance::from(*amount)));
    Some(asset.show(units.sum::<Option<Balance>>()?))
}

impl From<&Hold> for HeldBody {
    fn from(Hold { id, pending, memo, ended, changes, has_more_changes }: &Hold) -> Self {
        let (ended_height, ended_ms) = ended.unzip();
        Self {
            id: id.to_string(),
            from: pending.from.first().to_string(),
            to: pending.to.to_string(),
            amount: pending.amount.number(),
            held: super::still_held(pending),
            memo: memo.clone(),
            status: pending.status.code().to_owned(),
            expires_ms: pending.expires_ms,
            posted: pending.amount.asset.show(pending.posted.into()),
            ended_by: pending.ended_by.as_ref().map(RequestId::to_string),
            ended_height,
            ended_ms,
            changes: (!changes.is_empty()).then(|| changes.iter().map(HoldChangeBody::from).collect()),
            more_changes: has_more_changes.then_some(true),
            sources: HoldSourceBody::all_of(pending),
            not_by: pending.not_by.as_ref().map(ToString::to_string),
        }
    }
}

impl From<&HoldChange> for HoldChangeBody {
    fn from(HoldChange { id, kind, amount, expires_ms, height, time_ms, .. }: &HoldChange) -> Self {
        Self {
            id: id.to_string(),
            op: if kind.captures() { "post" } else { "adjust" }.to_owned(),
            amount: amount.number(),
            height: *height,
            time_ms: *time_ms,
            expires_ms: *expires_ms,
        }
    }
}
