//! Requests to a node.

mod question;
pub(crate) mod table;

use serde::{Deserialize, Serialize};

use crate::{Interest, When};

/// Maximum number of accounts in an `Assets` request.
pub const ASSETS_ASKED_MAX: usize = 10_000;

/// A request to a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeRequest {
    /// Execute a request, exactly once per id. Response: `Written`.
    Write {
        /// The canonically encoded request, including its id. Its author field is ignored.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// The author, if the caller may act on behalf of others. Empty means the caller.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// Execute a batch. Each request runs exactly once per id and has its own outcome. Response: `WrittenMany`, or
    /// `Failed` for the whole batch.
    WriteMany {
        /// The canonically encoded requests; see [`crate::Many`].
        #[serde(with = "serde_bytes")]
        requests: Vec<u8>,
        /// The author, if the caller may act on behalf of others. Empty means the caller.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// An account's balance. Response: `Balance`.
    Balance {
        /// The account's name.
        account: String,
        /// Read this node's state immediately instead of linearizably.
        local: bool,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// All accounts with their balances. Response: `Accounts`.
    Accounts {
        /// Read this node's state immediately instead of linearizably.
        local: bool,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// The value under a key. Response: `Value`.
    Get {
        /// The key, 1–256 bytes.
        #[serde(with = "serde_bytes")]
        key: Vec<u8>,
        /// Read this node's state immediately instead of linearizably.
        local: bool,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// An account's balance after a block, with its proof. Response: `BalanceAt`, after any number of `Progress`.
    BalanceAt {
        /// The account's name.
        account: String,
        /// The block's height; `None` for this node's head.
        height: Option<u64>,
    },
    /// The open holds, from this node's state. Response: `Held`.
    Held {
        /// Only those from or to this account.
        account: Option<String>,
        /// Cursor: `next` of the previous response.
        after: Option<(u64, String)>,
    },
    /// The holds with these ids, in any status, from this node's state. Response: `Held`, omitting unknown ids.
    HeldById {
        /// At most [`crate::HELD_ROWS_MAX`].
        ids: Vec<String>,
    },
    /// The node's state. Response: `Status`.
    Status,
    /// The node's health. Response: `Diagnosis`.
    Diagnose,
    /// An endless stream of `Event`.
    Watch(Interest),
    /// A request's position in the chain. Response: `Found`, or `Failed` with the code `unknown_request`.
    Find {
        /// The request id.
        id: String,
    },
    /// One block. Response: `Block`.
    Block {
        /// Its height; 0 is the genesis block.
        height: u64,
    },
    /// A stream of `Block`, then `End`.
    Blocks {
        /// The first block, by height or time.
        from: When,
        /// The last block; `None` for the last one that this node has committed when the request arrives.
        to: Option<When>,
    },
    /// Re-execute every block and compare the results. A stream of `Progress`, then `Verified`.
    Verify {
        /// The chain must contain this head: size and root of its log tree.
        against: Option<(u64, [u8; 32])>,
    },
    /// The latest checkpoint signed by a quorum. Response: `Checkpoint`.
    Checkpoint {
        /// Wait until it covers at least this many blocks.
        size_min: u64,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// An inclusion proof for a block in the log tree. Response: `Hashes`.
    Inclusion {
        /// The block's height.
        height: u64,
        /// Size of the tree.
        size: u64,
    },
    /// A consistency proof between the log trees of size `old` and `new`. Response: `Hashes`.
    Consistency {
        /// Size of the older tree, at least 1.
        old: u64,
        /// Size of the newer tree.
        new: u64,
    },
    /// Change the membership. Response: `Written`. The leader may refuse a change that is currently unsafe. Restricted
    /// to callers who could also stop the node.
    ChangeMembers {
        /// The canonically encoded request, including its id. Its author field is ignored.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// The author, if the caller may act on behalf of others. Empty means the caller.
        by: String,
        /// Skip the leader's safety checks.
        force: bool,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// The join file for an added member. Response: `Invitation`. Restricted like `ChangeMembers`.
    Invite {
        /// The member's name.
        node: String,
    },
    /// Every voter change, with its proof. A stream of `Progress` and `Voters`, then `End`.
    Voters,
    /// Like `Write`, but also returns the resulting balances. Response: `WrittenWithBalances`.
    WriteWithBalances {
        /// The canonically encoded request, including its id. Its author field is ignored.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// The author, if the caller may act on behalf of others. Empty means the caller.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// Transfer leadership to a member. Response: `Leads` once it is the leader, or the reason for the failure.
    /// Restricted like `ChangeMembers`.
    Lead {
        /// The member's name.
        node: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// This node's request queue. Response: `Queue`.
    Queue,
    /// The keys of the key-value store, sorted. Response: `Keys`.
    Keys {
        /// Only keys with this prefix.
        #[serde(with = "serde_bytes")]
        prefix: Vec<u8>,
        /// Cursor: `next` of the previous response.
        after: Option<Vec<u8>>,
        /// Read this node's state immediately instead of linearizably.
        local: bool,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// The ledger's assets, from this node's state. Response: `Assets`.
    Assets {
        /// At most [`ASSETS_ASKED_MAX`] accounts whose assets are wanted.
        accounts: Vec<String>,
    },
    /// The movements of one account or of all, in chain order. A stream of `Progress` and `Movements`, then `Moved`.
    Movements {
        /// The account; `None` for all requests that move money.
        account: Option<String>,
        /// Start of the range; `None` for the start of the chain.
        from: Option<When>,
        /// End of the range; `None` for the last block.
        to: Option<When>,
        /// Cursor: only movements after this height and index.
        after: Option<(u64, u32)>,
    },
    /// Accounts at a past point. Response: `Accounts`, after any number of `Progress`.
    AccountsAt {
        /// Only this account.
        account: Option<String>,
        /// The point in the chain.
        at: When,
    },
    /// The refunded totals of payments, from this node's state. Response: `Returned`.
    Returned {
        /// The ids of the payments, at most [`crate::HELD_ROWS_MAX`].
        ids: Vec<String>,
    },
    /// The holds that expired before being posted or voided, from this node's state. Response: `Held`, complete up to
    /// its `time_ms`. Some may still be marked pending, because a burst of expiries is recorded over several blocks.
    Expired {
        /// Cursor: `next` of the previous response, or a time in Unix milliseconds with an empty id, which selects the
        /// holds that expired after that time.
        after: (u64, String),
        /// Only holds that expired at or before this time, in Unix milliseconds.
        until_ms: u64,
    },
    /// The chain's feature level and what each member supports. Response: `Upgrade`.
    Upgrade,
    /// Raise the chain's feature level, if every member supports it. Response: `Written`. Restricted like
    /// `ChangeMembers`.
    Finalize {
        /// The request id to record it under.
        id: String,
        /// The new level.
        level: u32,
        /// Proceed even if old clients are connected.
        force: bool,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// All accounts at one height, from this node. A stream of `Progress` and `Accounts`, then `End`.
    AllAccounts {
        /// The point in the chain; `None` for the current state.
        at: Option<When>,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
    },
    /// One page of the accounts, from this node. Response: `AccountPage`.
    AccountPage {
        /// Which accounts.
        query: crate::AccountQuery,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
    },
    /// One end of an account's history in a span of heights or times. A stream of `Progress` and `Movements`, then
    /// `History`.
    History {
        /// The account's name.
        account: String,
        /// The start of the span; `None`: block 0.
        from: Option<When>,
        /// Its end; `None`: the last block.
        to: Option<When>,
        /// Which part of the span.
        window: crate::HistoryWindow,
    },
    /// The refunds of a payment. A stream of `Progress` and `Movements`, then `Moved`.
    Refunds {
        /// The payment's request id.
        payment: String,
    },
    /// The data directory's contents, and the last scrub. Response: `Storage`.
    Storage,
    /// Note that a backup signed by a quorum has just finished, for monitoring. Response: `Storage`.
    RecordBackup {
        /// The height of the backup's last block.
        height: u64,
    },
    /// Execute a write on this node's state without recording it. Response: `DryRun`.
    DryRun {
        /// The canonically encoded request, including its id. Its author field is ignored.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// The author, if the caller may act on behalf of others. Empty means the caller.
        by: String,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
    },
    /// One page of a search, newest first. A stream of `Progress` and `Movements`, then `Searched`.
    Search(Box<crate::SearchQuery>),
    /// As `Returned`, with the totals of each step or leg. Response: `RefundTotals`.
    RefundTotals {
        /// The ids of the payments, at most [`crate::HELD_ROWS_MAX`].
        ids: Vec<String>,
    },
    /// The last recorded verification of a backup. Response: `BackupVerification`.
    BackupVerification,
    /// Note that the verification of a backup has just ended, for monitoring. Response: `BackupVerification`.
    RecordVerification {
        /// Whether the backup was intact.
        passed: bool,
    },
    /// As `BalanceAt`, with the salt of a blinded leaf. Response: `SaltedBalanceAt`, after any number of `Progress`.
    SaltedBalanceAt {
        /// The account's name.
        account: String,
        /// The block's height.
        height: u64,
    },
    /// The sums of the balances under a prefix, from this node. Response: `Totals`, after any number of `Progress`.
    Totals {
        /// The start of the accounts' names.
        prefix: String,
        /// The point in the chain; `None` for the current state.
        at: Option<When>,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
    },
    /// An account's balance, freeze and metadata, all from one state. Response: `Account`.
    Account {
        /// The account's name.
        account: String,
        /// Read this node's state immediately, instead of once it includes every acknowledged write.
        local: bool,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// Like `WriteWithBalances`, for a refund of whatever is left of a payment. If other refunds commit first, the
    /// leader reduces this one to what they leave. A retry of a reduced request gets `id_reused`; `ResolveRefund` then
    /// returns the recorded one.
    WriteRemainder {
        /// The canonically encoded refund, including its id. Its author field is ignored.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// The author, if the caller may act on behalf of others. Empty means the caller.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// Build the request that refunds what is left of a payment, from this node's state. Response: `Refund`.
    ResolveRefund {
        /// The payment, and the form of the refund.
        query: crate::RefundQuery,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
    },
    /// The causes of recorded refusals. Response: `Explained`, after any number of `Progress`.
    Explain {
        /// Height and index of each entry, at most [`crate::MANY_REQUESTS_MAX`].
        positions: Vec<(u64, u32)>,
    },
    /// Like `DryRun`, but also returns the cause of a refusal. Response: `ExplainedDryRun`.
    ExplainedDryRun {
        /// The canonically encoded request, including its id. Its author field is ignored.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// The author, if the caller may act on behalf of others. Empty means the caller.
        by: String,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
        /// Treat it as `WriteRemainder` would.
        is_remainder: bool,
    },
    /// One page of a report, from this node. Response: `Report`, after any number of `Progress`.
    Report(Box<crate::ReportQuery>),
    /// As `Search`, but captures, voids and refunds also match the metadata of their hold or payment, and the stream
    /// includes `RelatedHolds`.
    SearchLines(Box<crate::LineSearch>),
    /// The committed transactions that adjusted a hold or captured a part of it, newest first. A stream of `Progress`
    /// and `Movements`, then `Moved`.
    HoldSteps {
        /// The hold's id.
        hold: String,
        /// Cursor: only those before this height and index.
        before: Option<(u64, u32)>,
        /// Maximum number of rows, up to [`crate::HELD_ROWS_MAX`].
        limit: u32,
    },
    /// All that the steps of a write refer to, from this node. Response: `Facts`.
    Facts {
        /// The accounts, holds and payments.
        query: Box<crate::FactsQuery>,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
    },
    /// Like `Write`, with a complete response: `Executed`.
    Execute {
        /// As in `Write`.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// As in `Write`.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
        /// Treat it as `WriteRemainder` would.
        is_remainder: bool,
    },
    /// Like `DryRun`, with a complete response: `Executed`.
    ExecuteDryRun {
        /// As in `Write`.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// As in `Write`.
        by: String,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
        /// Treat it as `WriteRemainder` would.
        is_remainder: bool,
    },
    /// Like `WriteMany`, with the causes of refusals. Response: `ExecutedMany`.
    ExecuteMany {
        /// As in `WriteMany`.
        #[serde(with = "serde_bytes")]
        requests: Vec<u8>,
        /// As in `Write`.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// As `SearchLines`, but the node skips requests by their tags and accounts.
    SearchTagged(Box<crate::TaggedSearch>),
    /// The entry at a position. Response: `Entry`.
    EntryAt {
        /// Its block's height.
        height: u64,
        /// Zero-based index in the block.
        index: u32,
    },
    /// The entries with these request ids or hold ids, from this node. Response: `Entries`.
    Entries {
        /// At most [`crate::HELD_ROWS_MAX`] of them are looked up.
        ids: Vec<String>,
    },
    /// A request with its holds and refund totals, from this node. Response: `Details`.
    Details {
        /// The id of the request, or of a hold that it placed.
        id: String,
    },
    /// A page of an account's history that includes every acknowledged write. Response: `HistoryPage`.
    HistoryPage {
        /// Which page.
        query: crate::HistoryQuery,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// Passes a request to one of the node's relays. Only root may change faults or diagnose. Response: `FromRelay`.
    ToRelay(crate::RelayRequest),
    /// The cluster's relay list, as this node knows it. Response: `Relays`.
    Relays,
    /// Replaces that list, without a quorum. Response: `Relays`, before any member has stored it.
    SetRelays {
        /// The version that it replaces.
        version: u64,
        /// The new entries.
        relays: Vec<crate::relay_list::ListedRelay>,
    },
    /// Asks relays whether they would admit this node. Response: `RelaysProbed`.
    ProbeRelays {
        /// `host:port` of each.
        addresses: Vec<String>,
    },
    /// The leader's status, once a quorum has confirmed its leadership. Response: `Status`.
    LeaderStatus {
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// The cluster's settings, from this node's state. Response: `Settings`.
    Settings {
        /// Cursor: a page of those after this key; empty for the first page. `None` asks only for their version.
        after: Option<Vec<u8>>,
    },
    /// Like `Execute`, but the leader refuses it with `setting_exists` if it has applied a setting. This is how a
    /// revocation stops the writes of a gateway that has not heard of it.
    ExecuteUnless {
        /// The setting's key.
        #[serde(with = "serde_bytes")]
        setting: Vec<u8>,
        /// As in `Write`.
        #[serde(with = "serde_bytes")]
        request: Vec<u8>,
        /// As in `Write`.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
        /// Treat it as `WriteRemainder` would.
        is_remainder: bool,
    },
    /// Like `ExecuteMany`, with the condition of `ExecuteUnless`.
    ExecuteManyUnless {
        /// The setting's key.
        #[serde(with = "serde_bytes")]
        setting: Vec<u8>,
        /// As in `WriteMany`.
        #[serde(with = "serde_bytes")]
        requests: Vec<u8>,
        /// As in `Write`.
        by: String,
        /// Request timeout in milliseconds.
        timeout_ms: u32,
    },
    /// A block without its entries: its header and blinding. Response: `Block`.
    BlockPrefix {
        /// Its height.
        height: u64,
    },
    /// The ledger's time zone and date, from this node's state. Response: `Calendar`.
    Calendar,
    /// One page of a turnover, from this node. Response: `Turnover`, after any number of `Progress`.
    Turnover(Box<crate::TurnoverQuery>),
    /// A request with its holds, captures and refunds, from one state of this node. A stream of `Progress`, `Movements`,
    /// `RelatedHolds` and `RefundList`, then `Payment`.
    Payment(Box<crate::PaymentQuery>),
    /// The sums of all accounts that `AccountPage` would list on any page. Response: `Totals`.
    AccountTotals {
        /// Which accounts. Its cursor and limit are ignored.
        query: crate::AccountQuery,
        /// The request fails with `lagging` if the node has not applied this block.
        height_min: u64,
    },
    /// Like `Status`, with the node's vote and what its peers say about themselves. Response: `Consensus`.
    Consensus {
        /// Also return the newest records of its log, which may have to be read from disk.
        with_log: bool,
    },
    /// The figures that `Storage` lacks. Response: `Maintenance`.
    #[doc(hidden)]
    Maintenance,
    /// The leader's decision on which members work, as far as this node knows it. Response: `LeaderReport`.
    #[doc(hidden)]
    LeaderReport,
    /// The same from the leader itself, after it has probed every member's disk. Response: `LeaderReport`.
    #[doc(hidden)]
    CheckMembers {
        /// Request timeout in milliseconds. A disk that hangs delays the response by a little over three seconds.
        timeout_ms: u32,
    },
    /// What a recovery from this node would keep, and what its peers have. Response: `Survivor`.
    #[doc(hidden)]
    Survivor,
}
