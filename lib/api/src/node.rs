//! What is asked of a node, and what it answers.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{
    ApiError, Daemon, Diagnosis, Finding, HeldReply, Question, QueueReply, RelayConnection, Reply, UpgradeReply,
};

/// Most accounts of a question about assets.
pub const ASSETS_ASKED_MAX: usize = 10_000;
/// Most keys of an answer.
pub const KEYS_ROWS_MAX: usize = 1_000;

/// What a client asks a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeRequest {
    /// Execute a request, exactly once per id. Answered by `Written`.
    Write {
        /// The ledger's canonical bytes of the request, its id included. Their author is not looked at.
        #[serde(with = "crate::bytes")]
        request: Vec<u8>,
        /// Who asks, for who may speak for others; empty: whoever sends this.
        by: String,
        /// How long the answer may take, in milliseconds.
        timeout_ms: u32,
    },
    /// Execute many requests, each exactly once per id and with an outcome of its own. Answered by `WrittenMany`, or by
    /// `Failed`, which then speaks of all of them.
    WriteMany {
        /// The ledger's canonical bytes of the requests, see [`super::Many`].
        #[serde(with = "crate::bytes")]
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
        #[serde(with = "crate::bytes")]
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
        /// At most [`super::HELD_ROWS_MAX`].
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
        #[serde(with = "crate::bytes")]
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
        #[serde(with = "crate::bytes")]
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
        #[serde(with = "crate::bytes")]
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
        /// The ids of the payments, at most [`super::HELD_ROWS_MAX`].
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
        query: super::AccountQuery,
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

/// What a node answers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeReply {
    /// No outcome was recorded by this request (or nobody knows: [`super::FailKind::Unknown`]). It may answer anything.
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
        #[serde(with = "crate::bytes")]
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
        #[serde(with = "crate::bytes")]
        assets: Vec<u8>,
        /// The codes of the accounts that were asked for; `None`: this node knows no such account.
        of: Vec<Option<String>>,
    },
    /// The state of a rolling upgrade.
    Upgrade(UpgradeReply),
    /// One page of the accounts.
    AccountPage(super::AccountPageReply),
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

/// What became of a write. An error: nothing was recorded by it.
pub type WriteResult = Result<Written, ApiError>;

/// The recorded outcome of a write, and where it stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    /// Committed or refused; both stand in the chain.
    pub outcome: WriteOutcome,
    /// Height of the block that holds it.
    pub height: u64,
    /// Its place in that block, from 0.
    pub index: u32,
    /// The client has asked this before, perhaps in an earlier row of the batch. Height and index are those of the first
    /// time.
    pub duplicate: bool,
}

/// The recorded outcome of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteOutcome {
    /// It was done.
    Committed,
    /// It was not done, and the chain says so.
    Refused {
        /// For programs, such as `insufficient_funds`.
        code: String,
        /// For people.
        message: String,
    },
}

/// What an account has after a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceAfter {
    /// Its name.
    pub account: String,
    /// The ledger's canonical bytes of its state: balance, asset and overdraft.
    #[serde(with = "crate::bytes")]
    pub state: Vec<u8>,
    /// What it holds of its balance for pending transfers, in the smallest unit.
    pub held: i128,
}

/// An account's balance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceReply {
    /// Its name.
    pub account: String,
    /// The ledger's canonical bytes of its state: balance, asset and overdraft.
    #[serde(with = "crate::bytes")]
    pub state: Vec<u8>,
    /// What it holds of its balance for pending transfers, in the smallest unit.
    pub held: i128,
    /// Net effect of the writes that are in flight at the node that answers.
    pub pending: i128,
    /// Height of the last block in the balance.
    pub height: u64,
    /// Answered from this node's state at once.
    pub local: bool,
}

/// All accounts, `world` included; the sum for each asset is 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountsReply {
    /// Height of the last block in the balances.
    pub height: u64,
    /// Names, and the ledger's canonical bytes of their states, in order of names.
    pub accounts: Vec<(String, Vec<u8>)>,
}

/// The value under a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueReply {
    /// The key.
    #[serde(with = "crate::bytes")]
    pub key: Vec<u8>,
    /// The value.
    #[serde(with = "crate::bytes")]
    pub value: Vec<u8>,
    /// Height of the last block in the state that was read.
    pub height: u64,
}

/// Keys of the key-value store, at most [`KEYS_ROWS_MAX`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysReply {
    /// Height of the last block in the state that was read.
    pub height: u64,
    /// Each with the number of bytes of its value.
    pub keys: Vec<(Vec<u8>, u64)>,
    /// There are more behind this one.
    pub next: Option<Vec<u8>>,
}

/// An account's balance after a block, with what proves it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceAtReply {
    /// The account's name.
    pub account: String,
    /// The ledger's canonical bytes of its state; none: there was no such account.
    pub state: Option<Vec<u8>>,
    /// The block's height.
    pub height: u64,
    /// Where another leaf stands in the place of an account that does not exist: its key and its value's hash.
    pub other: Option<([u8; 32], [u8; 32])>,
    /// Sibling subtrees from the account's place up to the root.
    pub siblings: Vec<[u8; 32]>,
}

/// Where a span of time begins or ends. Days go by value dates, heights and times by blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum When {
    /// A block.
    Height(u64),
    /// The first block from then on, or the last one until then: Unix time in milliseconds.
    Time(u64),
    /// A day, as the number that its digits make, such as 20261130.
    Day(u32),
}

