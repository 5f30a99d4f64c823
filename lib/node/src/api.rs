//! What goes into a [`Node`](super::Node) and what comes out of it.

use raftbank_api::{NodeReply, NodeRequest, OldClient, RelayConnection};
use raftbank_consensus::{NodeId, Record, Role, Term, Timers};
use raftbank_ledger::{Account, AccountState, Balance, Fetched, Hash, Header, Members, NodeName, RequestId, Seed};
use raftbank_log::Batch;
use raftbank_proofs::SignerKey;

/// The time at which an event happens. `mono_ms` never goes back and drives every deadline; `wall_ms` (Unix time) only
/// stamps blocks and is compared with the peers' clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Milliseconds of a monotonic clock with any origin.
    pub mono_ms: u64,
    /// Milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// What a node is told once, at start.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// This node's number.
    pub id: NodeId,
    /// Its name.
    pub name: NodeName,
    /// The members that it was told of when it joined. Until its own chain has come so far, it talks with these.
    pub joined: Option<Members>,
    /// Random, another one at each start: seeds the election time-outs, and names this process in calls to peers.
    pub seed: u64,
    /// Random, another one at each start, and never disclosed: the seeds that blind this node's blocks derive from it.
    pub secret: Seed,
    /// Length of one [`Event::Tick`], in milliseconds.
    pub tick_ms: u64,
    /// Consensus timers, in ticks.
    pub timers: Timers,
    /// Most requests in one block.
    pub batch_requests_max: usize,
    /// Most bytes of requests in one block.
    pub batch_bytes_max: usize,
    /// The random number that this data folder was born with.
    pub incarnation: u64,
    /// Nonces tried at once, without the detour over [`Action::Mine`].
    pub nonces_inline: u64,
    /// A leader executes its next block while the last one is on its way, if so many requests wait for it. With fewer it is
    /// better to wait for more.
    pub ahead_requests_min: usize,
    /// The next block waits a moment for the next requests of clients that were answered just now, if they and the calls that
    /// wait already are so many or more.
    pub gather_calls_min: usize,
    /// What this node signs heads of the log tree with: the key that the members know, and perhaps the one before or after
    /// it.
    pub signers: Vec<SignerKey>,
    /// How often a leader lets a new head be signed, in milliseconds; 0: never.
    pub checkpoint_ms: u64,
    /// Name and version, for `status`.
    pub software: String,
    /// The highest feature level that this node supports: [`raftbank_ledger::LEVEL_MAX`], except where a simulation plays
    /// an older binary.
    pub level_max: u32,
}

/// Something that happened on the way to the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkChange {
    /// This is how this node's connections to the relays are now.
    Relays(Vec<RelayConnection>),
    /// There is a way to a peer again: what was sent to it lately may be lost.
    Up(NodeId),
    /// A peer is connected to no relay that this node is connected to.
    Down(NodeId),
}

/// What can happen to a node.
#[derive(Debug)]
pub enum Event {
    /// `tick_ms` have passed.
    Tick,
    /// A frame from a peer, not yet checked.
    Frame {
        /// Who sent it.
        from: NodeId,
        /// The frame's bytes.
        payload: Vec<u8>,
    },
    /// A frame that is said to be of this peer was changed on its way, or made by somebody else. It was dropped.
    Damaged {
        /// The peer.
        from: NodeId,
    },
    /// The relay link changed.
    Link(LinkChange),
    /// A client asks. Answered by one or more [`Action::Reply`] with the same token.
    Api {
        /// Chosen by the runtime, never used twice.
        token: u64,
        /// The request. What is read from the store is not the node's to answer.
        request: NodeRequest,
    },
    /// The client that asked under this token is gone.
    ApiGone {
        /// The token of its request.
        token: u64,
    },
    /// These are now the clients of this node's socket that support a lower feature level than it does.
    OldClients(Vec<OldClient>),
    /// This [`Action::Persist`] group and all before it are durable.
    Synced {
        /// The group's number.
        group: u64,
    },
    /// The answer to [`Action::Load`]; empty if the records could not be read.
    Loaded {
        /// As asked.
        peer: NodeId,
        /// As asked.
        from: u64,
        /// Consecutive records from `from` on.
        records: Vec<Record>,
    },
    /// The answer to [`Action::Lookup`].
    Fetched {
        /// As asked.
        job: u64,
        /// What the archive holds under the ids.
        fetched: Fetched,
    },
    /// The archive holds the blocks up to this height, and every later lookup reflects them. The node may evict them.
    Archived {
        /// The height of an applied block.
        height: u64,
    },
    /// The answer to [`Action::Mine`].
    Mined {
        /// As asked.
        job: u64,
        /// The nonce; `None` if the search ended without one.
        nonce: Option<u64>,
    },
    /// The time of [`Action::Gather`] is over.
    Gathered {
        /// As asked.
        turn: u64,
    },
    /// Stop cleanly: finish the block in flight, hand the leadership over, see this node's clients answered, then
    /// [`Action::Stop`] with exit code 0; within two seconds.
    Shutdown,
}

