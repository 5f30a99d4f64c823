//! What can happen in a simulated bank.

use std::rc::Rc;

use raftbank_api::{NodeReply, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_ledger::Fetched;
use raftbank_node::LinkChange;
use raftbank_node::driver::Load;

/// Something that will happen.
#[derive(Debug)]
pub enum Event {
    Tick {
        node: NodeId,
        epoch: u64,
    },
    /// The process has time for what is queued.
    Turn {
        node: NodeId,
        epoch: u64,
    },
    /// The liar says something.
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
    /// The machine's archive takes more blocks.
    Flush {
        node: NodeId,
        epoch: u64,
    },
    /// The node learns of that.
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
    /// A node's short wait is over.
    Gathered {
        node: NodeId,
        epoch: u64,
        turn: u64,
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
    Api {
        node: NodeId,
        epoch: u64,
        client: usize,
        copy: u64,
        request: NodeRequest,
    },
    ApiGone {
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
    /// Somebody looks after the members.
    Operator,
    /// A machine is switched off for good.
    Retire(NodeId),
    /// A client does its next thing.
    Client(usize),
    /// A client tries to reach its node again.
    Reconnect {
        client: usize,
        command: u64,
    },
    /// A client is answered.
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
    /// A client gives up.
    Deadline {
        client: usize,
        command: u64,
    },
    Fault,
}
