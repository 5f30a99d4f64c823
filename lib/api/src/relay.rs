//! Requests to a relay, and its responses.

use serde::{Deserialize, Serialize};

use crate::{ApiError, Daemon, Question, Refused, Reply};

/// A request to a relay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RelayRequest {
    /// Reads the relay's status. Response: `Status`.
    Status,
    /// Reads the relay's health. Response: `Diagnosis`.
    Diagnose,
    /// Shows or changes the injected partition. Response: `Partition`.
    Partition(PartitionCommand),
    /// Shows or changes the injected link faults. Response: `Link`.
    Link(LinkCommand),
}

impl RelayRequest {
    /// Whether it sets or ends a fault.
    pub fn changes_faults(&self) -> bool {
        !matches!(
            self,
            Self::Status | Self::Diagnose | Self::Partition(PartitionCommand::Show) | Self::Link(LinkCommand::Show)
        )
    }
}

impl Question for RelayRequest {
    type Reply = RelayReply;
    const DAEMON: Daemon = Daemon::Relay;
}

/// A relay's response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RelayReply {
    /// The request had no effect. Any request may get this response.
    Failed(ApiError),
    /// The relay's state.
    Status(RelayStatusReply),
    /// The relay's health.
    Diagnosis(RelayDiagnosis),
    /// The current partition.
    Partition(PartitionReply),
    /// Cuts, delay and loss.
    Link(LinkReply),
}

impl From<ApiError> for RelayReply {
    fn from(error: ApiError) -> Self {
        Self::Failed(error)
    }
}

impl Reply for RelayReply {
    fn error(&self) -> Option<&ApiError> {
        if let Self::Failed(error) = self { Some(error) } else { None }
    }
}

/// A command for the injected network partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionCommand {
    /// Show the partition.
    Show,
    /// Forward messages only within groups. Queued messages between groups are dropped.
    Set {
        /// `n1,n2/n3`: every member exactly once.
        groups: String,
        /// Heal automatically after this many milliseconds.
        for_ms: Option<u64>,
    },
    /// Remove the partition. Cuts, delay and loss remain.
    Heal,
}

/// A command for injected link faults: cuts, delay and loss.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LinkCommand {
    /// Show the link faults.
    Show,
    /// Drop all messages from `a` to `b`, and from `b` to `a` unless `one_way` is set.
    Cut {
        /// A member.
        a: String,
        /// Another member.
        b: String,
        /// Only from `a` to `b`.
        one_way: bool,
        /// Heal automatically after this many milliseconds.
        for_ms: Option<u64>,
    },
    /// Removes the cuts between `a` and `b`, in both directions.
    Restore {
        /// A member.
        a: String,
        /// Another member.
        b: String,
    },
    /// Delays each message by an independent random time, which may reorder messages. 0 and 0 turn the delay off.
    Delay {
        /// Minimum delay in milliseconds.
        min_ms: u32,
        /// Maximum delay in milliseconds.
        max_ms: u32,
        /// End automatically after this many milliseconds.
        for_ms: Option<u64>,
    },
    /// Drops each message independently with this probability.
    Loss {
        /// 0 to 100.
        percent: f64,
        /// End automatically after this many milliseconds.
        for_ms: Option<u64>,
    },
    /// Removes all cuts, the delay and the loss. The partition stays.
    Clear,
}

/// The relay's partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionReply {
    /// The groups. A single group of all members means no partition.
    pub groups: Vec<Vec<String>>,
    /// Milliseconds until it heals automatically.
    pub heals_in_ms: Option<u64>,
    /// Addresses of other relays that have not applied this setting yet.
    pub not_at: Vec<String>,
}

/// Cuts, delay and loss at the relay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkReply {
    /// The directed links that are cut.
    pub cuts: Vec<LinkCut>,
    /// Minimum and maximum delay in milliseconds.
    pub delay_ms: (u32, u32),
    /// Milliseconds until the delay ends automatically.
    pub delay_ends_in_ms: Option<u64>,
    /// Percentage of messages dropped, 0 to 100.
    pub loss_percent: f64,
    /// Milliseconds until the loss ends automatically.
    pub loss_ends_in_ms: Option<u64>,
    /// See [`PartitionReply::not_at`].
    pub not_at: Vec<String>,
}

/// One direction of a cut link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkCut {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// Milliseconds until it heals automatically.
    pub heals_in_ms: Option<u64>,
}

/// The relay's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayStatusReply {
    /// Name and version.
    pub software: String,
    /// Uptime in milliseconds.
    pub uptime_ms: u64,
    /// The cluster it serves; `None` until enough members have connected to determine it.
    pub cluster_id: Option<[u8; 32]>,
    /// All members, and which of them are connected.
    pub members: Vec<RelayMember>,
    /// Whether any fault is injected: partition, cut, delay or loss.
    pub faults: bool,
    /// Message counters since startup.
    pub counters: RelayCounters,
}

impl RelayStatusReply {
    /// Whether more than half of the members are connected.
    pub fn has_majority(&self) -> bool {
        2 * self.members.iter().filter(|member| member.connected).count() > self.members.len()
    }
}

/// A member as the relay sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayMember {
    /// The member's name.
    pub id: String,
    /// Whether it is connected.
    pub connected: bool,
    /// Its software while it is connected, else empty.
    pub software: String,
    /// Number of messages queued for it.
    pub queued: u64,
}

/// Message counters since the relay started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayCounters {
    /// Forwarded to the destination's connection.
    pub forwarded: u64,
    /// Total size of the forwarded messages.
    pub forwarded_bytes: u64,
    /// Currently delayed.
    pub delayed_now: u64,
    /// Dropped between groups of a partition.
    pub dropped_partition: u64,
    /// Dropped on a cut link.
    pub dropped_cut: u64,
    /// Dropped by loss.
    pub dropped_loss: u64,
    /// Dropped because the destination's queue was full.
    pub dropped_overflow: u64,
    /// Dropped because the destination is not connected, or does not exist.
    pub dropped_absent: u64,
}

/// The relay's health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayDiagnosis {
    /// The relay's status.
    pub status: RelayStatusReply,
    /// Up to 16 refused nodes that are not connected now, newest last.
    pub refused: Vec<RefusedNode>,
}

/// A node that the relay refused to admit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedNode {
    /// The name it claimed.
    pub node: String,
    /// Number of consecutive refusals for this reason.
    pub times: u64,
    /// That reason.
    pub reason: crate::relay_problem::Reason,
    /// Its code and message, and the time of the latest occurrence.
    pub refused: Refused,
}