/// What the runtime has to do, in this order.
#[derive(Debug)]
pub enum Action {
    /// Seal a frame and send it to a peer. It may be lost.
    Send {
        /// The peer.
        to: NodeId,
        /// The frame's bytes.
        payload: Vec<u8>,
        /// The same was sent before, and seems to be lost: another way may be better.
        again: bool,
    },
    /// Write `batch` to the store. With a `group` the store must be synced, and [`Event::Synced`] is expected;
    /// without one the write needs no sync. Writes happen in the order of the actions.
    Persist {
        /// Numbered 1, 2, 3…; `None`: no sync needed.
        group: Option<u64>,
        /// What to write.
        batch: Batch,
    },
    /// Answer with [`Event::Gathered`] after [`GATHER_WINDOW`](super::GATHER_WINDOW). Needs no answer once another turn
    /// is asked for, or [`Node::gathering`](super::Node::gathering) names none.
    Gather {
        /// To be repeated in the answer.
        turn: u64,
    },
    /// Read records from the store and answer with [`Event::Loaded`].
    Load {
        /// For whom, to be repeated in the answer.
        peer: NodeId,
        /// First index.
        from: u64,
        /// Stop after this many bytes (at least one record is returned).
        bytes_max: usize,
    },
    /// Look these ids up in the archive and answer with [`Event::Fetched`]. If that fails the process must end, because a
    /// missing id would read as a new one.
    Lookup(Lookup),
    /// Answer a client.
    Reply {
        /// The token of its request.
        token: u64,
        /// The answer.
        reply: NodeReply,
        /// Nothing more will follow for this token.
        last: bool,
    },
    /// Search a nonce, starting at `header.nonce`.
    Mine {
        /// To be repeated in the answer.
        job: u64,
        /// The header to be mined.
        header: Header,
    },
    /// The result of this job is no longer wanted.
    CancelMine {
        /// The job.
        job: u64,
    },
    /// Something worth logging.
    Notice(Notice),
    /// End the process with this exit code. Nothing after this action may be performed.
    Stop {
        /// An exit code: 0, 1 or 6 (docs/reference/exit-codes.md).
        exit_code: u8,
        /// For the log and for systemd's status line.
        reason: String,
    },
}

/// A read of the archive.
#[derive(Debug)]
pub struct Lookup {
    /// To be repeated in the answer.
    pub job: u64,
    /// The request ids.
    pub ids: Vec<RequestId>,
    /// A block waits for it, so it must not queue behind the reads of clients.
    pub is_urgent: bool,
}

/// Something worth logging.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The role, the leader or the term changed.
    Role {
        /// The new role.
        role: Role,
        /// The leader, if known.
        leader: Option<NodeId>,
        /// The term.
        term: Term,
    },
    /// This node leads, and stops, or a client wants another leader: this member was told to take over.
    HandingOver {
        /// The successor.
        to: NodeId,
    },
    /// A client of this node has its answer. Only with [`Node::tell_details`](super::Node::tell_details), and not before: a
    /// log that hangs must hold up nobody who has been taken in.
    Answered {
        /// Verb, and id or name.
        what: String,
        /// The leader that it was sent to.
        forwarded_to: Option<NodeId>,
        /// How long the client has waited, in milliseconds.
        waited_ms: u64,
    },
    /// A block was committed and applied.
    Committed {
        /// Its height.
        height: u64,
        /// Its hash.
        hash: Hash,
        /// Number of requests in it.
        requests: usize,
        /// Accounts it changed, with the balance before (`None`: just opened) and the account after, by name. Empty unless somebody
        /// wants them ([`Node::tell_details`](super::Node::tell_details)).
        balances: Vec<(Account, Option<Balance>, AccountState)>,
    },
    /// Something an operator should know.
    Warning(String),
    /// Something an operator may like to know.
    Info(String),
}
