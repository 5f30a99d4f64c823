//! The engine's inputs and outputs, and its contract with the driver.
//!
//! For each [`Output`] the driver must, in this order:
//!
//! 1. Send the `eager` messages.
//! 2. Validate each new record in `writes`, and step [`Input::Checked`] or [`Input::Dispute`] before any other input.
//! 3. Hand `writes` to the store as one group.
//! 4. Once that group and all earlier ones are durable, send its `gated` messages and step [`Input::Synced`].
//!
//! Any message may be lost, duplicated, delayed or reordered. A gated message must never be sent early.

use serde::{Deserialize, Serialize};

use crate::{Entry, Message};

/// A member's number, counted from 1 and never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u16);

impl NodeId {
    /// The id at a zero-based position, for members that are numbered consecutively.
    ///
    /// # Panics
    /// If the position exceeds the range of ids.
    pub fn at(position: usize) -> Self {
        Self(u16::try_from(position + 1).expect("few members"))
    }

    /// The zero-based position: the inverse of [`NodeId::at`].
    pub fn position(self) -> usize {
        usize::from(self.0) - 1
    }
}

/// A cluster configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// The 1 to 7 members that count towards a quorum, in ascending order.
    pub voters: Vec<NodeId>,
    /// The members that only replicate, in ascending order.
    pub learners: Vec<NodeId>,
}

/// An election term, from 1; 0 precedes the first election (Raft thesis §3.3).
pub type Term = u64;
/// A position in the log. 0 is the genesis block: always present, committed, of term 0, and never sent.
pub type Index = u64;
/// A batch of writes that becomes durable together. Groups are numbered from 1 at `open`, and complete in order.
pub type Group = u64;
/// The driver's id for a linearizable read, unique since `open`.
pub type BarrierId = u64;

/// An entry of the Raft log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Position, from 1.
    pub index: Index,
    /// The term of the leader that created it.
    pub term: Term,
    /// Payload; `None` is the no-op that a leader appends at the start of its term (Raft thesis §6.4).
    pub entry: Option<Entry>,
    /// The new configuration, if this record changes it. The driver ensures that it agrees with the payload.
    pub members: Option<Box<Members>>,
}

/// The current term and vote. They must be durable before the node acts on them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HardState {
    /// Newest term this node has seen.
    pub term: Term,
    /// The candidate that got this node's vote in `term`.
    pub vote: Option<NodeId>,
}

/// A run of records with the same term, from `first` up to the next run or the end of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TermRun {
    /// First index of the run.
    pub first: Index,
    /// Its term.
    pub term: Term,
}

/// The state that the store recovered at startup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Durable {
    /// Term and vote.
    pub hard: HardState,
    /// Terms of records 1 to `last_index`, ascending in index and term.
    pub terms: Vec<TermRun>,
    /// The log's last index.
    pub last_index: Index,
    /// The last index that the driver has applied. Committed events start after it.
    pub committed: Index,
    /// Every record after `committed`.
    pub tail: Vec<Record>,
    /// The members as of `committed`.
    pub members: Members,
}

/// Intervals in ticks of the driver's monotonic clock. The election timeouts are lower bounds: they grow with the
/// measured round-trip time, and do not run while a vote is being synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timers {
    /// The leader's heartbeat interval. At least 1.
    pub heartbeat_ticks: u32,
    /// For this long after hearing from a leader, a node neither campaigns nor votes. Above `heartbeat_ticks`.
    pub election_ticks_min: u32,
    /// The longest election timeout. A leader that has not heard from a quorum for this long steps down. At least
    /// `election_ticks_min`, and should be well above it to avoid split votes.
    pub election_ticks_max: u32,
}

/// The protocols differ only in who may be elected, and how a new leader's log becomes complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// Only a candidate whose log is as up to date as its voters' can win.
    #[default]
    Raft,
    /// Any voter can win. It fetches missing records from those that voted for it.
    Paxos,
}

