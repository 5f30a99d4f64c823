//! Responses of a node.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    AccountsReply, ApiError, BalanceAfter, BalanceAtReply, BalanceReply, Diagnosis, HeldReply, KeysReply, MovedReply,
    MovementRow, QueueReply, Reply, StatusReply, UpgradeReply, ValueReply, VerifiedReply, WatchEvent, WriteResult,
    Written,
};

/// What a node answers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeReply {
    /// No outcome was recorded by this request (or nobody knows: [`crate::FailKind::Unknown`]). It may answer anything.
    Failed(ApiError),
    /// The recorded outcome of a write.
    Written(Written),
    /// What became of the requests of a batch.
    WrittenMany {
        /// One each, in their order.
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
    /// Pending transfers.
    Held(HeldReply),
    /// A node's state.
    Status(StatusReply),
    /// A node's health.
    Diagnosis(Box<Diagnosis>),
    /// Something happened.
    Event(WatchEvent),
    /// Where a request stands in the chain.
    Found {
        /// Height of its block.
        height: u64,
        /// Its place in that block, from 0.
        index: u32,
    },
    /// A block.
    Block {
        /// Its canonical bytes.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
    /// The stream is complete.
    End {
        /// How many blocks or changes it had.
        count: u64,
    },
    /// How far a verification has come.
    Progress {
        /// Blocks done.
        done: u64,
        /// Blocks in all.
        total: u64,
    },
    /// The result of a verification.
    Verified(VerifiedReply),
    /// A head with its signatures.
    Checkpoint {
        /// A signed note, see docs/reference/formats.md.
        note: String,
    },
    /// A proof in the log tree.
    Hashes {
        /// In the order of RFC 6962.
        hashes: Vec<[u8; 32]>,
    },
    /// What a new member has to know.
    Invitation {
        /// The join file, see docs/reference/formats.md. It holds a secret.
        text: String,
    },
    /// A change of the voters.
    Voters {
        /// Its proof, see docs/reference/formats.md.
        proof: String,
    },
    /// The recorded outcome of a write.
    WrittenWithBalances {
        /// As in `Written`.
        written: Written,
        /// Of the accounts concerned, by name, right after that block. If the chain had the request before this question,
        /// as the node has them now. Empty if it was refused.
        balances: Vec<BalanceAfter>,
    },
    /// The member that was asked for leads.
    Leads {
        /// Its name.
        node: String,
        /// Its term.
        term: u64,
    },
    /// What waits at a node.
    Queue(QueueReply),
    /// Keys of the key-value store.
    Keys(KeysReply),
    /// Some of what was asked for with `Movements`.
    Movements {
        /// In the order of the chain.
        rows: Vec<MovementRow>,
    },
    /// The end of what was asked for with `Movements`.
    Moved(MovedReply),
    /// What was given back of payments.
    Returned {
        /// One for each id, in their order: how much, in the smallest unit (of linked transfers: how many), and the last
        /// request that gave something back. `None`: nothing was.
        rows: Vec<Option<(u64, String)>>,
    },
    /// What the bank counts.
    Assets {
        /// The ledger's canonical bytes of the list.
        #[serde(with = "serde_bytes")]
        assets: Vec<u8>,
        /// The codes of the accounts that were asked for; `None`: this node knows no such account.
        of: Vec<Option<String>>,
    },
    /// The state of a rolling upgrade.
    Upgrade(UpgradeReply),
    /// One page of the accounts.
    AccountPage(crate::AccountPageReply),
}

impl NodeReply {
    /// The answer to a question that was sent more than once, for who asked once. The chain may have the request because
    /// of any of those copies. So `duplicate` stays only where the client has surely asked before: in the chain up to
    /// `height`, which was there before the question, and in a row that repeats an earlier one of its batch.
    #[must_use]
    pub fn without_own_copies(mut self, height: u64) -> Self {
        let mut rows = BTreeSet::new();
        let mut judge = |written: &mut Written| {
            let is_first = rows.insert((written.height, written.index));
            written.duplicate &= written.height <= height || !is_first;
        };
        match &mut self {
            Self::Written(written) | Self::WrittenWithBalances { written, .. } => judge(written),
            Self::WrittenMany { results } => results.iter_mut().flatten().for_each(judge),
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
