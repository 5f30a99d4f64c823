//! Drives a [`Node`]: the order in which events are stepped and actions are performed, without any I/O of its own.
//!
//! The runtime and the simulator drive their nodes with this same code; they differ in their [`Ports`]. All events that
//! are ready are stepped before the actions are performed, so that requests that arrive together travel together and
//! one sync serves all that waits.
//!
//! It also seals what a node sends to the others, and opens what they send ([`raftbank_channel`]). Small messages for the
//! same peer share a frame: to seal, carry and open one costs more than what stands in it.

use std::collections::{BTreeMap, VecDeque};

use raftbank_api::NodeReply;
use raftbank_channel::{Channels, Identity, Rejected};
pub use raftbank_consensus::Load;
use raftbank_consensus::NodeId;
use raftbank_ledger::Header;
use raftbank_log::Batch;
use raftbank_proofs::encryption_key;

use crate::{Action, Event, LinkChange, Lookup, Node, Notice, Now};

/// The first pause between two attempts to find a session with another node, in heartbeats.
const PAUSE_BEATS: u64 = 5;

/// Messages of so many bytes in all share a frame. Sealed, it is still one that takes all ways.
const SHARED_BYTES_MAX: usize = 440;

/// How a node's run ended by its own decision.
#[derive(Debug, PartialEq, Eq)]
pub struct Ended {
    /// The exit code that the node chose.
    pub exit_code: u8,
    /// Why.
    pub reason: String,
}

/// The world as a node can act on it. None of these waits.
pub trait Ports {
    /// Sends a sealed frame; it may be lost.
    fn send(&mut self, to: NodeId, payload: Vec<u8>);
    /// Sends what was sent before and seems to be lost: on other ways, where there are some.
    fn send_again(&mut self, to: NodeId, payload: Vec<u8>) {
        self.send(to, payload);
    }
    /// For those who look on: what the node says, and the frame in which it is sent; none if there is no session.
    fn says(&mut self, _to: NodeId, _content: &[u8], _sealed: Option<&[u8]>) {}
    /// Queues a write; [`Driver::synced`] is called with the group's number or a later one once it is durable.
    fn persist(&mut self, group: Option<u64>, batch: Batch);
    /// Queues a read, answered by [`Event::Loaded`]. False: it cannot be queued now.
    fn load(&mut self, load: Load) -> bool;
    /// Reads the archive: at once (`Some`), or later, answered by [`Event::Fetched`].
    fn lookup(&mut self, lookup: Lookup) -> Option<Event>;
    /// Answers a client. False: the client is gone.
    fn reply(&mut self, token: u64, reply: NodeReply, last: bool) -> bool;
    /// Searches a nonce: at once (`Some`), or later, answered by [`Event::Mined`].
    fn mine(&mut self, job: u64, header: Header) -> Option<Event>;
    /// The result of this job is no longer wanted.
    fn cancel_mine(&mut self, job: u64);
    /// Answered by [`Event::Gathered`] a moment later, unless the turn has ended by then.
    fn gather(&mut self, turn: u64);
    /// Logs.
    fn notice(&mut self, notice: Notice);
}

/// The working state between a node and its ports.
#[derive(Debug)]
pub struct Driver {
    channels: Channels,
    /// As of which the channels know the others.
    others_version: u64,
    /// Handshakes, to be sent.
    handshakes: Vec<(NodeId, Vec<u8>)>,
    /// Ready to be stepped.
    events: VecDeque<Event>,
    /// To be stepped at the next tick.
    later: Vec<Event>,
    /// To be performed.
    actions: Vec<Action>,
    /// The last group that the node was told to be durable.
    synced: u64,
}

impl Driver {
    /// `opening` are the actions of [`Node::open`], and `seed` is random: nobody else knows it.
    pub fn new(node: &Node, opening: Vec<Action>, seed: [u8; 32], now: Now) -> Self {
        let own = Identity { cluster: node.cx.cluster().0, id: node.cx.id().0, keys: node.decryption_keys() };
        let mut driver = Self {
            channels: Channels::new(own, seed, PAUSE_BEATS * node.cx.heartbeat_ms()),
            others_version: 0,
            handshakes: Vec::new(),
            events: VecDeque::new(),
            later: Vec::new(),
            actions: opening,
            synced: 0,
        };
        driver.meet(node, now);
        driver
    }

