//! The order in which a [`Node`]'s events are handled and its actions performed, without any I/O.
//!
//! The daemon and the simulator share this code and differ only in their [`Ports`]. All ready events are handled before
//! any action is performed, so requests that arrive together share a block and an fsync. The exception is a
//! burst of costly requests: clients get a time slice in each step, and the rest of their events form a backlog, which
//! ticks and peers' messages overtake. Otherwise the burst would hold up heartbeats, and cause an election.
//!
//! The driver also encrypts and decrypts peer messages ([`raftbank_channel`]). Small messages to the same peer share a
//! frame, whose overhead would otherwise exceed their size.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raftbank_api::NodeReply;
use raftbank_channel::{Channels, Identity, Rejected};
use raftbank_consensus::NodeId;
use raftbank_ledger::Header;
use raftbank_log::Batch;
use raftbank_proofs::encryption_key;

use crate::action::{ACTIONS_KEPT, Action, Lookup, Notice};
use crate::event::{Event, LinkChange, Now};
use crate::node::Node;

pub use raftbank_consensus::Load;

/// The time after which a step leaves clients' events to the next. It is half of the default tick.
pub const CLIENT_SLICE_MS: u64 = 5;

/// The initial delay between handshake attempts.
const HANDSHAKE_RETRY_HEARTBEATS: u64 = 5;

/// Messages share a frame up to this total size. Encrypted, such a frame is still small enough to go through all
/// relays.
const SHARED_BYTES_MAX: usize = 440;

/// A node's own decision to exit.
#[derive(Debug, PartialEq, Eq)]
pub struct NodeExit {
    /// The exit code.
    pub exit_code: u8,
    /// The reason, for the log.
    pub reason: String,
}

/// The effects that a node can have. No method may block.
pub trait Ports {
    /// Sends an encrypted frame, which may be lost.
    fn send(&mut self, to: NodeId, payload: Vec<u8>);
    /// Retransmits a frame, through other relays if there are any.
    fn send_again(&mut self, to: NodeId, payload: Vec<u8>) {
        self.send(to, payload);
    }
    /// Observes an outgoing message and its encrypted frame, which is `None` without a session.
    fn trace(&mut self, _to: NodeId, _content: &[u8], _sealed: Option<&[u8]>) {}
    /// Queues a write. Once it is durable, call [`Driver::synced`] with its group or a later one.
    fn persist(&mut self, group: Option<u64>, batch: Batch);
    /// Queues a read that ends in [`Event::Loaded`]. Returns false if it cannot be queued now.
    fn load(&mut self, load: Load) -> bool;
    /// Queues a read that ends in [`Event::RootRead`]. Returns false if it cannot be queued now.
    fn read_root(&mut self, peer: NodeId, size: u64) -> bool;
    /// Reads the archive. Returns the [`Event::Fetched`], or delivers it later.
    fn lookup(&mut self, lookup: Lookup) -> Option<Event>;
    /// Responds to a client. Returns false if the client has disconnected.
    fn reply(&mut self, token: u64, reply: NodeReply, last: bool) -> bool;
    /// Searches for a nonce. Returns the [`Event::Mined`], or delivers it later.
    fn mine(&mut self, job: u64, header: Header) -> Option<Event>;
    /// Abandons a search for a nonce.
    fn cancel_mine(&mut self, job: u64);
    /// Starts the timer of a window, which ends in [`Event::WindowExpired`] unless the window closes first.
    fn open_window(&mut self, window: u64, length: Duration);
    /// Logs a notice.
    fn notice(&mut self, notice: Notice);
}

/// The queues and encrypted channels between a node and its ports.
#[derive(Debug)]
pub struct Driver {
    channels: Channels,
    /// The version of the peer list that the channels have.
    others_version: u64,
    /// Outgoing handshake frames.
    handshakes: Vec<(NodeId, Vec<u8>)>,
    events: VecDeque<Event>,
    /// Clients' events that the last step had no time for, oldest first.
    backlog: VecDeque<Event>,
    /// Whether the last step left the node paused, so that the backlog must wait.
    is_paused: bool,
    /// Events to handle at the next tick.
    after_tick: Vec<Event>,
    actions: Vec<Action>,
    /// The last group reported to the node as durable.
    synced: u64,
}

