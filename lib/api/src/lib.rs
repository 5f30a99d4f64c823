//! What clients ask on the Unix sockets of nodes and of the relay, and what is answered.
//!
//! Shapes only: requests and blocks travel as the ledger's canonical bytes, names as plain text that the receiver
//! checks. Released types are append-only, because the encoding is positional: a new variant goes to the end of its enum,
//! a struct never gains a field, and a reply uses only variants that the request's level knows.
#![forbid(unsafe_code)]

mod account_page;
mod diagnosis;
mod finding;
mod held;
mod history;
mod many;
mod queue;
mod relay;
pub mod relay_problem;
mod reply;
mod request;
pub mod software;
mod state;
mod status;
mod upgrade;
mod watch;
mod write;

use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use account_page::{ACCOUNT_ROWS_MAX, AccountPageReply, AccountQuery};
pub use diagnosis::{
    Diagnosis, Dropped, FolderFigures, MemberDiagnosis, Refused, RelayConnection, SOFTWARE_BYTES_MAX, SyncFigures,
    printable,
};
pub use finding::{Finding, Level};
pub use held::{HELD_ROWS_MAX, HeldReply, HeldRow};
pub use history::{BalanceAtReply, MovedReply, MovementRow, VerifiedReply, When};
pub use many::{MANY_BYTES_MAX, MANY_REQUESTS_MAX, Many, ManyError, unpack};
pub use queue::{QUEUE_ROWS_MAX, QueuePlace, QueueReply, QueueRow};
pub use relay::{
    LinkCommand, LinkCut, LinkReply, PartitionCommand, PartitionReply, RefusedNode, RelayCounters, RelayDiagnosis,
    RelayMember, RelayReply, RelayRequest, RelayStatusReply,
};
pub use reply::NodeReply;
pub use request::{ASSETS_ASKED_MAX, NodeRequest};
pub use state::{AccountsReply, BalanceReply, KEYS_ROWS_MAX, KeysReply, ValueReply};
pub use status::{MemberPart, MemberStatus, NodeRole, StatusReply};
pub use upgrade::{
    ALREADY_FINALIZED, MemberVersion, NEWER_VERSION, OLD_CLIENTS, OLD_CLIENTS_MAX, OldClient, RelayVersion,
    UNSUPPORTED, UPGRADE_REQUIRED, UpgradeReply,
};
pub use watch::{Interest, WatchEvent};
pub use write::{BalanceAfter, WriteOutcome, WriteResult, Written};

/// Size limit of a client's request frame, in bytes after the length prefix.
pub const REQUEST_BYTES_MAX: u32 = 1 << 20;
/// Size limit of a response frame, in bytes after the length prefix.
pub const REPLY_BYTES_MAX: u32 = 8 << 20;
/// Size limit of a frame between a node and a relay, in bytes after the length prefix.
pub const PEER_BYTES_MAX: u32 = 8 << 20;

/// The code of a refusal whose daemon is about to end: another one may soon serve its socket.
pub const STOPPING: &str = "stopping";

/// Who serves a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Daemon {
    /// A node.
    Node,
    /// The relay.
    Relay,
}

/// What one kind of daemon can be asked.
pub trait Question: Serialize + DeserializeOwned + Clone + Debug + Send + Sync + 'static {
    /// What it answers.
    type Reply: Reply;
    /// Who answers.
    const DAEMON: Daemon;

    /// Nobody may say that it did nothing, only because no answer came.
    fn writes(&self) -> bool {
        false
    }

    /// The lowest feature level whose daemons know this request. One of level 1 would close the connection instead of
    /// answering [`UNSUPPORTED`], so a client does not send it what it cannot know.
    fn level(&self) -> u32 {
        1
    }

    /// The request whose reply names the daemon's cluster ([`Reply::cluster`]), if it belongs to one.
    fn about_cluster() -> Option<Self> {
        None
    }

    /// Says who asks, where that makes a difference.
    fn set_author(&mut self, _: &str) {}

    /// Says how long the answer may take, where that makes a difference.
    fn set_timeout_ms(&mut self, _: u32) {}
}

/// What one kind of daemon answers.
pub trait Reply: Serialize + DeserializeOwned + Debug + From<ApiError> + Send + 'static {
    /// The daemon's word that it failed.
    fn error(&self) -> Option<&ApiError>;

    /// The cluster identity in a reply to [`Question::about_cluster`].
    fn cluster(&self) -> Option<[u8; 32]> {
        None
    }

    /// That word is an error.
    ///
    /// # Errors
    /// That error.
    fn into_result(self) -> Result<Self, ApiError> {
        match self.error() {
            Some(error) => Err(error.clone()),
            None => Ok(self),
        }
    }
}

/// Why a request has no outcome and no answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, Error)]
#[error("{message}")]
pub struct ApiError {
    /// What that means for the caller.
    pub kind: FailKind,
    /// For programs, in snake case.
    pub code: String,
    /// For people: what is wrong and what to do.
    pub message: String,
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
        Err(Self::new(FailKind::NotExecuted, "lagging", message))
    }

    /// A failure.
    pub fn new(kind: FailKind, code: &str, message: impl Into<String>) -> Self {
        Self { kind, code: code.to_owned(), message: message.into() }
    }

    /// The daemon with this name and version does not know a request.
    pub fn unsupported(software: &str) -> Self {
        let message = format!("{software} does not support this request: upgrade it, or use an upgraded node");
        Self::new(FailKind::Usage, UNSUPPORTED, message)
    }

    /// The daemon is about to end. Asked again, the next one on its socket answers.
    pub fn is_stopping(&self) -> bool {
        matches!(self.kind, FailKind::NotExecuted | FailKind::Unknown) && self.code == STOPPING
    }
}

/// What a failure means for the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailKind {
    /// The request is malformed (exit code 2).
    Usage,
    /// The bank says no, without a record (3).
    Refused,
    /// This attempt did nothing and never will (4). Of an earlier attempt it says nothing.
    NotExecuted,
    /// It may yet commit; ask again with the same id (5).
    Unknown,
    /// Damage was found (6).
    Corruption,
    /// Something that must not happen (1).
    Internal,
}

#[cfg(test)]
mod tests;
