//! Requests and blocks.

use std::collections::BTreeMap;

use raftbank_api::Written;
use raftbank_ledger::{Balance, Block, Entry, EntryLine, Leg, Operation, RequestId, Step};
use raftbank_proofs::{block_json, entry_json};

use super::TotalBody;
use crate::{AccountAfter, DryRun, Hold, HoldChange, RefundablePart, Returned, Shown};

bodies! {
    /// A committed write.
    struct WrittenBody {
        /// Request id.
        id: String,
        /// Always `committed`.
        outcome: String,
        /// Height of the block.
        height: u64,
        /// Zero-based index of the request in its block.
        index: u32,
        /// True if this is a retry of a request that had already committed.
        duplicate: bool,
        ;
        /// Current balances of the accounts involved.
        balances: BTreeMap<String, String>,
        /// True if nothing was recorded: this is what the write would do. The position is then that of the next block.
        dry_run: bool,
        /// What the draws, posts, adjustments, voids and refunds of a transaction did. Empty for a sweep of nothing.
        effects: Vec<EffectBody>,
        /// Things that are allowed, but are probably mistakes.
        warnings: Vec<String>,
        /// For an attestation: the start of the names of the accounts that were summed.
        prefix: String,
        /// For an attestation: the height whose state was summed.
        as_of: u64,
        /// For an attestation: the recorded sums.
        totals: Vec<TotalBody>,
    }

    /// The operation of a request. Which fields are present depends on the verb.
    struct OperationBody {
        /// Type of the request: `open`, `transfer`, `linked` and so on.
        verb: String,
        ;
        /// Value date.
        date: String,
        /// The debited account.
        from: String,
        /// The credited account.
        to: String,
        /// The account that the request applies to.
        account: String,
        /// The amount.
        amount: String,
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// Number of decimal places of the asset.
        decimals: u8,
        /// Memo.
        memo: String,
        /// How far the balance may go below 0, or `unlimited`.
        overdraft: String,
        /// The legs of a linked transfer.
        transfers: Vec<LegBody>,
        /// Id of the hold that is posted or voided.
        pending: String,
        /// Lifetime of a hold in milliseconds.
        timeout_ms: u64,
        /// True if the hold must be posted by someone other than its creator.
        four_eyes: bool,
        /// Id of the payment that this request refunds.
        reverses: String,
        /// The operation of the refunded payment.
        #[cfg_attr(feature = "openapi", schema(no_recursion))]
        original: Box<OperationBody>,
        /// A key of the key-value store, if it is text; or a member's public key.
        key: String,
        /// A key of the key-value store, in base64.
        key_base64: String,
        /// The key's value, in base64.
        value_base64: String,
        /// Type of the membership change.
        change: String,
        /// Member name.
        member: String,
        /// Member number.
        number: u16,
        /// True if the member is to become a voter.
        votes: bool,
        /// The signed statement of a membership change.
        note: String,
        /// The cluster's new identity.
        identity: String,
        /// The request's metadata.
        metadata: BTreeMap<String, String>,
        /// The last day that is closed, or the first that is reopened.
        day: String,
        /// The steps of a transaction.
        steps: Vec<StepBody>,
        /// The payments that a transaction refunds.
        #[cfg_attr(feature = "openapi", schema(no_recursion))]
        originals: Vec<OriginalBody>,
        /// What the draws, posts, adjustments, voids and refunds of a committed transaction did.
        effects: Vec<EffectBody>,
        /// Where a transaction was refused.
        failure: FailureBody,
        /// For each asset, the most that posts, refunds and sweeps without an amount may move, from a token's limit.
        limit: Vec<LimitBody>,
        /// The start of the names of the accounts that an attestation sums.
        prefix: String,
        /// The height whose state an attestation describes.
        as_of: u64,
        /// The attested sums.
        totals: Vec<TotalBody>,
    }

    /// One step of a transaction. Which fields are present depends on `op`.
    struct StepBody {
        /// `transfer`, `draw`, `hold`, `adjust`, `post`, `void`, `reverse` or `open`.
        op: String,
        ;
        /// Id of the hold that the step creates.
        id: String,
        /// The debited account.
        from: String,
        /// The credited account.
        to: String,
        /// The amount. Absent in a sweep, and in a post or refund of everything: see `effects`.
        amount: String,
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// Memo.
        memo: String,
        /// Lifetime of a hold in milliseconds.
        timeout_ms: u64,
        /// True if the hold must be posted by someone other than its creator.
        four_eyes: bool,
        /// Id of the hold that is adjusted, posted or voided.
        hold: String,
        /// Id of the payment that is refunded.
        request: String,
        /// Its step or leg that is refunded, from 0.
        step: u8,
        /// Its position in the transaction, from 0. Present for a `spend` token, which sees only its own steps.
        index: u8,
        /// The accounts that a draw debits, in order.
        sources: Vec<String>,
        /// False in a post that keeps the rest held; absent otherwise.
        #[serde(rename = "final")]
        is_final: bool,
        /// True in a transfer or refund that may overdraw, and debit a frozen account; absent otherwise.
        force: bool,
        /// The account that is opened.
        account: String,
        /// How far its balance may go below 0, or `unlimited`.
        overdraft: String,
        /// Number of decimal places of its asset.
        decimals: u8,
    }

    /// A payment that a transaction refunds.
    struct OriginalBody {
        /// Request id.
        id: String,
        /// The operation.
        #[serde(flatten)]
        #[cfg_attr(feature = "openapi", schema(no_recursion))]
        operation: OperationBody,
    }

    /// Money that a step drew, posted or refunded, that a void released, or that is held after an adjustment.
    struct EffectBody {
        /// The step, from 0.
        step: u8,
        /// For a refund, the step or leg of the payment that it refunds. For a draw, the position of the source. For
        /// a post that is not final, 1 if it left nothing held. Otherwise 0.
        part: u8,
        /// The debited account.
        from: String,
        /// The credited account.
        to: String,
        /// The amount.
        amount: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// True if its step is forced; absent otherwise.
        forced: bool,
    }

    /// The limit of a request in one asset.
    struct LimitBody {
        /// The amount.
        amount: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
    }

    /// Where a transaction was refused.
    struct FailureBody {
        /// The step, from 0.
        step: u8,
        ;
        /// The account that the refusal is about.
        account: String,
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

    /// A movement between two accounts, such as one leg of a linked transfer.
    struct LegBody {
        /// The debited account.
        from: String,
        /// The credited account.
        to: String,
        /// The amount.
        amount: String,
        /// Memo.
        memo: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// True if it is forced; absent otherwise.
        forced: bool,
    }

    /// A request and its outcome.
    struct EntryBody {
        /// Request id.
        id: String,
        /// Author of the request; empty if none was recorded.
        by: String,
        /// `committed`, or the refusal code.
        outcome: String,
        /// The operation.
        #[serde(flatten)]
        operation: OperationBody,
    }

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
        returned: String,
        /// The refunded amount, always numeric: for a linked transfer, the sum of its legs. Absent if the legs differ
        /// in asset.
        returned_amount: String,
        /// Id of the latest refund.
        reversed_by: String,
        /// All refunds of this request.
        reversals: Vec<ReversalBody>,
        /// The hold that this request created, posted or voided.
        hold: HeldBody,
        /// For a linked transfer or a transaction: each movement that can be refunded.
        refundable: Vec<RefundableBody>,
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
        /// The debited account.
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

    /// A block, with everything needed to recompute its hash.
    struct BlockBody {
        /// Height of the block.
        height: u64,
        /// Block hash.
        hash: String,
        /// Hash of the previous block.
        previous: String,
        /// Consensus term in which the block was proposed.
        term: u64,
        /// The node that proposed the block.
        proposer: String,
        /// Block time in Unix milliseconds.
        time_ms: u64,
        /// Proof-of-work nonce.
        nonce: u64,
        /// Number of zero bits required of the hash.
        difficulty: u8,
        /// Merkle root of the block's requests.
        transaction_root: String,
        /// Merkle root of the ledger state: accounts, keys and everything else.
        state_root: String,
        /// Block format version.
        version: u32,
        /// Cluster identity.
        cluster_id: String,
        /// The requests, in execution order.
        requests: Vec<EntryBody>,
    }
}

impl WrittenBody {
    /// Builds the body of a committed write.
    pub fn new(id: &str, written: &Written, balances: &[AccountAfter]) -> Self {
        let balance = |after: &AccountAfter| (after.name.to_string(), after.state.asset.show(after.state.balance));
        let Written { height, index, duplicate, .. } = *written;
        let balances = (!balances.is_empty()).then(|| balances.iter().map(balance).collect());
        Self {
            id: id.to_owned(),
            outcome: "committed".to_owned(),
            height,
            index,
            duplicate,
            balances,
            dry_run: None,
            effects: None,
            warnings: None,
            prefix: None,
            as_of: None,
            totals: None,
        }
    }

    /// Adds what the steps of a transaction did, or the totals of an attestation, from its entry.
    #[must_use]
    pub fn with_effects(self, entry: &Entry) -> Self {
        let OperationBody { mut effects, prefix, as_of, totals, .. } = EntryBody::from(entry).operation;
        let steps = entry.request.transaction().map_or(&[][..], |transaction| &transaction.steps);
        for effect in effects.iter_mut().flatten() {
            effect.forced = steps.get(usize::from(effect.step)).is_some_and(Step::is_forced).then_some(true);
        }
        // A sweep of nothing must not look like a write whose effects could not be read back.
        if steps.iter().any(|step| matches!(step, Step::Draw { .. })) {
            effects.get_or_insert_default();
        }
        Self { effects, prefix, as_of, totals, ..self }
    }

    /// Adds warnings, if there are any.
    #[must_use]
    pub fn with_warnings(self, warnings: Vec<String>) -> Self {
        Self { warnings: (!warnings.is_empty()).then_some(warnings), ..self }
    }

    /// Builds the body of a dry run that would commit.
    pub fn of_dry_run(run: &DryRun) -> Self {
        let body = Self::new(run.entry.request.id.as_str(), &run.written, &run.balances).with_effects(&run.entry);
        Self { dry_run: Some(true), ..body }
    }
}

impl From<&crate::WriteReport> for WrittenBody {
    /// For a write that commits.
    fn from(report: &crate::WriteReport) -> Self {
        let body = Self::new(report.id.as_str(), &report.written, &report.balances);
        let body = if let Some(entry) = &report.entry { body.with_effects(entry) } else { body };
        let warnings = report.warnings.iter().map(ToString::to_string).collect();
        Self { dry_run: report.is_dry_run.then_some(true), ..body.with_warnings(warnings) }
    }
}

// `raftbank_proofs` defines the JSON of everything that is hashed; these conversions reuse it.
impl From<&Entry> for EntryBody {
    fn from(entry: &Entry) -> Self {
        serde_json::from_value(entry_json(entry)).expect("it has these fields")
    }
}

impl From<&Block> for BlockBody {
    fn from(block: &Block) -> Self {
        serde_json::from_value(block_json(block)).expect("it has these fields")
    }
}

impl From<&Shown> for RequestBody {
    fn from(Shown { found, hold, returned, refundable }: &Shown) -> Self {
        let header = &found.block.header;
        let mut entry = EntryBody::from(&found.entry);
        entry.operation.date = Some(found.date().to_string());
        let number = |amount: &String| match &found.entry.request.operation {
            Operation::Linked { legs } if amount == "all" => total(legs),
            _ => Some(amount.clone()).filter(|amount| amount != "all" && amount != "part"),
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
        }
    }
}

impl From<&RefundablePart> for RefundableBody {
    fn from(RefundablePart { step, from, to, amount, refunded, .. }: &RefundablePart) -> Self {
        let (from, to, refunded) = (from.to_string(), to.to_string(), amount.asset.show((*refunded).into()));
        Self { step: *step, from, to, amount: amount.number(), refunded, asset: super::code(amount.asset) }
    }
}

/// The sum of legs that share one asset.
fn total(legs: &[Leg]) -> Option<String> {
    let asset = legs.first()?.amount.asset;
    let units = legs.iter().map(|leg| (leg.amount.asset == asset).then(|| Balance::from(leg.amount)));
    Some(asset.show(units.sum::<Option<Balance>>()?))
}

impl From<&Hold> for HeldBody {
    fn from(Hold { id, pending, memo, ended, changes, has_more_changes }: &Hold) -> Self {
        let (ended_height, ended_ms) = ended.unzip();
        Self {
            id: id.to_string(),
            from: pending.from.to_string(),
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
        }
    }
}

impl From<&HoldChange> for HoldChangeBody {
    fn from(HoldChange { id, kind, amount, expires_ms, height, time_ms }: &HoldChange) -> Self {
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

impl From<&EntryLine<'_>> for LegBody {
    fn from(line: &EntryLine<'_>) -> Self {
        Self {
            from: line.from.to_string(),
            to: line.to.to_string(),
            amount: line.amount.number(),
            memo: line.memo.to_owned(),
            asset: super::code(line.amount.asset),
            forced: line.is_forced.then_some(true),
        }
    }
}