impl Driver {
    /// Takes the `opening` actions of [`Node::open`], and a random, secret `seed`.
    pub fn new(node: &Node, opening: Vec<Action>, seed: [u8; 32], now: Now) -> Self {
        let own = Identity { cluster: node.cx.cluster().0, id: node.cx.id().0, keys: node.decryption_keys() };
        let mut driver = Self {
            channels: Channels::new(own, seed, HANDSHAKE_RETRY_HEARTBEATS * node.cx.heartbeat_ms()),
            others_version: 0,
            handshakes: Vec::new(),
            events: VecDeque::new(),
            backlog: VecDeque::new(),
            is_paused: false,
            after_tick: Vec::new(),
            actions: opening,
            synced: 0,
        };
        driver.update_peers(node, now);
        driver
    }

    /// Updates the channels if the node's peers or keys have changed.
    fn update_peers(&mut self, node: &Node, now: Now) {
        if self.others_version != node.others_version() {
            self.others_version = node.others_version();
            self.channels.set_keys(node.decryption_keys());
            let peers = node.others().filter_map(|(id, key)| Some((id.0, encryption_key(&key.0)?)));
            self.channels.set_peers(peers, now.mono_ms);
        }
    }

    /// Decrypts a frame and queues its messages. Returns whether it carried new content.
    pub fn frame(&mut self, from: NodeId, payload: &[u8], now: Now) -> bool {
        let arrival = match self.channels.open(from.0, payload, now.mono_ms) {
            Ok(arrival) => arrival,
            Err(Rejected::UnknownKey) => return false,
            Err(Rejected::Damaged) => {
                self.events.push_back(Event::CorruptFrame { from });
                return false;
            }
        };
        self.handshakes.extend(arrival.reply.map(|reply| (from, reply)));
        if arrival.is_new {
            self.events.push_back(Event::Link(LinkChange::Up(from)));
        }
        let Some(frame) = arrival.payload else { return false };
        match unpack(frame) {
            Some(messages) => self.events.extend(messages.into_iter().map(|payload| Event::Frame { from, payload })),
            None => self.events.push_back(Event::CorruptFrame { from }),
        }
        true
    }

