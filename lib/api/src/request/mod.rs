//! Requests to a node.
//!
//! They are grouped by who serves them. Each group is an enum that its handler matches exhaustively, so a request that
//! nothing serves does not compile.

mod read;
mod write;

use serde::{Deserialize, Serialize};

use crate::relay_list::ListedRelay;
use crate::{BackupEvent, Daemon, Interest, NodeReply, Question, RelayRequest};

pub use self::read::{Consistency, IndexQuery, Listing, Query, StateQuery};
pub use self::write::{Requests, Write};

/// A request to a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeRequest {
    /// What to do.
    pub command: Command,
    /// How long the node may wait for a leader, a quorum or a checkpoint, in milliseconds.
    pub timeout_ms: u32,
}

/// What a node is asked to do.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Execute ledger requests.
    Write(Write),
    /// Read the ledger. The node that is asked always answers from its own data.
    Read(Query, Consistency),
    /// Ask the leader. A follower forwards these.
    Leader(LeaderRequest),
    /// Ask the state machine about itself, which needs no leader.
    Node(NodeQuery),
    /// Ask the daemon, which has the files, the secrets and the connections.
    Daemon(DaemonRequest),
}

/// What only the leader can answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LeaderRequest {
    /// The committed height, once a quorum has confirmed the leader (Raft thesis §6.4). Response: `ReadIndex`.
    ReadIndex {
        /// Also return the net effect of the writes in flight on this account.
        account: Option<String>,
    },
    /// The leader's status, once a quorum has confirmed it. Response: `Status`.
    Status {
        /// First probe every member's disk. One that hangs delays the response by a little over three seconds.
        probes_disks: bool,
    },
    /// Transfer leadership to this member. Response: `Leads` once it is the leader.
    Lead(String),
    /// Raise the chain's feature level, if every member supports it. Response: `Written`.
    Finalize {
        /// The request id to record it under.
        id: String,
        /// The new level.
        level: u32,
    },
}

/// What a node says about itself.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum NodeQuery {
    /// Its state, and its view of the cluster. Response: `Status`.
    Status {
        /// Also return the newest records of its log, which may have to be read from disk.
        with_log: bool,
    },
    /// Its health. Response: `Diagnosis`.
    Diagnose,
    /// The requests that it has not responded to. Response: `Queue`.
    Queue,
    /// The chain's feature level and what each member supports. Response: `Upgrade`.
    Upgrade,
    /// What a recovery from this node would keep, and what its peers have. Response: `Survivor`.
    Survivor,
    /// An endless stream of `Event`.
    Watch(Interest),
    /// The latest checkpoint signed by a quorum. Response: `Checkpoint`.
    Checkpoint {
        /// Wait until it covers at least this many blocks.
        size_min: u64,
    },
}

/// What the daemon serves without its state machine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum DaemonRequest {
    /// The join file of the member with this name. Response: `Invitation`.
    Invite(String),
    /// Re-execute every block and compare the results. A stream of `Progress`, then `Verified`.
    Verify {
        /// The chain must contain this head: size and root of its log tree.
        against: Option<(u64, [u8; 32])>,
    },
    /// The data directory's contents, scrubs and backups. Response: `Storage`.
    Storage,
    /// Note a backup or its verification, for monitoring. Response: `Storage`.
    RecordBackup(BackupEvent),
    /// Pass a request to one of the node's relays. Response: `FromRelay`.
    ToRelay(RelayRequest),
    /// Read, replace or test the cluster's relay list.
    RelayList(RelayListRequest),
}

/// A request about the cluster's relay list. None of them needs a quorum.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RelayListRequest {
    /// The list as this node knows it. Response: `Relays`.
    Get,
    /// Replace it. Response: `Relays`, before any member has stored it.
    Set {
        /// The version that it replaces.
        version: u64,
        /// The new entries.
        relays: Vec<ListedRelay>,
    },
    /// Ask the relays at these addresses whether they would admit this node. Response: `RelaysProbed`.
    Probe(Vec<String>),
}

impl NodeRequest {
    /// The node's status, without its log.
    pub const STATUS: Self = Self { command: Command::Node(NodeQuery::Status { with_log: false }), timeout_ms: 0 };

    /// Sets the timeout. A client does that for each attempt.
    #[must_use]
    pub fn within(self, timeout_ms: u32) -> Self {
        Self { timeout_ms, ..self }
    }
}

impl From<Command> for NodeRequest {
    fn from(command: Command) -> Self {
        Self { command, timeout_ms: 0 }
    }
}

impl From<Write> for NodeRequest {
    fn from(write: Write) -> Self {
        Command::Write(write).into()
    }
}

impl From<LeaderRequest> for NodeRequest {
    fn from(request: LeaderRequest) -> Self {
        Command::Leader(request).into()
    }
}

impl From<NodeQuery> for NodeRequest {
    fn from(query: NodeQuery) -> Self {
        Command::Node(query).into()
    }
}

impl From<DaemonRequest> for NodeRequest {
    fn from(request: DaemonRequest) -> Self {
        Command::Daemon(request).into()
    }
}

impl From<RelayListRequest> for NodeRequest {
    fn from(request: RelayListRequest) -> Self {
        DaemonRequest::RelayList(request).into()
    }
}

impl Question for NodeRequest {
    type Reply = NodeReply;
    const DAEMON: Daemon = Daemon::Node;

    fn writes(&self) -> bool {
        match &self.command {
            Command::Write(write) => write.dry_run.is_none(),
            Command::Leader(request) => matches!(request, LeaderRequest::Finalize { .. }),
            Command::Read(..) | Command::Node(_) | Command::Daemon(_) => false,
        }
    }

    fn as_write(&mut self) -> Option<&mut Write> {
        if let Command::Write(write) = &mut self.command { Some(write) } else { None }
    }

    fn quorum_probe() -> Option<Self> {
        Some(LeaderRequest::ReadIndex { account: None }.into())
    }

    fn set_timeout_ms(&mut self, timeout_ms: u32) {
        self.timeout_ms = timeout_ms;
    }
}