impl From<u64> for When {
    fn from(height: u64) -> Self {
        Self::Height(height)
    }
}

/// A request that concerns an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementRow {
    /// Height of its block.
    pub height: u64,
    /// Its place in the block, from 0.
    pub index: u32,
    /// Time of the block, in Unix milliseconds.
    pub time_ms: u64,
    /// The ledger's canonical bytes of the request with its outcome.
    #[serde(with = "crate::bytes")]
    pub entry: Vec<u8>,
    /// The pending transfer that it posts or voids: the ledger's canonical bytes, as it was made, and its memo.
    pub hold: Option<(Vec<u8>, String)>,
}

/// What lies around the movements of a span.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedReply {
    /// First height that was looked at for the span.
    pub from: u64,
    /// The last one.
    pub to: u64,
    /// What had come to the account before the span, in the smallest unit.
    pub before: i128,
    /// What came to it after the span, up to the last height.
    pub after: i128,
    /// The ledger's canonical bytes of the account's state after the last height; `None`: there was no such account, or none
    /// was asked for.
    pub state: Option<Vec<u8>>,
}

/// The result of a verification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifiedReply {
    /// Nothing is wrong.
    pub ok: bool,
    /// Height of the last block that was verified.
    pub height: u64,
    /// Its hash.
    pub head: [u8; 32],
    /// Blocks executed again, block 0 included.
    pub blocks: u64,
    /// Requests in them.
    pub transactions: u64,
    /// Entries in the log that are not known to be committed; not verified.
    pub uncommitted: u64,
    /// What is wrong.
    pub problem: Option<String>,
}

/// A node's part in its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeRole {
    /// It leads.
    Leader,
    /// It follows, or waits for a leader.
    Follower,
    /// It asks for votes.
    Candidate,
    /// It has no vote, and follows.
    Learner,
}

impl NodeRole {
    /// `leader`, `follower`, `candidate` or `learner`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Learner => "learner",
        }
    }
}

/// A node, and the cluster as it sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusReply {
    /// This node's id.
    pub node: String,
    /// Its role.
    pub role: NodeRole,
    /// The leader it follows; itself if it leads.
    pub leader: Option<String>,
    /// Its term.
    pub term: u64,
    /// Height of the last block it has applied.
    pub height: u64,
    /// Hash of that block.
    pub head: [u8; 32],
    /// All members in the order of their numbers, this node included.
    pub members: Vec<MemberStatus>,
    /// Counts the changes of that list.
    pub members_version: u64,
    /// The voters have changed, and not enough of those before have signed that yet. Until then nobody may leave for good.
    pub change_under_way: bool,
    /// Its connections to the relays, as configured.
    pub relays: Vec<RelayConnection>,
    /// Last index of its log.
    pub last_index: u64,
    /// Last index it knows to be committed.
    pub commit_index: u64,
    /// Last index in its state.
    pub applied_index: u64,
    /// What is wrong with it, and with the bank as it sees it; causes first.
    pub findings: Vec<Finding>,
    /// The bank's identity: the hash of its block 0, unless it was founded anew.
    pub cluster_id: [u8; 32],
    /// The random number that its data folder was born with.
    pub incarnation: u64,
    /// Requests in flight at this node.
    pub pending: u64,
    /// Milliseconds since it started.
    pub uptime_ms: u64,
    /// Name and version, such as `raftbankd/0.1.0`.
    pub software: String,
}

/// A member as a node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// Its id.
    pub id: String,
    /// Its number, which no other member ever has.
    pub number: u16,
    /// What it does.
    pub part: MemberPart,
    /// Its public key.
    pub key: [u8; 32],
    /// It was heard lately.
    pub reachable: bool,
    /// Its height when it was last heard; 0 if never.
    pub height: u64,
}

/// What a member does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberPart {
    /// It votes.
    Voter,
    /// It will vote once it has caught up.
    Joining,
    /// It holds a copy and answers reads.
    Learner,
}

/// What a watcher is told beside changes of role, and relays that come and go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Interest {
    /// Nothing else.
    Node,
    /// Each new block.
    Blocks,
    /// Each new block, and each balance that it has changed.
    Balances,
    /// What the node says to the others.
    Messages,
}

/// What a watcher is told. At the start of a stream come the present role and the relays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WatchEvent {
    /// Role, leader or term changed.
    Role {
        /// The node's new role.
        role: NodeRole,
        /// The leader, if known.
        leader: Option<String>,
        /// The term.
        term: u64,
    },
    /// A block was committed.
    Block {
        /// Its height.
        height: u64,
        /// Its hash.
        hash: [u8; 32],
        /// Requests in it.
        requests: u32,
    },
    /// A block changed this account.
    Balance {
        /// Its name.
        account: String,
        /// The ledger's canonical bytes of its state after the block.
        #[serde(with = "crate::bytes")]
        state: Vec<u8>,
        /// The block's height.
        height: u64,
    },
    /// A relay can be reached, or not any more.
    Relay {
        /// Its address.
        address: String,
        /// The node is connected to it.
        connected: bool,
    },
    /// The node has said something to another one. It may get lost on its way.
    Message {
        /// The node.
        from: String,
        /// The other one.
        to: String,
        /// When, in Unix milliseconds.
        time_ms: u64,
        /// For programs, such as `vote`. What comes again and again with nothing new in it is a `heartbeat`.
        kind: String,
        /// In words.
        says: String,
    },
}
