//! Requests to a node.

use serde::{Deserialize, Serialize};

use crate::{Daemon, Interest, NodeReply, Question, When};

/// Most accounts of a question about assets.
pub const ASSETS_ASKED_MAX: usize = 10_000;

/// What a client asks a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeRequest {
    /// Execute a request, exactly once per id. Answered by `Written`.
    Write {
        /// The ledger's canonical bytes of the request, its id included. Their author is not looked at.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// Who asks, for who may speak for others; empty: whoever sends this.
        by: String,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// Execute many requests, each exactly once per id and with an outcome of its own. Answered by `WrittenMany`, or by
    /// `Failed`, which then speaks of all of them.
    WriteMany {
        /// The ledger's canonical bytes of the requests, see [`crate::Many`].
        #[serde(with = "serde_bytes")]
        requests: Vec<u8>,
        /// Who asks, for who may speak for others; empty: whoever sends this.
        by: String,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// An account's balance. Answered by `Balance`.
    Balance {
        /// The account's name.
        account: String,
        /// Answer from this node's state at once, instead of linearizably.
        local: bool,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// All accounts with their balances. Answered by `Accounts`.
    Accounts {
        /// Answer from this node's state at once, instead of linearizably.
        local: bool,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// The value under a key. Answered by `Value`.
    Get {
        /// The key, 1–256 bytes.
        #[serde(with = "serde_bytes")]
        key: Vec<u8>,
        /// Answer from this node's state at once, instead of linearizably.
        local: bool,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// An account's balance after a block, with its proof. Answered by `BalanceAt`, after any number of `Progress`.
    BalanceAt {
        /// The account's name.
        account: String,
        /// The block's height; none: this node's head.
        height: Option<u64>,
    },
    /// The pending transfers that are open, as this node has them. Answered by `Held`.
    Held {
        /// Only those from or to this account.
        account: Option<String>,
        /// Only those behind this place: `next` of the answer before.
        after: Option<(u64, String)>,
    },
    /// The pending transfers with these ids, whatever became of them, as this node has them. Answered by `Held`, without
    /// those that it does not know.
    HeldById {
        /// At most [`crate::HELD_ROWS_MAX`].
        ids: Vec<String>,
    },
    /// The node's state. Answered by `Status`.
    Status,
    /// The node's health. Answered by `Diagnosis`.
    Diagnose,
    /// A stream of `Event` without end.
    Watch(Interest),
    /// Where a request stands in the chain. Answered by `Found`, or `Failed` with the code `unknown_request`.
    Find {
        /// Its id.
        id: String,
    },
    /// One block. Answered by `Block`.
    Block {
        /// Its height; 0 is the genesis block.
        height: u64,
    },
    /// A stream of `Block`, then `End`.
    Blocks {
        /// The first: a height or a time.
        from: When,
        /// The last; none: the last that this node has committed when it is asked.
        to: Option<When>,
    },
    /// Execute every block again and compare. A stream of `Progress`, then `Verified`.
    Verify {
        /// The chain must contain this head: size and root of its log tree.
        against: Option<(u64, [u8; 32])>,
    },
    /// The newest head that a majority has signed. Answered by `Checkpoint`.
    Checkpoint {
        /// Wait until it covers so many blocks.
        size_min: u64,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// That a block is in the log tree. Answered by `Hashes`.
    Inclusion {
        /// The block's height.
        height: u64,
        /// Size of the tree.
        size: u64,
    },
    /// That the log tree of size `new` begins with that of size `old`. Answered by `Hashes`.
    Consistency {
        /// Size of the older tree, at least 1.
        old: u64,
        /// Size of the newer tree.
        new: u64,
    },
    /// Change the members. Answered by `Written`; the leader may refuse what would harm the bank as things stand. Only for who
    /// may also stop the node.
    ChangeMembers {
        /// The ledger's canonical bytes of the request, its id included. Their author is not looked at.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// Who asks, for who may speak for others; empty: whoever sends this.
        by: String,
        /// Do it all the same.
        force: bool,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// What a member has to know that was added. Answered by `Invitation`. For the same people as `ChangeMembers`.
    Invite {
        /// Its name.
        node: String,
    },
    /// Every change of the voters, with its proof. A stream of `Progress` and `Voters`, then `End`.
    Voters,
    /// As `Write`, and tell what the accounts concerned have then. Answered by `WrittenWithBalances`.
    WriteWithBalances {
        /// The ledger's canonical bytes of the request, its id included. Their author is not looked at.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// Who asks, for who may speak for others; empty: whoever sends this.
        by: String,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// This member shall lead. Answered by `Leads` once it does, or with the reason why it does not. For the same people as
    /// `ChangeMembers`.
    Lead {
        /// Its name.
        node: String,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// What waits at this node. Answered by `Queue`.
    Queue,
    /// The keys of the key-value store, in their order. Answered by `Keys`.
    Keys {
        /// Only those that begin so.
        #[serde(with = "serde_bytes")]
        prefix: Vec<u8>,
        /// Only those behind this one: `next` of the answer before.
        after: Option<Vec<u8>>,
        /// Answer from this node's state at once, instead of linearizably.
        local: bool,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// What the bank counts, as this node has it. Answered by `Assets`.
    Assets {
        /// At most [`ASSETS_ASKED_MAX`] accounts whose assets are wanted.
        accounts: Vec<String>,
    },
    /// What requests did to an account, or to all of them, in the order of the chain. A stream of `Progress` and `Movements`,
    /// then `Moved`.
    Movements {
        /// Its name; `None`: all requests that move money.
        account: Option<String>,
        /// Where the span begins; `None`: with the chain.
        from: Option<When>,
        /// Where it ends; `None`: with the last block.
        to: Option<When>,
        /// Only those behind this height and place in the block.
        after: Option<(u64, u32)>,
    },
    /// Accounts as they were. Answered by `Accounts`, after any number of `Progress`.
    AccountsAt {
        /// Only this one.
        account: Option<String>,
        /// When.
        at: When,
    },
    /// What was given back of payments, as this node has it. Answered by `Returned`.
    Returned {
        /// The ids of the payments, at most [`crate::HELD_ROWS_MAX`].
        ids: Vec<String>,
    },
    /// The pending transfers whose time ended before anybody posted or voided them, as this node has them. Answered by `Held`,
    /// which knows all up to its `time_ms`. Some may still say pending: if many end at once, several blocks note it.
    Expired {
        /// Only those behind this place: a time in Unix milliseconds, or `next` of the answer before. With an empty id, only
        /// those that ended later than that time.
        after: (u64, String),
        /// Only those that ended until then, in Unix milliseconds.
        until_ms: u64,
    },
    /// The chain's feature level and what each member supports. Answered by `Upgrade`.
    Upgrade,
    /// Raises the chain's feature level, if every member supports it. Answered by `Written`. For the same people as
    /// `ChangeMembers`.
    Finalize {
        /// The id that it is recorded under.
        id: String,
        /// The new level.
        level: u32,
        /// Go ahead although old clients are connected.
        force: bool,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// All accounts at one height, from this node. A stream of `Progress` and `Accounts`, then `End`.
    AllAccounts {
        /// As they were then; `None`: now.
        at: Option<When>,
        /// The node answers `lagging` if it has not applied this block.
        height_min: u64,
    },
    /// One page of the accounts, from this node. Answered by `AccountPage`.
    AccountPage {
        /// Which accounts.
        query: crate::AccountQuery,
        /// The node answers `lagging` if it has not applied this block.
        height_min: u64,
    },
}

impl Question for NodeRequest {
    type Reply = NodeReply;
    const DAEMON: Daemon = Daemon::Node;

    fn about_cluster() -> Option<Self> {
        Some(Self::Status)
    }

    fn writes(&self) -> bool {
        matches!(
            self,
            Self::Write { .. }
                | Self::WriteWithBalances { .. }
                | Self::WriteMany { .. }
                | Self::ChangeMembers { .. }
                | Self::Finalize { .. }
        )
    }

    fn level(&self) -> u32 {
        match self {
            Self::Write { .. }
            | Self::WriteMany { .. }
            | Self::Balance { .. }
            | Self::Accounts { .. }
            | Self::Get { .. }
            | Self::BalanceAt { .. }
            | Self::Held { .. }
            | Self::HeldById { .. }
            | Self::Status
            | Self::Diagnose
            | Self::Watch(_)
            | Self::Find { .. }
            | Self::Block { .. }
            | Self::Blocks { .. }
            | Self::Verify { .. }
            | Self::Checkpoint { .. }
            | Self::Inclusion { .. }
            | Self::Consistency { .. }
            | Self::ChangeMembers { .. }
            | Self::Invite { .. }
            | Self::Voters
            | Self::WriteWithBalances { .. }
            | Self::Lead { .. }
            | Self::Queue
            | Self::Keys { .. }
            | Self::Assets { .. }
            | Self::Movements { .. }
            | Self::AccountsAt { .. }
            | Self::Returned { .. }
            | Self::Expired { .. } => 1,
            Self::Upgrade | Self::Finalize { .. } | Self::AllAccounts { .. } | Self::AccountPage { .. } => 2,
        }
    }

    fn set_author(&mut self, name: &str) {
        if let Some(by) = self.author_mut() {
            name.clone_into(by);
        }
    }

    fn set_timeout_ms(&mut self, ms: u32) {
        if let Self::Write { timeout_ms, .. }
        | Self::WriteWithBalances { timeout_ms, .. }
        | Self::WriteMany { timeout_ms, .. }
        | Self::ChangeMembers { timeout_ms, .. }
        | Self::Balance { timeout_ms, .. }
        | Self::Accounts { timeout_ms, .. }
        | Self::Get { timeout_ms, .. }
        | Self::Keys { timeout_ms, .. }
        | Self::Lead { timeout_ms, .. }
        | Self::Finalize { timeout_ms, .. }
        | Self::Checkpoint { timeout_ms, .. } = self
        {
            *timeout_ms = ms;
        }
    }
}

impl NodeRequest {
    /// Who asks for a write.
    pub fn author_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Write { by, .. }
            | Self::WriteWithBalances { by, .. }
            | Self::WriteMany { by, .. }
            | Self::ChangeMembers { by, .. } => Some(by),
            _ => None,
        }
    }
}