/// The configuration of one replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Must be the same on all members.
    pub protocol: Protocol,
    /// This node.
    pub id: NodeId,
    /// Determines every random choice. Must differ between nodes and between starts of a node.
    pub seed: u64,
    /// Heartbeat and election timeouts.
    pub timers: Timers,
    /// The maximum size of the records in one message. A larger record is sent alone.
    pub chunk_bytes_max: usize,
    /// The size of the committed records cached for followers. Older ones are requested through [`Output::loads`].
    pub cache_bytes_max: usize,
    /// Piggybacks the commit index on the next append, or sends it on the next tick or on [`Input::SendCommitIndex`],
    /// instead of at once. This saves most messages under a steady write load.
    pub piggybacks_commit: bool,
}

impl Timers {
    /// 1 ≤ heartbeat < shortest election timeout ≤ longest.
    pub fn are_valid(&self) -> bool {
        let Self { heartbeat_ticks, election_ticks_min, election_ticks_max } = *self;
        heartbeat_ticks > 0 && election_ticks_min > heartbeat_ticks && election_ticks_max >= election_ticks_min
    }
}

/// An event that drives a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// One tick of the monotonic clock has passed.
    Tick,
    /// The host was too busy to deliver this many ticks. They count towards a leader's next heartbeat, and towards no
    /// timeout.
    TicksSkipped(u32),
    /// A message arrived. Anything malformed is dropped.
    Receive {
        /// The sender.
        from: NodeId,
        /// The message.
        message: Message,
    },
    /// The link to this peer was interrupted, so messages in flight may be lost. Only speeds up recovery.
    LinkReset(NodeId),
    /// This group and all earlier ones are durable, and its gated messages were sent.
    Synced(Group),
    /// Appends an entry. Refused unless this node leads in `term`, that term's no-op is committed, the log ends at
    /// `last_index` and no leadership transfer is in progress.
    Propose {
        /// The term in which the entry was built.
        term: Term,
        /// The record that the entry extends.
        last_index: Index,
        /// Payload.
        entry: Entry,
        /// The new configuration, if the entry changes it. At most one voter may be added or removed.
        members: Option<Box<Members>>,
    },
    /// Asks for a linearizable read (ReadIndex, Raft thesis §6.4).
    ReadBarrier(BarrierId),
    /// Leader: sends the commit index to this peer now, despite [`Config::piggybacks_commit`]. Ignored if the peer is
    /// up to date or this node is not the leader.
    SendCommitIndex(NodeId),
    /// The result of one of [`Output::loads`]; exactly one per load. May hold fewer records than requested, or none
    /// after a failure.
    Loaded {
        /// As in the [`Load`].
        peer: NodeId,
        /// As in the [`Load`].
        from: Index,
        /// Records `from`, `from + 1`, …
        records: Vec<Record>,
    },
    /// Leader: transfers leadership (Raft thesis §3.10) to the given voter, or else to the first active voter that has
    /// the whole log durably. Proposals are refused meanwhile. Results in [`Event::TransferStarted`], or in
    /// [`Event::TransferFailed`] after an election timeout, and then this node stays leader. Ignored on other nodes and
    /// during a transfer.
    TransferLeadership(Option<NodeId>),
    /// `false` makes the node step down and stop campaigning. `true`, the default, allows it again.
    Eligible(bool),
    /// The driver's result for this record differs from the leader's. Step this right after the output that wrote the
    /// record, and drop that output's `gated` messages. The record is then unacknowledged, so it is truncated as if
    /// lost in transit, and not accepted again unless it commits. A durable record is not truncated.
    Dispute(Index),
    /// The driver has validated all records up to this one. No record commits on this node before that, whatever the
    /// leader's commit index. Also required for this node's own proposals and for [`Durable::tail`].
    Checked(Index),
}