    /// The node may talk with others now.
    fn meet(&mut self, node: &Node, now: Now) {
        if self.others_version != node.others_version() {
            self.others_version = node.others_version();
            self.channels.set_keys(node.decryption_keys());
            let peers = node.others().filter_map(|(id, key)| Some((id.0, encryption_key(&key.0)?)));
            self.channels.set_peers(peers, now.mono_ms);
        }
    }

    /// A frame has arrived that is said to come from this node. Returns whether it brings something new.
    pub fn frame(&mut self, from: NodeId, payload: &[u8], now: Now) -> bool {
        let arrival = match self.channels.open(from.0, payload, now.mono_ms) {
            Ok(arrival) => arrival,
            Err(Rejected::UnknownKey) => return false,
            Err(Rejected::Damaged) => {
                self.events.push_back(Event::Damaged { from });
                return false;
            }
        };
        self.handshakes.extend(arrival.reply.map(|reply| (from, reply)));
        if arrival.is_new {
            self.events.push_back(Event::Link(LinkChange::Up(from)));
        }
        let Some(frame) = arrival.said else { return false };
        match unpack(frame) {
            Some(messages) => self.events.extend(messages.into_iter().map(|payload| Event::Frame { from, payload })),
            None => self.events.push_back(Event::Damaged { from }),
        }
        true
    }

    /// For tests: seals what a member that lies wants to say beside its honest process.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn seal(&mut self, to: NodeId, content: &[u8]) -> Option<Vec<u8>> {
        self.channels.seal(to.0, &pack(vec![content.to_vec()]))
    }

    /// Something has happened on the way to the others.
    pub fn link(&mut self, change: LinkChange, now: Now) {
        match change {
            // The node hears of it once there is a session.
            LinkChange::Up(peer) => self.channels.wake(peer.0, now.mono_ms),
            change => self.events.push_back(Event::Link(change)),
        }
    }

    /// Queues an event.
    pub fn push(&mut self, event: Event) {
        self.events.push_back(event);
    }

    /// Queues a tick, and what was put off until then.
    pub fn tick(&mut self, now: Now) {
        let questions = self.channels.tick(now.mono_ms);
        self.handshakes.extend(questions.into_iter().map(|(to, question)| (NodeId(to), question)));
        self.events.push_back(Event::Tick);
        self.events.extend(self.later.drain(..));
    }

    /// Tells the node that all groups up to this one are durable.
    pub fn synced(&mut self, durable: u64) {
        while self.synced < durable {
            self.synced += 1;
            self.events.push_back(Event::Synced { group: self.synced });
        }
    }

    /// True if there is nothing to step.
    pub fn is_idle(&self) -> bool {
        self.events.is_empty()
    }

    /// So many of the next ticks may be held back until something else happens: see [`Node::quiet_ticks`].
    pub fn quiet_ticks(&self, node: &Node) -> u32 {
        let is_idle = self.events.is_empty() && self.later.is_empty();
        if is_idle && self.actions.is_empty() && self.handshakes.is_empty() { node.quiet_ticks() } else { 0 }
    }

    /// Steps all events that are queued; `now` reads the clocks for each.
    pub fn step(&mut self, node: &mut Node, mut now: impl FnMut() -> Now) {
        while let Some(event) = self.events.pop_front() {
            let more = !self.events.is_empty();
            self.actions.extend(node.step_in_turn(now(), event, more));
        }
        self.meet(node, now());
    }

    /// Performs all actions, in order. `Some`: the node has stopped, and nothing after that is performed.
    pub fn perform(&mut self, ports: &mut impl Ports) -> Option<Ended> {
        for (to, handshake) in self.handshakes.drain(..) {
            ports.send(to, handshake);
        }
        let mut ended = None;
        let mut shared: BTreeMap<NodeId, Vec<Vec<u8>>> = BTreeMap::new();
        for action in std::mem::take(&mut self.actions) {
            match action {
                Action::Send { to, payload, again } => {
                    let others = shared.entry(to).or_default();
                    let bytes: usize = others.iter().map(Vec::len).sum();
                    if bytes + payload.len() > SHARED_BYTES_MAX {
                        let before = std::mem::take(others);
                        self.send(to, before, false, ports);
                    }
                    if payload.len() > SHARED_BYTES_MAX {
                        self.send(to, vec![payload], again, ports);
                    } else {
                        others.push(payload);
                    }
                }
                Action::Persist { group, batch } => ports.persist(group, batch),
                Action::Load { peer, from, bytes_max } => {
                    if !ports.load(Load { peer, from, bytes_max }) {
                        self.later.push(Event::Loaded { peer, from, records: Vec::new() });
                    }
                }
                Action::Reply { token, reply, last } => {
                    if !ports.reply(token, reply, last) && !last {
                        self.events.push_back(Event::ApiGone { token });
                    }
                }
                Action::Lookup(lookup) => self.events.extend(ports.lookup(lookup)),
                Action::Mine { job, header } => self.events.extend(ports.mine(job, header)),
                Action::CancelMine { job } => ports.cancel_mine(job),
                Action::Gather { turn } => ports.gather(turn),
                Action::Notice(notice) => ports.notice(notice),
                Action::Stop { exit_code, reason } => {
                    ended = Some(Ended { exit_code, reason });
                    break;
                }
            }
        }
        shared.into_iter().for_each(|(to, messages)| self.send(to, messages, false, ports));
        ended
    }

    /// Sends messages in one frame.
    fn send(&mut self, to: NodeId, messages: Vec<Vec<u8>>, again: bool, ports: &mut impl Ports) {
        if messages.is_empty() {
            return;
        }
        let packed = pack(messages);
        let sealed = self.channels.seal(to.0, &packed);
        parts(&packed).into_iter().flatten().for_each(|message| ports.says(to, message, sealed.as_deref()));
        match sealed {
            Some(sealed) if again => ports.send_again(to, sealed),
            Some(sealed) => ports.send(to, sealed),
            None => {}
        }
    }
}

