//! The request and response types of the node and relay Unix sockets.
//!
//! This crate only defines message shapes. Ledger requests and blocks travel in their canonical encoding, and names as
//! plain text that the receiver validates. The encoding is positional, so only programs with the same
//! `raftbank_wire::PROTOCOL_VERSION` exchange these types. A type that is also stored, such as the relay list, must stay
//! readable.
#![forbid(unsafe_code)]

mod account_page;
pub mod catch_up;
pub mod codes;
pub mod consensus;
mod diagnosis;
mod execute;
pub mod fencing;
mod finding;
mod held;
mod history;
pub mod injected;
mod lookup;
mod many;
pub mod member_health;
mod queue;
mod relay;
pub mod relay_list;
pub mod relay_problem;
mod reply;
mod report;
mod request;
mod rows;
mod search;
pub mod settings;
mod state;
mod status;
mod storage;
pub mod stored_flags;
pub mod survivor;
mod tags;
mod turnover;
mod upgrade;
mod watch;
mod write;

use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use account_page::{ACCOUNT_ROWS_MAX, AccountPageReply, AccountQuery, BalanceRange, Patterns};
pub use diagnosis::{
    Diagnosis, Dropped, FolderFigures, MemberDiagnosis, Refused, RelayConnection, SOFTWARE_BYTES_MAX, SyncFigures,
    printable,
};
pub use execute::{ExecutedReply, FactsQuery, FactsReply};
pub use finding::{Finding, Level, STALLED_OR_CUT_OFF};
pub use held::{HELD_ACCOUNTS_MAX, HELD_ROWS_MAX, HeldReply, HeldRow, IdRow, IdsReply};
pub use history::{BalanceAtReply, MovementRow, VerifiedReply, When};
pub use lookup::{
    DetailsReply, EntriesReply, EntryRow, HistoryPageReply, HistoryQuery, HoldDetails, PaymentQuery, PaymentReply,
    PaymentScope,
};
pub use many::{MANY_BYTES_MAX, MANY_REQUESTS_MAX, Many, ManyError, unpack};
pub use queue::{QUEUE_ROWS_MAX, QueuePlace, QueueReply, QueueRow, QueuedRequest};
pub use relay::{
    LinkCommand, LinkCut, LinkReply, PartitionCommand, PartitionReply, RefusedNode, RelayCounters, RelayDiagnosis,
    RelayMember, RelayReply, RelayRequest, RelayStatusReply,
};
pub use reply::NodeReply;
pub use report::{
    AssetRow, ChartRow, PAGE_ROWS_MAX, PaymentsPage, PostingFilter, PostingsPage, ReportPart, ReportQuery, ReportReply,
    ReportRows, RowCursor, SpanAccountRow, StatementFigures, StatementStart, Turnover,
};
pub use request::{
    Command, Consistency, DaemonRequest, IndexQuery, LeaderRequest, Listing, NodeQuery, NodeRequest, Query,
    RelayListRequest, Requests, StateQuery, Write,
};
pub use rows::{Part, Payment, Posting};
pub use search::{
    ACCOUNT_METADATA_KEY, LineFilter, LineSearch, RelatedHoldRow, SEARCH_ROWS_MAX, SearchEnd, SearchQuery,
};
pub use state::{AccountReply, AccountsReply, BalanceReply, KEYS_ROWS_MAX, KeysReply, ReadIndexReply, ValueReply};
pub use status::{MemberPart, MemberStatus, NodeRole, StatusReply};
pub use storage::{
    BackupEvent, BackupVerification, FREE_BYTES_WARNING, LastBackup, START_INODES, START_SPARE_BYTES, Scrub,
    StorageReply,
};
pub use tags::{TAG_CLAUSES_MAX, TagClause, TaggedSearch, Tags};
pub use turnover::{TURNOVER_ROWS_MAX, TurnoverGroup, TurnoverQuery, TurnoverReply, TurnoverSums};
pub use upgrade::{
    ALREADY_FINALIZED, MemberVersion, NEWER_VERSION, RelayVersion, UNSUPPORTED, UPGRADE_REQUIRED, UpgradeReply,
};
pub use watch::{Interest, WatchEvent};
pub use write::{BalanceAfter, RefusalCause, WriteOutcome, WriteResult, Written};