/// The work that one input leaves for the driver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Output {
    /// Number of the group that `writes` and `gated` belong to. `Some` iff one of them is not empty.
    pub group: Option<Group>,
    /// To be written in this order, and made durable.
    pub writes: Vec<Write>,
    /// To be sent at once.
    pub eager: Vec<(NodeId, Message)>,
    /// To be sent once the group is durable.
    pub gated: Vec<(NodeId, Message)>,
    /// Records to be read from the store; each is answered with [`Input::Loaded`].
    pub loads: Vec<Load>,
    /// In order.
    pub events: Vec<Event>,
}

/// A change of durable state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// Replaces term and vote.
    Hard(HardState),
    /// Truncates the log at `from`, then appends `records`.
    Splice {
        /// The first index to remove, and the index of the first record.
        from: Index,
        /// Empty if a disputed record is only removed.
        records: Vec<Record>,
    },
}

/// A request to read committed records that a peer needs and that are no longer cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    /// The peer that needs them.
    pub peer: NodeId,
    /// First index.
    pub from: Index,
    /// Stop before this many bytes of payload, but read at least one record.
    pub bytes_max: usize,
}

/// A notification for the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// These records are committed. They are reported in order, without gaps, exactly once since `open`.
    Committed(Vec<Record>),
    /// A linearizable read may be served from any state that includes `index`.
    ReadReady {
        /// As in [`Input::ReadBarrier`].
        id: BarrierId,
        /// The commit index when the read arrived.
        index: Index,
    },
    /// This node cannot serve the read: it is not the leader, or too many reads are in flight.
    ReadRefused(BarrierId),
    /// The entry was not appended: it is in no log and never will be.
    Refused(Entry),
    /// Role, leader or term has changed.
    Role {
        /// This node's role.
        role: Role,
        /// The leader of `term`, if known.
        leader: Option<NodeId>,
        /// This node's term.
        term: Term,
    },
    /// A message was dropped because it contradicts a safety invariant. Either node's state is corrupt or lost, or the
    /// sender is malicious.
    Impossible {
        /// The sender.
        from: NodeId,
        /// The sender's claim, phrased to follow the word "claimed".
        what: String,
    },
    /// Leader: a quorum disputes this record.
    Contradicted(Index),
    /// Leader: this voter has the whole log and was sent TimeoutNow. Reported once per target. A role change shows
    /// whether it won.
    TransferStarted(NodeId),
    /// Leader: no voter was eligible, or none took over within an election timeout. This node stays leader.
    TransferFailed,
}

/// A node's role in its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// Orders records.
    Leader,
    /// Requests pre-votes or votes, or fetches missing records.
    Candidate,
    /// Follows the leader, if there is one.
    Follower,
}

/// A replica's view of itself and its peers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// This node's role.
    pub role: Role,
    /// The leader of `term`, if known.
    pub leader: Option<NodeId>,
    /// Newest term seen.
    pub term: Term,
    /// The log's last index.
    pub last_index: Index,
    /// The log is durable up to here.
    pub synced: Index,
    /// The commit index.
    pub committed: Index,
    /// The index that would be committed if the driver had validated every record ([`Input::Checked`]).
    pub decided: Index,
    /// This node is the leader, its no-op is committed, and no transfer is in progress.
    pub can_propose: bool,
    /// The record that this node has reported to its leader as disputed. It is not accepted unless it commits.
    pub disputes: Option<Index>,
    /// The slowest recent round trips to the leader. On a leader, those to its slowest active peer.
    pub round_trip_ticks: u32,
    /// The other members that receive records, in ascending order. Only a leader knows more than their ids.
    pub peers: Vec<PeerStatus>,
}

/// Another member as a leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerStatus {
    /// The peer's id.
    pub id: NodeId,
    /// The match index: its durable log equals the leader's up to here.
    pub matched: Index,
    /// Heard from within an election timeout.
    pub active: bool,
    /// The ticks since its last answer, or since it became this leader's peer.
    pub silent_ticks: u64,
    /// As [`Status::disputes`], of that member.
    pub disputes: Option<Index>,
}
