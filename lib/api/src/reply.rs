//! Responses of a node.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    AccountsReply, ApiError, BalanceAfter, BalanceAtReply, BalanceReply, Diagnosis, HeldReply, KeysReply, MovedReply,
    MovementRow, QueueReply, Reply, StatusReply, UpgradeReply, ValueReply, VerifiedReply, WatchEvent, WriteResult,
    Written,
};

/// A node's response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeReply {
    /// The request recorded no outcome, or its outcome is unknown ([`crate::FailKind::Unknown`]). Any request may get
    /// this response.
    Failed(ApiError),
    /// The recorded outcome of a write.
    Written(Written),
    /// The results of a batch.
    WrittenMany {
        /// One result per request, in order.
        results: Vec<WriteResult>,
    },
    /// An account's balance.
    Balance(BalanceReply),
    /// All accounts.
    Accounts(AccountsReply),
    /// The value under a key.
    Value(ValueReply),
    /// An account's balance after a block.
    BalanceAt(BalanceAtReply),
    /// A list of holds.
    Held(HeldReply),
    /// A node's state.
    Status(StatusReply),
    /// A node's health.
    Diagnosis(Box<Diagnosis>),
    /// An event of a watch stream.
    Event(WatchEvent),
    /// A request's position in the chain.
    Found {
        /// Height of the containing block.
        height: u64,
        /// Zero-based index in the block.
        index: u32,
    },
    /// A block.
    Block {
        /// The canonically encoded block.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
    /// The stream is complete.
    End {
        /// Number of blocks or changes in the stream.
        count: u64,
    },
    /// Progress of a long-running request.
    Progress {
        /// Blocks processed.
        done: u64,
        /// Total number of blocks.
        total: u64,
    },
    /// The result of a verification.
    Verified(VerifiedReply),
    /// A signed checkpoint.
    Checkpoint {
        /// A signed note, see docs/reference/formats.md.
        note: String,
    },
    /// A proof in the log tree.
    Hashes {
        /// In the order of RFC 6962.
        hashes: Vec<[u8; 32]>,
    },
    /// The data that a new member needs to join.
    Invitation {
        /// The join file, see docs/reference/formats.md. It holds a secret.
        text: String,
    },
    /// A voter change.
    Voters {
        /// Its proof, see docs/reference/formats.md.
        proof: String,
    },
    /// The recorded outcome of a write.
    WrittenWithBalances {
        /// As in `Written`.
        written: Written,
        /// The accounts involved, sorted by name, as of that block. For a request that was already in the chain, their
        /// current state. Empty if the request was refused.
        balances: Vec<BalanceAfter>,
    },
    /// The requested member is now the leader.
    Leads {
        /// The member's name.
        node: String,
        /// Its term.
        term: u64,
    },
    /// A node's request queue.
    Queue(QueueReply),
    /// Keys of the key-value store.
    Keys(KeysReply),
    /// One chunk of a `Movements` stream.
    Movements {
        /// In chain order.
        rows: Vec<MovementRow>,
    },
    /// The last message of a `Movements` stream.
    Moved(MovedReply),
    /// The refunded totals of payments.
    Returned {
        /// One row per id, in order: the refunded amount in minor units (for linked transfers, a count) and the id of
        /// the latest refund. `None` if nothing was refunded.
        rows: Vec<Option<(u64, String)>>,
    },
    /// The ledger's assets.
    Assets {
        /// The canonically encoded asset list.
        #[serde(with = "serde_bytes")]
        assets: Vec<u8>,
        /// The asset code of each requested account; `None` if this node does not know the account.
        of: Vec<Option<String>>,
    },
    /// The state of a rolling upgrade.
    Upgrade(UpgradeReply),
    /// One page of the accounts.
    AccountPage(crate::AccountPageReply),
    /// The end of the response to `History`.
    History(crate::HistoryReply),
    /// The data directory's contents.
    Storage(crate::StorageReply),
    /// The result of a dry run.
    DryRun {
        /// Its outcome. The position is that of the next block, unless it is a duplicate.
        written: Written,
        /// The canonically encoded entry that would be recorded; empty for a duplicate.
        #[serde(with = "serde_bytes")]
        entry: Vec<u8>,
        /// As in `WrittenWithBalances`.
        balances: Vec<BalanceAfter>,
    },
    /// The end of a page of a search.
    Searched(crate::SearchEnd),
    /// The refunded totals of payments.
    RefundTotals {
        /// One row per id, in order, canonically encoded. `None` if nothing was refunded or drawn.
        rows: Vec<Option<Vec<u8>>>,
    },
    /// The last verification of a backup. `None` if the node knows of neither a backup nor a verification.
    BackupVerification(Option<crate::BackupVerification>),
    /// A balance with its proof, at feature level 3.
    SaltedBalanceAt {
        /// As in `BalanceAt`.
        balance: BalanceAtReply,
        /// `None` if the account does not exist, or its leaf is not blinded yet.
        salt: Option<[u8; 16]>,
    },
    /// The sums of the balances under a prefix.
    Totals {
        /// Height of the last block that counts.
        height: u64,
        /// Canonically encoded, as in an attestation.
        #[serde(with = "serde_bytes")]
        totals: Vec<u8>,
    },
    /// An account's balance, freeze and metadata.
    Account(crate::AccountReply),
    /// Sent by a leader to a follower, in place of `Written`, if it has reduced a forwarded `WriteRemainder`.
    RemainderWritten {
        /// As in `Written`.
        written: Written,
        /// The amount that it recorded, in minor units. `None`: the remaining legs of a linked transfer.
        amount: Option<u64>,
    },
    /// A refund that is ready to be sent.
    Refund(crate::RefundReply),
    /// The causes of refusals.
    Explained {
        /// One per position, in order. Empty for an entry that committed.
        causes: Vec<crate::RefusalCause>,
    },
    /// The result of a dry run, with the cause of its refusal.
    ExplainedDryRun {
        /// As in `DryRun`.
        written: Written,
        /// As in `DryRun`.
        #[serde(with = "serde_bytes")]
        entry: Vec<u8>,
        /// As in `DryRun`.
        balances: Vec<BalanceAfter>,
        /// Empty if the request would commit, for a duplicate, and for a transaction, whose entry has it.
        cause: crate::RefusalCause,
    },
    /// One page of a report.
    Report(Box<crate::ReportReply>),
    /// Part of the response to `SearchLines`. It may precede or follow the rows that it belongs to.
    RelatedHolds {
        /// The holds.
        rows: Vec<crate::RelatedHoldRow>,
    },
    /// What the steps of a write refer to.
    Facts(Box<crate::FactsReply>),
    /// The complete result of a write or a dry run.
    Executed(Box<crate::ExecutedReply>),
    /// The results of a batch, with the causes of its refusals.
    ExecutedMany {
        /// As in `WrittenMany`.
        results: Vec<WriteResult>,
        /// One for each recorded refusal, in order. `None` for a retry whose cause only `Explain` can still find.
        causes: Vec<Option<crate::RefusalCause>>,
    },
    /// One entry.
    Entry(crate::EntryRow),
    /// The entries with some ids.
    Entries(crate::EntriesReply),
    /// A request with its holds and refund totals.
    Details(Box<crate::DetailsReply>),
    /// A page of an account's history.
    HistoryPage(crate::HistoryPageReply),
    /// A relay's response. Its errors arrive as `Failed` instead.
    FromRelay(Box<crate::RelayReply>),
    /// The cluster's relay list.
    Relays(crate::relay_list::RelaysReply),
    /// The result of `ProbeRelays`.
    RelaysProbed {
        /// For each address, why it does not work.
        problems: Vec<Option<String>>,
    },
    /// The cluster's settings.
    Settings(crate::settings::SettingsReply),
    /// The ledger's time zone and date.
    Calendar(crate::settings::CalendarReply),
    /// A page of a turnover.
    Turnover(crate::TurnoverReply),
    /// Some of a payment's refunds, in chain order.
    RefundList {
        /// The id of each, and how much of the payment it returned: a number, `all` or `part`.
        rows: Vec<(String, String)>,
    },
    /// The end of the response to `Payment`.
    Payment(Box<crate::PaymentReply>),
    /// A node's part in consensus.
    Consensus(Box<crate::consensus::ConsensusReply>),
    /// A node's repairs, backup schedule and need for free space.
    #[doc(hidden)]
    Maintenance(crate::MaintenanceReply),
    /// Which members work; `None` if the node has no leader, or its leader is older than 0.9.0.
    #[doc(hidden)]
    LeaderReport(Option<Box<crate::member_health::LeaderReport>>),
    /// The ends of the node's log and of its peers' logs.
    #[doc(hidden)]
    Survivor(Box<crate::survivor::SurvivorReport>),
}

