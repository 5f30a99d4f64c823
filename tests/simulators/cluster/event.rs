//! The events of the cluster simulator.

use std::rc::Rc;

use raftbank_api::{NodeReply, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_ledger::Fetched;
use raftbank_node::LinkChange;
use raftbank_node::driver::Load;
use raftbank_node::relay_list::Known;

use super::pipeline::Strike;

/// A scheduled event.
#[derive(Debug)]
pub enum Event {
    Tick {
        node: NodeId,
        epoch: u64,
    },
    /// The process handles its queued input.
    Turn {
        node: NodeId,
        epoch: u64,
    },
    /// The Byzantine member forges a message.
    Lie,
    Frame {
        to: NodeId,
        from: NodeId,
        payload: Rc<Vec<u8>>,
    },
    SyncDone {
        node: NodeId,
        epoch: u64,
    },
    MarkDue {
        node: NodeId,
        epoch: u64,
    },
    Loaded {
        node: NodeId,
        epoch: u64,
        load: Load,
    },
    RootRead {
        node: NodeId,
        epoch: u64,
        peer: NodeId,
        size: u64,
    },
    /// The machine's archive takes more blocks.
    Flush {
        node: NodeId,
        epoch: u64,
    },
    /// The node learns of a flush.
    Archived {
        node: NodeId,
        epoch: u64,
        height: u64,
    },
    Fetched {
        node: NodeId,
        epoch: u64,
        job: u64,
        fetched: Fetched,
    },
    LookupFailed {
        node: NodeId,
        epoch: u64,
    },
    /// A read by id arrives.
    Query {
        node: NodeId,
        epoch: u64,
        request: NodeRequest,
    },
    Mined {
        node: NodeId,
        epoch: u64,
        job: u64,
        nonce: Option<u64>,
    },
    /// A node's group-commit window closes.
    WindowExpired {
        node: NodeId,
        epoch: u64,
        window: u64,
    },
    Link {
        node: NodeId,
        epoch: u64,
        change: LinkChange,
    },
    /// The process reaches a relay.
    Connect {
        node: NodeId,
        epoch: u64,
        relay: usize,
    },
    Request {
        node: NodeId,
        epoch: u64,
        client: usize,
        copy: u64,
        request: NodeRequest,
    },
    ClientGone {
        node: NodeId,
        epoch: u64,
        token: u64,
    },
    Terminate {
        node: NodeId,
        epoch: u64,
    },
    Resume {
        node: NodeId,
        epoch: u64,
    },
    Start(NodeId),
    RelayUp(usize),
    /// The operator changes the relay list.
    SetRelays,
    /// A write of the relay list ends.
    RelaysStored {
        node: NodeId,
        epoch: u64,
        known: Box<Known>,
    },
    /// The operator acts.
    Operator,
    /// A secret is revoked or used.
    Secret,
    /// The time zone is changed.
    TimeZone,
    /// A machine is decommissioned.
    Retire(NodeId),
    /// A client acts.
    Client(usize),
    /// A client retries its connection.
    Reconnect {
        client: usize,
        command: u64,
    },
    /// A reply reaches a client.
    Answer {
        client: usize,
        copy: u64,
        node: NodeId,
        reply: NodeReply,
    },
    /// A client's connection breaks.
    Broken {
        client: usize,
        copy: u64,
    },
    /// A client's command times out.
    Deadline {
        client: usize,
        command: u64,
    },
    Fault,
    /// A directed fault hits a leader.
    Strike {
        leader: NodeId,
        strike: Strike,
        lasts_us: u64,
    },
    /// All cut links open.
    Heal,
    /// A few contests begin.
    Burst,
    /// One of them begins.
    Contest,
}