    /// Encrypts an arbitrary message, for tests that play a lying member.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn seal(&mut self, to: NodeId, content: &[u8]) -> Option<Vec<u8>> {
        self.channels.seal(to.0, &pack(vec![content.to_vec()]))
    }

    /// Reports a change in connectivity.
    pub fn link(&mut self, change: LinkChange, now: Now) {
        match change {
            // The node is told once there is a session.
            LinkChange::Up(peer) => self.channels.wake(peer.0, now.mono_ms),
            change => self.events.push_back(Event::Link(change)),
        }
    }

    /// Reports that a connection to a relay was lost, which is all that a machine notices of being reverted or cloned
    /// together with its memory. It must not reuse nonces or ephemeral keys, so it gets a new random `seed`.
    ///
    /// That holds even if the node `is_still_linked`: a snapshot restores both ends of a link to a local relay.
    pub fn link_lost(&mut self, seed: [u8; 32], is_still_linked: bool, now: Now) {
        if is_still_linked {
            self.channels.reseed(seed);
        } else {
            self.handshakes.clear();
            self.channels.restart(seed, now.mono_ms);
        }
    }

    /// Queues an event.
    pub fn push(&mut self, event: Event) {
        self.events.push_back(event);
    }

    /// Queues a tick, and the events deferred until then.
    pub fn tick(&mut self, now: Now) {
        let handshakes = self.channels.tick(now.mono_ms);
        self.handshakes.extend(handshakes.into_iter().map(|(to, handshake)| (NodeId(to), handshake)));
        self.events.push_back(Event::Tick);
        self.events.extend(self.after_tick.drain(..));
    }

    /// Reports that all groups up to this one are durable.
    pub fn synced(&mut self, durable: u64) {
        while self.synced < durable {
            self.synced += 1;
            self.events.push_back(Event::Synced { group: self.synced });
        }
    }

    /// Returns whether no event is ready.
    pub fn is_idle(&self) -> bool {
        self.events.is_empty() && (self.backlog.is_empty() || self.is_paused)
    }

    /// Returns whether clients' events are left from the last step. The caller bounds them by adding no requests.
    pub fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Returns how many of the next ticks may be delayed: see [`Node::quiet_ticks`].
    pub fn quiet_ticks(&self, node: &Node) -> u32 {
        let is_idle = self.events.is_empty() && self.backlog.is_empty() && self.after_tick.is_empty();
        if is_idle && self.actions.is_empty() && self.handshakes.is_empty() { node.quiet_ticks() } else { 0 }
    }

    /// Handles the queued events, those of clients for [`CLIENT_SLICE_MS`]. Reads the clocks with `now` for each.
    pub fn step(&mut self, node: &mut Node, mut now: impl FnMut() -> Now) {
        let had_backlog = self.has_backlog();
        let mut slice_end_ms = None;
        if had_backlog {
            self.postpone_clients(node);
            self.events.append(&mut self.backlog);
        }
        while let Some(event) = self.events.pop_front() {
            let now = now();
            if is_for_client(&event, node) {
                let is_over = now.mono_ms >= *slice_end_ms.get_or_insert(now.mono_ms + CLIENT_SLICE_MS);
                // A paused node would collect the whole backlog, and then handle it in one go.
                if is_over || had_backlog && node.is_paused() {
                    self.postpone_clients(node);
                }
            }
            let more = !self.events.is_empty();
            node.step(now, event, more, &mut self.actions);
        }
        self.is_paused = node.is_paused();
        self.update_peers(node, now());
    }

    /// Moves the clients' events to the end of the backlog.
    fn postpone_clients(&mut self, node: &Node) {
        for event in std::mem::take(&mut self.events) {
            let queue = if is_for_client(&event, node) { &mut self.backlog } else { &mut self.events };
            queue.push_back(event);
        }
    }

    /// Performs all actions in order. Returns `Some` if the node has stopped, in which case later actions are dropped.
    pub fn perform(&mut self, ports: &mut impl Ports) -> Option<NodeExit> {
        for (to, handshake) in self.handshakes.drain(..) {
            ports.send(to, handshake);
        }
        let mut ended = None;
        let mut shared: BTreeMap<NodeId, Vec<Vec<u8>>> = BTreeMap::new();
        let mut actions = std::mem::take(&mut self.actions);
        for action in actions.drain(..) {
            match action {
                Action::Send { to, also, payload, again } => {
                    for to in [&to].into_iter().chain(&also) {
                        let pending = shared.entry(*to).or_default();
                        if pending.iter().map(Vec::len).sum::<usize>() + payload.len() > SHARED_BYTES_MAX {
                            self.send_shared(*to, std::mem::take(pending), ports);
                        }
                    }
                    if payload.len() > SHARED_BYTES_MAX {
                        let packed = pack(vec![payload]);
                        for to in [to].into_iter().chain(also) {
                            self.send(to, &packed, again, ports);
                        }
                    } else {
                        for to in also {
                            shared.entry(to).or_default().push(payload.clone());
                        }
                        shared.entry(to).or_default().push(payload);
                    }
                }
                Action::Persist { group, batch } => ports.persist(group, batch),
                Action::Load { peer, from, bytes_max } => {
                    let is_queued = ports.load(Load { peer, from, bytes_max });
                    if !is_queued {
                        self.after_tick.push(Event::Loaded { peer, from, records: Vec::new() });
                    }
                }
                Action::ReadRoot { peer, size } => {
                    let is_queued = ports.read_root(peer, size);
                    if !is_queued {
                        self.after_tick.push(Event::RootRead { peer, size, root: None });
                    }
                }
                Action::Reply { token, reply, last } => {
                    let is_delivered = ports.reply(token, reply, last);
                    if !is_delivered && !last {
                        self.events.push_back(Event::ClientGone { token });
                    }
                }
                Action::Lookup(lookup) => self.events.extend(ports.lookup(lookup)),
                Action::Mine { job, header } => self.events.extend(ports.mine(job, header)),
                Action::CancelMine { job } => ports.cancel_mine(job),
                Action::OpenWindow { window, length } => ports.open_window(window, length),
                Action::Notice(notice) => ports.notice(notice),
                Action::Stop { exit_code, reason } => {
                    ended = Some(NodeExit { exit_code, reason });
                    break;
                }
            }
        }
        for (to, messages) in shared {
            self.send_shared(to, messages, ports);
        }
        actions.shrink_to(ACTIONS_KEPT);
        self.actions = actions;
        ended
    }

    /// Sends small messages in one frame.
    fn send_shared(&mut self, to: NodeId, messages: Vec<Vec<u8>>, ports: &mut impl Ports) {
        if !messages.is_empty() {
            self.send(to, &pack(messages), false, ports);
        }
    }

    fn send(&mut self, to: NodeId, packed: &[u8], again: bool, ports: &mut impl Ports) {
        let sealed = self.channels.seal(to.0, packed);
        for message in parts(packed).into_iter().flatten() {
            ports.trace(to, message, sealed.as_deref());
        }
        match sealed {
            Some(sealed) if again => ports.send_again(to, sealed),
            Some(sealed) => ports.send(to, sealed),
            None => {}
        }
    }
}

