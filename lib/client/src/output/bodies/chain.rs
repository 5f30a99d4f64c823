//! Entries and blocks, as the chain records them.

use std::collections::BTreeMap;

use raftbank_ledger::{Block, Entry, EntryLine};
use raftbank_proofs::{block_json, request_json};

use super::TotalBody;

bodies! {
    /// The operation of a request. Which fields are present depends on the verb.
    #[derive(Default)]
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
        /// Its position in the transaction, from 0. Present for a restricted token, which sees only its own steps.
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

// `raftbank_proofs` defines the JSON of everything that is hashed; these conversions reuse it.
impl From<&Entry> for EntryBody {
    fn from(entry: &Entry) -> Self {
        // Deserializing the whole body would buffer every field of the flattened operation.
        Self {
            id: entry.request.id.to_string(),
            by: entry.request.by.as_ref().map(ToString::to_string).unwrap_or_default(),
            outcome: entry.outcome.code().to_owned(),
            operation: serde_json::from_value(request_json(&entry.request)).expect("it has these fields"),
        }
    }
}

impl From<&Block> for BlockBody {
    fn from(block: &Block) -> Self {
        serde_json::from_value(block_json(block)).expect("it has these fields")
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
