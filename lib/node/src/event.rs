//! The inputs of a [`Node`](crate::Node).

use raftbank_api::fencing::{FencedNode, Incumbent};
use raftbank_api::relay_list::RelayReport;
use raftbank_api::{NodeRequest, RelayConnection};
use raftbank_consensus::{NodeId, Record};
use raftbank_ledger::{Fetched, Hash};

/// The time of an event. The monotonic clock drives every deadline. The wall clock only stamps blocks and is compared
/// with the peers' clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Milliseconds of a monotonic clock with any origin.
    pub mono_ms: u64,
    /// Milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// A change in connectivity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkChange {
    /// The current state of all relay connections.
    Relays(Vec<RelayConnection>),
    /// A peer is reachable again. Recent messages to it may have been lost.
    Up(NodeId),
    /// A peer no longer shares a relay with this node.
    Down(NodeId),
    /// What to tell the peers about the relays from now on.
    Report(RelayReport),
}

/// An input to the node.
#[derive(Debug)]
pub enum Event {
    /// `tick_ms` have passed.
    Tick,
    /// This many ticks were skipped: see [`crate::ticker`].
    TicksSkipped(u32),
    /// A decrypted message from a peer, not yet validated.
    Frame {
        /// The sender.
        from: NodeId,
        /// An encoded [`Envelope`](crate::message::Envelope).
        payload: Vec<u8>,
    },
    /// A frame was dropped because it was corrupted or forged.
    CorruptFrame {
        /// The claimed sender.
        from: NodeId,
    },
    /// Connectivity changed.
    Link(LinkChange),
    /// A relay has refused this node, because another live process serves as its member.
    Incumbent(Incumbent),
    /// A relay reports a fenced copy of a member.
    Fenced(FencedNode),
    /// A relay has refused a node that uses this protocol version.
    OtherVersion(u16),
    /// A client request. The node responds with one or more `Action::Reply` that carry the same token.
    Request {
        /// Chosen by the runtime, and never reused.
        token: u64,
        /// The request. The runtime itself serves those for the daemon, and the reads that are not of the state.
        request: NodeRequest,
    },
    /// A client has disconnected.
    ClientGone {
        /// The token of its request.
        token: u64,
    },
    /// This `Action::Persist` group and all earlier ones are durable.
    Synced {
        /// The group's number.
        group: u64,
    },
    /// The store is still in one call. The node times the syncs that it waits for itself, but sees no other call.
    StoreBusy {
        /// How long the call has taken so far.
        age_ms: u64,
    },
    /// The disk has become too full for this node to go on or to restart, or has space again. If a probe's write finds
    /// that, this event precedes its `Synced`.
    DiskSpace {
        /// Whether space is lacking now.
        is_out_of_space: bool,
        /// Whether it has so little that its operator should act.
        is_short: bool,
    },
    /// The result of `Action::Load`.
    Loaded {
        /// The peer that needs the records.
        peer: NodeId,
        /// The first index requested.
        from: u64,
        /// Consecutive records starting at `from`; empty if they could not be read.
        records: Vec<Record>,
    },
    /// The result of `Action::ReadRoot`.
    RootRead {
        /// The peer whose report waits for it.
        peer: NodeId,
        /// The size that was requested.
        size: u64,
        /// The root; `None` if it cannot be read now.
        root: Option<Hash>,
    },
    /// The result of `Action::Lookup`.
    Fetched {
        /// The lookup's number.
        job: u64,
        /// The archive's entries for the ids.
        fetched: Fetched,
    },
    /// The archive holds the blocks up to this height, and every later lookup reflects them. The node may evict them.
    Archived {
        /// The height of an applied block.
        height: u64,
    },
    /// The result of `Action::Mine`.
    Mined {
        /// The job's number.
        job: u64,
        /// The nonce; `None` if the search ended without one.
        nonce: Option<u64>,
    },
    /// The window opened by `Action::OpenWindow` has expired.
    WindowExpired {
        /// The window's number.
        window: u64,
    },
    /// Shut down gracefully: finish the blocks in flight, transfer leadership and respond to this node's clients.
    /// `Action::Stop` with exit code 0 follows within two seconds.
    Shutdown,
}