/// Returns whether only a client of this node waits for an event.
fn is_for_client(event: &Event, node: &Node) -> bool {
    match event {
        Event::Request { .. } | Event::ClientGone { .. } => true,
        Event::Fetched { job, .. } => node.lookups.is_query(*job),
        _ => false,
    }
}

/// Concatenates messages, followed by the lengths of all but the first and the number of those lengths.
fn pack(messages: Vec<Vec<u8>>) -> Vec<u8> {
    let mut messages = messages.into_iter();
    let mut packed = messages.next().unwrap_or_default();
    let mut lengths = Vec::new();
    for message in messages {
        packed.extend_from_slice(&message);
        lengths.extend_from_slice(&u16::try_from(message.len()).expect("it is small").to_be_bytes());
    }
    let more = u8::try_from(lengths.len() / 2).expect("they are few");
    // Doubling the capacity would copy a whole block.
    packed.reserve_exact(lengths.len() + 1);
    packed.append(&mut lengths);
    packed.push(more);
    packed
}

/// Splits a packed frame into its messages. Returns `None` if it is malformed.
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

/// Splits a decrypted frame into its messages, without a copy for a single one. Returns `None` if it is malformed.
pub fn unpack(mut packed: Vec<u8>) -> Option<Vec<Vec<u8>>> {
    if packed.pop_if(|more| *more == 0).is_some() {
        return Some(vec![packed]);
    }
    Some(parts(&packed)?.into_iter().map(<[u8]>::to_vec).collect())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::tests::cluster::Cluster;

    #[test]
    fn copies_of_one_memory_share_no_nonce_or_key_after_losing_one_of_their_links() {
        let cluster = Cluster::new(2);
        let now = cluster.now(0);
        let [original, copy] = [7, 8].map(|seed| {
            let [mut one, mut two] = [0, 1].map(|at| Driver::new(cluster.node(at), Vec::new(), [at as u8; 32], now));
            one.tick(now);
            two.frame(NodeId::at(0), &one.handshakes.remove(0).1, now);
            one.frame(NodeId::at(1), &two.handshakes.remove(0).1, now);

            one.link_lost([seed; 32], true, now);
            let frame = one.seal(NodeId::at(1), b"heartbeat").unwrap();
            assert!(two.frame(NodeId::at(0), &frame, now), "traffic continues");
            let later = Now { mono_ms: now.mono_ms + 60_000, ..now };
            one.frame(NodeId::at(1), &two.seal(NodeId::at(0), b"reply").unwrap(), later);
            one.tick(later);
            (frame, one.handshakes.pop())
        });
        assert_ne!(original.0, copy.0, "the nonce");
        assert_ne!(original.1, copy.1, "the next session's key");
    }

    #[test]
    fn packed_messages_round_trip() {
        for lengths in [&[0][..], &[5], &[70_000], &[1, 2, 3], &[440, 0, 0], &[0, 0]] {
            let messages: Vec<Vec<u8>> = lengths.iter().map(|length| vec![*length as u8; *length]).collect();
            assert_eq!(unpack(pack(messages.clone())), Some(messages));
        }
        for malformed in [&[][..], &[1], &[0, 1], &[7, 0, 9, 1], &[0, 0, 0, 0, 200]] {
            assert_eq!(unpack(malformed.to_vec()), None, "{malformed:?}");
        }
    }
}
