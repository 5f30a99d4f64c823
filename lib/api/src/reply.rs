//! Responses of a node.

use serde::{Deserialize, Serialize};

use crate::{
    AccountsReply, ApiError, BalanceAtReply, Diagnosis, HeldReply, KeysReply, MovementRow, QueueReply, RefusalCause,
    Reply, StatusReply, UpgradeReply, ValueReply, VerifiedReply, WatchEvent, WriteResult, Written,
};

/// A node's response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeReply {
    /// The request recorded no outcome, or its outcome is unknown ([`crate::FailKind::Unknown`]). Any request may get
    /// this response.
    Failed(ApiError),
    /// Progress of a long-running request.
    Progress {
        /// Blocks processed.
        done: u64,
        /// Total number of blocks.
        total: u64,
    },
    /// The stream is complete.
    End {
        /// Number of blocks, accounts or changes in the stream.
        count: u64,
    },

    /// The recorded outcome of a write.
    Written(Written),
    /// The outcome of a write or a dry run, with its details.
    Executed(Box<crate::ExecutedReply>),
    /// The results of a batch.
    WrittenMany {
        /// One result per request, in order.
        results: Vec<WriteResult>,
        /// If details were requested: one for each recorded refusal, in order.
        causes: Vec<RefusalCause>,
    },
    /// Sent by a leader to a follower, in place of `Written`, if it has reduced a refund of the remainder.
    RemainderWritten {
        /// As in `Written`.
        written: Written,
        /// The amount that it recorded, in minor units. `None`: the remaining legs of a linked transfer.
        amount: Option<u64>,
    },

    /// The committed height, confirmed by a quorum.
    ReadIndex(crate::ReadIndexReply),
    /// The height that the node has applied.
    Height(u64),
    /// An account's balance, freeze and metadata.
    Account(crate::AccountReply),
    /// The value under a key.
    Value(ValueReply),
    /// Keys of the key-value store.
    Keys(KeysReply),
    /// A list of holds.
    Held(HeldReply),
    /// What the state records under some ids.
    Ids(crate::IdsReply),
    /// The cluster's settings.
    Settings(crate::settings::SettingsReply),
    /// What the steps of a write refer to.
    Facts(Box<crate::FactsReply>),

    /// The entries with some ids.
    Entries(crate::EntriesReply),
    /// Some requests of a search or of a payment.
    Movements {
        /// In the order of the query.
        rows: Vec<MovementRow>,
    },
    /// The holds that `Movements` depend on. They may precede or follow the rows that they belong to.
    RelatedHolds {
        /// The holds.
        rows: Vec<crate::RelatedHoldRow>,
    },
    /// Some of a payment's refunds, in chain order.
    RefundList {
        /// The id of each, and how much of the payment it returned: a number, `all` or `part`.
        rows: Vec<(String, String)>,
    },
    /// The end of the response about a payment.
    Payment(Box<crate::PaymentReply>),
    /// The end of a page of a search.
    Searched(crate::SearchEnd),
    /// One page of a report.
    Report(Box<crate::ReportReply>),
    /// A page of an account's history.
    HistoryPage(crate::HistoryPageReply),
    /// Some of the accounts of a stream.
    Accounts(AccountsReply),
    /// One page of the accounts.
    AccountPage(crate::AccountPageReply),
    /// The sums of the balances under a prefix.
    Totals {
        /// Height of the last block that counts.
        height: u64,
        /// Canonically encoded, as in an attestation.
        #[serde(with = "serde_bytes")]
        totals: Vec<u8>,
    },
    /// A page of a turnover.
    Turnover(crate::TurnoverReply),

    /// A block.
    Block {
        /// The canonically encoded block.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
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
    /// A voter change.
    Voters {
        /// Its proof, see docs/reference/formats.md.
        proof: String,
    },
    /// An account's balance after a block, with its proof.
    BalanceAt(Box<BalanceAtReply>),
    /// The result of a verification.
    Verified(VerifiedReply),

    /// A node's state.
    Status(Box<StatusReply>),
    /// A node's health.
    Diagnosis(Box<Diagnosis>),
    /// An event of a watch stream.
    Event(WatchEvent),
    /// A node's request queue.
    Queue(QueueReply),
    /// The data directory's contents.
    Storage(Box<crate::StorageReply>),
    /// The ends of the node's log and of its peers' logs.
    Survivor(Box<crate::survivor::SurvivorReport>),
    /// The chain's feature level, and what each member supports.
    Upgrade(UpgradeReply),
    /// The requested member is now the leader.
    Leads {
        /// The member's name.
        node: String,
        /// Its term.
        term: u64,
    },
    /// The data that a new member needs to join.
    Invitation {
        /// The join file, see docs/reference/formats.md. It holds a secret.
        text: String,
    },
    /// A relay's response. Its errors arrive as `Failed` instead.
    FromRelay(Box<crate::RelayReply>),
    /// The cluster's relay list.
    Relays(crate::relay_list::RelaysReply),
    /// The result of probing relays.
    RelaysProbed {
        /// For each address, why it does not work.
        problems: Vec<Option<crate::relay_problem::RelayRefusal>>,
    },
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
}
