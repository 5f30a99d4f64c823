//! [`Ports`] that record a node's effects instead of performing them.

use std::collections::VecDeque;

use std::time::Duration;

use raftbank_api::NodeReply;
use raftbank_consensus::NodeId;
use raftbank_ledger::Header;
use raftbank_log::Batch;

use crate::action::{Lookup, Notice};
use crate::driver::{Load, Ports};
use crate::event::Event;

/// Something that a node has requested, other than a write.
#[derive(Debug)]
pub enum Effect {
    /// An encrypted frame for a peer.
    Frame(NodeId, Vec<u8>),
    /// A message for a peer, before encryption. Recorded only with [`Outbox::records_plaintext`].
    Message(NodeId, Vec<u8>),
    /// A read of the log.
    Load(Load),
    /// A read of the log tree's root at a size, for a peer.
    ReadRoot(NodeId, u64),
    /// A read of the archive.
    Lookup(Lookup),
    /// A response to a client.
    Reply {
        /// The token of its request.
        token: u64,
        /// The response.
        reply: NodeReply,
        /// Whether it is the final one for the token.
        last: bool,
        /// How many of the queued writes preceded it.
        writes: usize,
    },
    /// A mining job.
    Mine(u64, Header),
    /// The end of a mining job.
    CancelMine(u64),
    /// The timer of a window, for which the next block waits.
    OpenWindow(u64),
    /// A line for the log.
    Notice(Notice),
}

/// A node's effects and writes, in order.
#[derive(Debug)]
pub struct Outbox {
    /// The effects that the harness has yet to handle.
    pub effects: Vec<Effect>,
    /// Whether to record [`Effect::Message`], which costs an allocation per message.
    pub records_plaintext: bool,
    /// The most loads in flight. Further ones are refused, as by the daemon's queue.
    pub loads_max: usize,
    pub(super) loads: usize,
    /// The writes that the store has not received yet, with their groups.
    pub(super) writes: VecDeque<(Option<u64>, Batch)>,
}

impl Default for Outbox {
    fn default() -> Self {
        Self { effects: Vec::new(), records_plaintext: true, loads_max: usize::MAX, loads: 0, writes: VecDeque::new() }
    }
}

impl Ports for Outbox {
    fn send(&mut self, to: NodeId, payload: Vec<u8>) {
        self.effects.push(Effect::Frame(to, payload));
    }

    fn trace(&mut self, to: NodeId, content: &[u8], _: Option<&[u8]>) {
        if self.records_plaintext {
            self.effects.push(Effect::Message(to, content.to_vec()));
        }
    }

    fn persist(&mut self, group: Option<u64>, batch: Batch) {
        self.writes.push_back((group, batch));
    }

    fn load(&mut self, load: Load) -> bool {
        let has_room = self.loads < self.loads_max;
        if has_room {
            self.loads += 1;
            self.effects.push(Effect::Load(load));
        }
        has_room
    }

    fn read_root(&mut self, peer: NodeId, size: u64) -> bool {
        self.effects.push(Effect::ReadRoot(peer, size));
        true
    }

    fn lookup(&mut self, lookup: Lookup) -> Option<Event> {
        self.effects.push(Effect::Lookup(lookup));
        None
    }

    fn reply(&mut self, token: u64, reply: NodeReply, last: bool) -> bool {
        self.effects.push(Effect::Reply { token, reply, last, writes: self.writes.len() });
        true
    }

    fn mine(&mut self, job: u64, header: Header) -> Option<Event> {
        self.effects.push(Effect::Mine(job, header));
        None
    }

    fn cancel_mine(&mut self, job: u64) {
        self.effects.push(Effect::CancelMine(job));
    }

    fn open_window(&mut self, window: u64, _length: Duration) {
        self.effects.push(Effect::OpenWindow(window));
    }

    fn notice(&mut self, notice: Notice) {
        self.effects.push(Effect::Notice(notice));
    }
}