/// Size limit of a client's request frame, in bytes after the length prefix.
pub const REQUEST_BYTES_MAX: u32 = 1 << 20;
/// Size limit of a response frame, in bytes after the length prefix.
pub const REPLY_BYTES_MAX: u32 = 8 << 20;
/// Size limit of a frame between a node and a relay, in bytes after the length prefix.
pub const PEER_BYTES_MAX: u32 = 8 << 20;

/// Error code: the daemon is shutting down. Its successor may soon serve the same socket.
pub const STOPPING: &str = "stopping";

/// The kind of daemon behind a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Daemon {
    /// A node.
    Node,
    /// The relay.
    Relay,
}

/// The request type of one kind of daemon: [`NodeRequest`] or [`RelayRequest`].
pub trait Question: Serialize + DeserializeOwned + Clone + Debug + Send + Sync + 'static {
    /// The response type.
    type Reply: Reply;
    /// The daemon that serves these requests.
    const DAEMON: Daemon;

    /// Whether this is a write, whose outcome is unknown if no response arrives.
    fn writes(&self) -> bool {
        false
    }

    /// The write or dry run in this request. The daemon needs the caller's name as its author.
    fn as_write(&mut self) -> Option<&mut Write> {
        None
    }

    /// A cheap read that succeeds only if the daemon reaches a leader with a quorum.
    fn quorum_probe() -> Option<Self> {
        None
    }

    /// Sets the timeout, if the request has one.
    fn set_timeout_ms(&mut self, _: u32) {}
}

/// The response type of one kind of daemon.
pub trait Reply: Serialize + DeserializeOwned + Debug + From<ApiError> + Send + 'static {
    /// The error, if this response is a failure.
    fn error(&self) -> Option<&ApiError>;

    /// Converts a failure response into `Err`.
    ///
    /// # Errors
    /// The daemon's error.
    fn into_result(self) -> Result<Self, ApiError> {
        match self.error() {
            Some(error) => Err(error.clone()),
            None => Ok(self),
        }
    }
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Error)]
#[error("{message}")]
pub struct ApiError {
    /// What the failure means for the caller.
    pub kind: FailKind,
    /// Machine-readable code in snake case.
    pub code: String,
    /// Human-readable cause and remedy.
    pub message: String,
    /// What went wrong, where the code covers several cases that need different advice.
    pub cause: Option<ErrorCause>,
    /// Whether the message already names the injected faults that may have caused it.
    pub names_faults: bool,
}

/// See [`ApiError::cause`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErrorCause {
    /// No quorum has responded, so waiting longer is unlikely to help.
    NoQuorum,
    /// The node is behind. The code `lagging` is also used for a client that reads too slowly.
    NodeBehind,
    /// No relay is reachable.
    NoRelay,
    /// A refund must name one of the payment's steps.
    StepNeeded,
}

impl ApiError {
    /// Checks that a node at `height` has reached `height_min`.
    ///
    /// # Errors
    /// `lagging`.
    pub fn unless_reached(height: u64, height_min: u64) -> Result<(), Self> {
        if height >= height_min {
            return Ok(());
        }
        let message = format!("this node is behind: it is at block {height}, but block {height_min} is required");
        Err(Self::new(FailKind::NotExecuted, "lagging", message).caused_by(ErrorCause::NodeBehind))
    }

    /// Creates an error.
    pub fn new(kind: FailKind, code: &str, message: impl Into<String>) -> Self {
        Self { kind, code: code.to_owned(), message: message.into(), cause: None, names_faults: false }
    }

    /// Sets its cause.
    #[must_use]
    pub fn caused_by(self, cause: ErrorCause) -> Self {
        Self { cause: Some(cause), ..self }
    }

    /// Whether the daemon is shutting down. A retry may reach its successor on the same socket.
    pub fn is_stopping(&self) -> bool {
        matches!(self.kind, FailKind::NotExecuted | FailKind::Unknown) && self.code == STOPPING
    }
}

/// What a failure means for the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailKind {
    /// The request is malformed (exit code 2).
    Usage,
    /// The request was refused, and the refusal is not recorded (3).
    Refused,
    /// This attempt had no effect and never will (4). An earlier attempt may still commit.
    NotExecuted,
    /// The request may still commit; retry with the same id (5).
    Unknown,
    /// Corruption was detected (6).
    Corruption,
    /// An internal error (1).
    Internal,
}
