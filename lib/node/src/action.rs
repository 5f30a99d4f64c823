//! The outputs of a [`Node`](crate::Node).

use std::time::Duration;

use raftbank_api::NodeReply;
use raftbank_consensus::{NodeId, Role, Term};
use raftbank_ledger::{Account, AccountState, Balance, Hash, Header, Money, RequestId};
use raftbank_log::Batch;

/// A list of actions keeps room for this many between steps. A burst does not hold its memory for good.
pub(crate) const ACTIONS_KEPT: usize = 256;

/// An effect for the runtime to perform. Actions must be performed in order.
#[derive(Debug)]
pub enum Action {
    /// Encrypt a message and send it to a peer. It may be lost.
    Send {
        /// The peer.
        to: NodeId,
        /// Further peers that get the same message.
        also: Vec<NodeId>,
        /// An encoded [`Envelope`](crate::message::Envelope).
        payload: Vec<u8>,
        /// Whether this is a retransmission, for which another relay may be better.
        again: bool,
    },
    /// Write `batch` to the store. With a `group`, sync it and report `Event::Synced`.
    Persist {
        /// Numbered 1, 2, 3…; `None` if the write needs no fsync.
        group: Option<u64>,
        /// The writes.
        batch: Batch,
    },
    /// Report `Event::WindowExpired` after `length`, and after the earlier actions have taken effect. The timer may be
    /// dropped once [`Node::open_window`](crate::Node::open_window) no longer returns this window.
    OpenWindow {
        /// The window's number.
        window: u64,
        /// How long the next block waits for more requests. May be zero.
        length: Duration,
    },
    /// Read records from the store and report `Event::Loaded`.
    Load {
        /// The peer that needs them.
        peer: NodeId,
        /// The first index.
        from: u64,
        /// Stop after this many bytes (at least one record is returned).
        bytes_max: usize,
    },
    /// Read an old root of the log tree from the store and report `Event::RootRead`.
    ReadRoot {
        /// The peer whose report waits for it.
        peer: NodeId,
        /// The number of blocks under the root.
        size: u64,
    },
    /// Look up ids in the archive and report `Event::Fetched`. If that fails, the process must exit: a missing id would
    /// be taken for a new one.
    Lookup(Lookup),
    /// Respond to a client.
    Reply {
        /// The token of its request.
        token: u64,
        /// The response.
        reply: NodeReply,
        /// Whether this is the final response for the token.
        last: bool,
    },
    /// Search for a nonce, starting at `header.nonce`, and report `Event::Mined`.
    Mine {
        /// The job's number.
        job: u64,
        /// The header to be mined.
        header: Header,
    },
    /// Abandon a search for a nonce.
    CancelMine {
        /// The job's number.
        job: u64,
    },
    /// Log something.
    Notice(Notice),
    /// Exit the process. No later action may be performed.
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
    /// The lookup's number, to be repeated in its result.
    pub job: u64,
    /// The request ids.
    pub ids: Vec<RequestId>,
    /// Whether a block waits for it. If so, it must not queue behind client reads.
    pub is_urgent: bool,
}

/// An event for the log.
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
    /// This leader has told a member to take over, on shutdown or at a client's request.
    TransferringLeadership {
        /// The successor.
        to: NodeId,
    },
    /// A client has received its response. Emitted only with [`Node::set_verbose`](crate::Node::set_verbose), and
    /// only after the response, so that a blocked log cannot delay an accepted request.
    Responded {
        /// The verb, and the request's id or subject.
        what: String,
        /// The leader to which it was forwarded.
        forwarded_to: Option<NodeId>,
        /// How long the client waited.
        waited_ms: u64,
    },
    /// A client is about to be told `duplicate`, although an earlier attempt by this node may have recorded its
    /// request.
    PossibleDuplicate {
        /// Identifies the client's request.
        token: u64,
    },
    /// A block was committed and applied.
    Committed {
        /// Its height.
        height: u64,
        /// Its hash.
        hash: Hash,
        /// The number of requests in it.
        requests: usize,
        /// The accounts it changed, sorted by name, with the previous balance (`None` if just opened) and the new
        /// state. Empty unless [`Node::set_verbose`](crate::Node::set_verbose) or a watcher asks for them.
        balances: Vec<(Account, Option<Balance>, AccountState)>,
        /// The payer, payee and amount of its movements. Empty without [`Node::set_verbose`](crate::Node::set_verbose).
        payments: Vec<(Account, Account, Money)>,
    },
    /// A warning for the operator.
    Warning(String),
    /// A warning about the node's or the cluster's health.
    Finding {
        /// What is wrong.
        text: String,
        /// What to do about it.
        remedy: String,
    },
    /// Information for the operator.
    Info(String),
}