/// Messages one behind the other, then the lengths of all but the first, then how many those are.
fn pack(messages: Vec<Vec<u8>>) -> Vec<u8> {
    let mut messages = messages.into_iter();
    let mut packed = messages.next().unwrap_or_default();
    let mut lengths = Vec::new();
    for message in messages {
        packed.extend_from_slice(&message);
        lengths.extend_from_slice(&u16::try_from(message.len()).expect("it is small").to_be_bytes());
    }
    let more = u8::try_from(lengths.len() / 2).expect("they are few");
    packed.append(&mut lengths);
    packed.push(more);
    packed
}

/// The messages in a frame; `None` if nobody packs like that.
fn parts(packed: &[u8]) -> Option<Vec<&[u8]>> {
    let (more, rest) = packed.split_last()?;
    let (mut messages, lengths) = rest.split_at_checked(rest.len().checked_sub(2 * usize::from(*more))?)?;
    let mut parts = Vec::with_capacity(1 + usize::from(*more));
    for length in lengths.rchunks_exact(2) {
        let length = usize::from(u16::from_be_bytes([length[0], length[1]]));
        let message;
        (messages, message) = messages.split_at_checked(messages.len().checked_sub(length)?)?;
        parts.push(message);
    }
    parts.push(messages);
    parts.reverse();
    Some(parts)
}

/// The same, without a copy where there is only one.
fn unpack(mut packed: Vec<u8>) -> Option<Vec<Vec<u8>>> {
    if packed.pop_if(|more| *more == 0).is_some() {
        return Some(vec![packed]);
    }
    Some(parts(&packed)?.into_iter().map(<[u8]>::to_vec).collect())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn messages_that_share_a_frame_come_out_as_they_were() {
        for lengths in [&[0][..], &[5], &[70_000], &[1, 2, 3], &[440, 0, 0], &[0, 0]] {
            let messages: Vec<Vec<u8>> = lengths.iter().map(|length| vec![*length as u8; *length]).collect();
            assert_eq!(unpack(pack(messages.clone())), Some(messages));
        }
        for wrong in [&[][..], &[1], &[0, 1], &[7, 0, 9, 1], &[0, 0, 0, 0, 200]] {
            assert_eq!(unpack(wrong.to_vec()), None, "{wrong:?}");
        }
    }
}