impl NodeReply {
    /// The status in this response, for the daemon to add its own findings.
    #[doc(hidden)]
    pub fn status_mut(&mut self) -> Option<&mut StatusReply> {
        match self {
            Self::Status(status) => Some(status),
            Self::Consensus(reply) => Some(&mut reply.status),
            _ => None,
        }
    }

    /// Clears `duplicate` for the results above `height`, for a caller that knows that no earlier call wrote them. A
    /// row that repeats an earlier row of its batch remains a duplicate.
    #[must_use]
    pub fn without_own_copies(mut self, height: u64) -> Self {
        let mut rows = BTreeSet::new();
        let mut judge = |written: &mut Written| {
            let is_first = rows.insert((written.height, written.index));
            written.duplicate &= written.height <= height || !is_first;
        };
        match &mut self {
            Self::Written(written) | Self::WrittenWithBalances { written, .. } => judge(written),
            Self::Executed(reply) => judge(&mut reply.written),
            Self::WrittenMany { results } | Self::ExecutedMany { results, .. } => {
                for result in results.iter_mut().flatten() {
                    judge(result);
                }
            }
            _ => {}
        }
        self
    }
}

impl From<ApiError> for NodeReply {
    fn from(error: ApiError) -> Self {
        Self::Failed(error)
    }
}

impl From<WriteResult> for NodeReply {
    fn from(result: WriteResult) -> Self {
        result.map_or_else(Self::Failed, Self::Written)
    }
}

impl Reply for NodeReply {
    fn error(&self) -> Option<&ApiError> {
        if let Self::Failed(error) = self { Some(error) } else { None }
    }

    fn cluster(&self) -> Option<[u8; 32]> {
        if let Self::Status(status) = self { Some(status.cluster_id) } else { None }
    }
}
