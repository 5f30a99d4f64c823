//! Routing: which part of a node serves each [`NodeRequest`].
//!
//! [`Routed::from`] is the only function that decides this. Each destination has an enum of its own, which its handler
//! matches exhaustively, so a request that nothing serves does not compile. None of these types goes on the wire.
#![allow(missing_docs, reason = "variants and fields are documented on `NodeRequest`")]

pub use crate::request::table::Access;
use crate::{AccountQuery, HistoryWindow, Interest, LineSearch, NodeRequest, Question, RefundQuery, ReportQuery, When};

/// A request with its destination and preconditions.
#[derive(Clone, Debug, PartialEq)]
pub struct Routed {
    /// The feature level that the node must support.
    pub level: u32,
    /// The request fails with `lagging` if the node has not applied this block.
    pub height_min: u64,
    pub route: Route,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Route {
    /// The state machine serves it through the leader.
    Leader(LeaderRequest),
    /// The state machine serves it from its own memory.
    Local(LocalRequest),
    /// A worker thread serves it from the index.
    Index(IndexQuery),
    /// A worker thread serves it from a snapshot of all accounts.
    Listing(Listing),
    /// The daemon serves it, because it needs files, secrets, or both memory and the index.
    Daemon(DaemonRequest),
}

/// A write or a linearizable read. Followers forward only these.
#[derive(Clone, Debug, PartialEq)]
pub enum LeaderRequest {
    Write { write: EncodedWrite, balances: bool, timeout_ms: u32 },
    Batch { requests: Vec<u8>, by: String, timeout_ms: u32 },
    ChangeMembers { request: Vec<u8>, by: String, force: bool, timeout_ms: u32 },
    Finalize { id: String, level: u32, force: bool, timeout_ms: u32 },
    Lead { node: String, timeout_ms: u32 },
    Read { read: StateRead, local: bool, timeout_ms: u32 },
    Unless { setting: Vec<u8>, write: Box<Self> },
}

impl LeaderRequest {
    /// Whether it adds an entry to the chain.
    pub fn writes(&self) -> bool {
        !matches!(self, Self::Lead { .. } | Self::Read { .. })
    }
}

/// An encoded ledger request, its author, and whether it refunds whatever is left of a payment.
#[derive(Clone, Debug, PartialEq)]
pub struct EncodedWrite {
    pub request: Vec<u8>,
    pub by: String,
    pub is_remainder: bool,
    /// The response is `Executed`.
    pub wants_all: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum StateRead {
    Balance(String),
    Account(String),
    Accounts,
    Get(Vec<u8>),
    Keys { prefix: Vec<u8>, after: Option<Vec<u8>> },
    Status,
    Members,
}

#[derive(Clone, Debug, PartialEq)]
pub enum LocalRequest {
    Status,
    Diagnose,
    Queue,
    Upgrade,
    Watch(Interest),
    Checkpoint { size_min: u64, timeout_ms: u32 },
    Find(String),
    Assets(Vec<String>),
    OpenHolds { account: Option<String>, after: Option<(u64, String)> },
    HoldsById(Vec<String>),
    ExpiredHolds { after: (u64, String), until_ms: u64 },
    Refunded(Vec<String>),
    RefundTotals(Vec<String>),
    DryRun { write: EncodedWrite, is_explained: bool },
    Settings { after: Option<Vec<u8>> },
    Calendar,
    Consensus { with_log: bool },
    LeaderReport,
    Survivor,
}

#[derive(Clone, Debug, PartialEq)]
pub enum IndexQuery {
    EntryAt { height: u64, index: u32 },
    Entries(Vec<String>),
    Details(String),
    Payment(Box<crate::PaymentQuery>),
    Block(u64),
    BlockPrefix(u64),
    Blocks { from: When, to: Option<When> },
    Inclusion { height: u64, size: u64 },
    Consistency { old: u64, new: u64 },
    Voters,
    BalanceProof { account: String, height: Option<u64>, is_salted: bool },
    AccountAt { account: String, at: When },
    ResolveRefund(RefundQuery),
    Report(Box<ReportQuery>),
    Search { search: Box<crate::TaggedSearch>, with_holds: bool },
    Refunds(String),
    HoldSteps { hold: String, before: Option<(u64, u32)>, limit: u32 },
    Movements { account: Option<String>, from: Option<When>, to: Option<When>, after: Option<(u64, u32)> },
    History { account: String, from: Option<When>, to: Option<When>, window: HistoryWindow },
}

#[derive(Clone, Debug, PartialEq)]
pub enum Listing {
    Page(AccountQuery),
    Current,
    Past { at: When, is_stream: bool },
    Totals { prefix: String, at: Option<When> },
    PageTotals(AccountQuery),
    Turnover(Box<crate::TurnoverQuery>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum DaemonRequest {
    /// A linearizable read of the account, and then a query of the index.
    HistoryPage {
        query: crate::HistoryQuery,
        timeout_ms: u32,
    },
    Invite(String),
    Verify(Option<(u64, [u8; 32])>),
    Explain(Vec<(u64, u32)>),
    ToRelay(crate::RelayRequest),
    RelayList(RelayListRequest),
    Facts(Box<crate::FactsQuery>),
    /// With the height of a backup to record first.
    Storage(Option<u64>),
    /// With the result of a verification to record first.
    BackupVerification(Option<bool>),
    Maintenance,
}

#[derive(Clone, Debug, PartialEq)]
pub enum RelayListRequest {
    Get,
    Set { version: u64, relays: Vec<crate::relay_list::ListedRelay> },
    Probe(Vec<String>),
}

impl Route {
    /// Whether the node reports on payments or balances from its own chain, without asking the leader. Whole blocks do
    /// not count: an operator needs them to compare two chains.
    pub fn is_lookup(&self) -> bool {
        use {DaemonRequest as D, IndexQuery as I, LocalRequest as L};
        match self {
            Self::Leader(_) => false,
            Self::Listing(_) => true,
            Self::Index(query) => {
                !matches!(query, I::Block(_) | I::BlockPrefix(_) | I::Blocks { .. } | I::Consistency { .. } | I::Voters)
            }
            Self::Daemon(request) => matches!(request, D::Explain(_) | D::Facts(_)),
            Self::Local(request) => matches!(
                request,
                L::Find(_)
                    | L::OpenHolds { .. }
                    | L::HoldsById(_)
                    | L::ExpiredHolds { .. }
                    | L::Refunded(_)
                    | L::RefundTotals(_)
                    | L::DryRun { .. }
                    | L::Watch(Interest::Blocks | Interest::Balances)
            ),
        }
    }
}

impl From<NodeRequest> for Routed {
    fn from(request: NodeRequest) -> Self {
        use Route::{Daemon, Index, Leader, Local};
        use {DaemonRequest as D, IndexQuery as I, LeaderRequest as W, LocalRequest as L, NodeRequest as N};

        let level = request.level();
        let mut required_height = 0;
        let wants_all = matches!(request, N::Execute { .. } | N::ExecuteDryRun { .. });
        let mut at_height = |height_min, route| {
            required_height = height_min;
            route
        };
        let write = |request, by, is_remainder, balances, timeout_ms| {
            Leader(W::Write { write: EncodedWrite { request, by, is_remainder, wants_all }, balances, timeout_ms })
        };
        let read = |read, local, timeout_ms| Leader(W::Read { read, local, timeout_ms });
        let dry_run = |request, by, is_remainder, is_explained| {
            Local(L::DryRun { write: EncodedWrite { request, by, is_remainder, wants_all }, is_explained })
        };
        let route = match request {
            N::Write { request, by, timeout_ms } => write(request, by, false, false, timeout_ms),
            N::WriteWithBalances { request, by, timeout_ms } => write(request, by, false, true, timeout_ms),
            N::WriteRemainder { request, by, timeout_ms } => write(request, by, true, true, timeout_ms),
            N::Execute { request, by, timeout_ms, is_remainder } => write(request, by, is_remainder, true, timeout_ms),
            N::WriteMany { requests, by, timeout_ms } | N::ExecuteMany { requests, by, timeout_ms } => {
                Leader(W::Batch { requests, by, timeout_ms })
            }
            N::ExecuteUnless { setting, request, by, timeout_ms, is_remainder } => {
                let write = EncodedWrite { request, by, is_remainder, wants_all: true };
                Leader(W::Unless { setting, write: Box::new(W::Write { write, balances: true, timeout_ms }) })
            }
            N::ExecuteManyUnless { setting, requests, by, timeout_ms } => {
                Leader(W::Unless { setting, write: Box::new(W::Batch { requests, by, timeout_ms }) })
            }
            N::ChangeMembers { request, by, force, timeout_ms } => {
                Leader(W::ChangeMembers { request, by, force, timeout_ms })
            }
            N::Finalize { id, level, force, timeout_ms } => Leader(W::Finalize { id, level, force, timeout_ms }),
            N::Lead { node, timeout_ms } => Leader(W::Lead { node, timeout_ms }),
            N::Balance { account, local, timeout_ms } => read(StateRead::Balance(account), local, timeout_ms),
            N::Account { account, local, timeout_ms } => read(StateRead::Account(account), local, timeout_ms),
            N::Accounts { local, timeout_ms } => read(StateRead::Accounts, local, timeout_ms),
            N::Get { key, local, timeout_ms } => read(StateRead::Get(key), local, timeout_ms),
            N::Keys { prefix, after, local, timeout_ms } => read(StateRead::Keys { prefix, after }, local, timeout_ms),
            N::LeaderStatus { timeout_ms } => read(StateRead::Status, false, timeout_ms),
            N::CheckMembers { timeout_ms } => read(StateRead::Members, false, timeout_ms),

            N::Status => Local(L::Status),
            N::LeaderReport => Local(L::LeaderReport),
            N::Survivor => Local(L::Survivor),
            N::Consensus { with_log } => Local(L::Consensus { with_log }),
            N::Diagnose => Local(L::Diagnose),
            N::Queue => Local(L::Queue),
            N::Settings { after } => Local(L::Settings { after }),
            N::Calendar => Local(L::Calendar),
            N::Upgrade => Local(L::Upgrade),
            N::Watch(interest) => Local(L::Watch(interest)),
            N::Checkpoint { size_min, timeout_ms } => Local(L::Checkpoint { size_min, timeout_ms }),
            N::Find { id } => Local(L::Find(id)),
            N::Assets { accounts } => Local(L::Assets(accounts)),
            N::Held { account, after } => Local(L::OpenHolds { account, after }),
            N::HeldById { ids } => Local(L::HoldsById(ids)),
            N::Expired { after, until_ms } => Local(L::ExpiredHolds { after, until_ms }),
            N::Returned { ids } => Local(L::Refunded(ids)),
            N::RefundTotals { ids } => Local(L::RefundTotals(ids)),
            N::DryRun { request, by, height_min } => at_height(height_min, dry_run(request, by, false, false)),
            N::ExplainedDryRun { request, by, height_min, is_remainder }
            | N::ExecuteDryRun { request, by, height_min, is_remainder } => {
                at_height(height_min, dry_run(request, by, is_remainder, true))
            }

            N::EntryAt { height, index } => Index(I::EntryAt { height, index }),
            N::Entries { ids } => Index(I::Entries(ids)),
            N::Details { id } => Index(I::Details(id)),
            N::Payment(query) => Index(I::Payment(query)),
            N::Block { height } => Index(I::Block(height)),
            N::BlockPrefix { height } => Index(I::BlockPrefix(height)),
            N::Blocks { from, to } => Index(I::Blocks { from, to }),
            N::Inclusion { height, size } => Index(I::Inclusion { height, size }),
            N::Consistency { old, new } => Index(I::Consistency { old, new }),
            N::Voters => Index(I::Voters),
            N::BalanceAt { account, height } => Index(I::BalanceProof { account, height, is_salted: false }),
            N::SaltedBalanceAt { account, height } => {
                Index(I::BalanceProof { account, height: Some(height), is_salted: true })
            }
            N::AccountsAt { account: Some(account), at } => Index(I::AccountAt { account, at }),
            N::ResolveRefund { query, height_min } => at_height(height_min, Index(I::ResolveRefund(query))),
            N::Report(query) => Index(I::Report(query)),
            N::Search(query) => {
                Index(I::Search { search: Box::new(LineSearch::from(*query).into()), with_holds: false })
            }
            N::SearchLines(search) => Index(I::Search { search: Box::new((*search).into()), with_holds: true }),
            N::SearchTagged(search) => Index(I::Search { search, with_holds: true }),
            N::Refunds { payment } => Index(I::Refunds(payment)),
            N::HoldSteps { hold, before, limit } => Index(I::HoldSteps { hold, before, limit }),
            N::Movements { account, from, to, after } => Index(I::Movements { account, from, to, after }),
            N::History { account, from, to, window } => Index(I::History { account, from, to, window }),

            N::AccountsAt { account: None, at } => Route::Listing(Listing::Past { at, is_stream: false }),
            N::AllAccounts { at, height_min } => {
                let listing = at.map_or(Listing::Current, |at| Listing::Past { at, is_stream: true });
                at_height(height_min, Route::Listing(listing))
            }
            N::AccountPage { query, height_min } => at_height(height_min, Route::Listing(Listing::Page(query))),
            N::AccountTotals { query, height_min } => at_height(height_min, Route::Listing(Listing::PageTotals(query))),
            N::Turnover(query) => at_height(query.height.unwrap_or(0), Route::Listing(Listing::Turnover(query))),
            N::Totals { prefix, at, height_min } => {
                at_height(height_min, Route::Listing(Listing::Totals { prefix, at }))
            }

            N::HistoryPage { query, timeout_ms } => Daemon(D::HistoryPage { query, timeout_ms }),
            N::Invite { node } => Daemon(D::Invite(node)),
            N::Verify { against } => Daemon(D::Verify(against)),
            N::Explain { positions } => Daemon(D::Explain(positions)),
            N::Facts { query, height_min } => at_height(height_min, Daemon(D::Facts(query))),
            N::ToRelay(request) => Daemon(D::ToRelay(request)),
            N::Relays => Daemon(D::RelayList(RelayListRequest::Get)),
            N::SetRelays { version, relays } => Daemon(D::RelayList(RelayListRequest::Set { version, relays })),
            N::ProbeRelays { addresses } => Daemon(D::RelayList(RelayListRequest::Probe(addresses))),
            N::Storage => Daemon(D::Storage(None)),
            N::RecordBackup { height } => Daemon(D::Storage(Some(height))),
            N::Maintenance => Daemon(D::Maintenance),
            N::BackupVerification => Daemon(D::BackupVerification(None)),
            N::RecordVerification { passed } => Daemon(D::BackupVerification(Some(passed))),
        };
        Self { level, height_min: required_height, route }
    }
}
