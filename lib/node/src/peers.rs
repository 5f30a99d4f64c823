//! What this node knows of the others: whether their frames are accepted, when they were heard, and over which relays.

use std::collections::BTreeMap;

use raftbank_api::RelayConnection;
use raftbank_api::software::Software;
use raftbank_consensus::NodeId;
use serde::{Deserialize, Serialize};

use super::context::Context;
use super::message::{Body, CallName, Envelope};

/// What this node knows of a peer.
#[derive(Debug, Default)]
pub(super) struct Peer {
    /// An incarnation whose sync is awaited.
    storing: Option<u64>,
    /// When a valid frame of it last arrived.
    heard_ms: Option<u64>,
    /// Its height as of its last beacon.
    pub height: u64,
    /// Its wall clock, as its last frame told it.
    pub wall_ms: u64,
    /// Its program, as of its last beacon.
    pub software: Option<Software>,
    /// The feature level that it needs of this node, which supports less, and when it said so.
    pub needs_level: Option<(u32, u64)>,
    /// When it was last heard, whatever became of its connection since.
    pub last_heard_ms: Option<u64>,
    /// Why its last frame was not accepted, and when.
    pub refused: Option<(Refusal, u64)>,
    /// All that was not accepted since this process began.
    pub refusals: BTreeMap<Refusal, Refusals>,
    /// When it was last told that it is turned away.
    turned_away_ms: Option<u64>,
    /// Why it does not accept this node's frames, and when it said so.
    pub refuses_us: Option<(Refusal, u64)>,
}

/// How often something of a peer was not accepted for one reason, and when last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Refusals {
    pub times: u64,
    pub last_ms: u64,
}

/// Why a frame was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Refusal {
    /// It was changed on its way, or made by somebody else.
    Damaged,
    /// It carries a record that no leader can have.
    WrongRecord,
    /// It claims what cannot be.
    Impossible,
    /// It could not be decoded.
    Unreadable,
    /// Its sender has another data folder than before.
    OtherIncarnation,
    /// It brings a block whose time is ahead of all clocks.
    TimeAhead,
}

/// What a frame of a peer is to this node.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "it is taken apart at once")]
pub(super) enum Heard {
    /// The peer says this.
    Said(Body),
    /// The peer has a data folder that this node has to store before it accepts more.
    Met { incarnation: u64 },
    /// The peer has forwarded a request that this build does not know.
    Unsupported(CallName),
}

#[derive(Debug)]
pub(super) struct Peers {
    all: BTreeMap<NodeId, Peer>,
    /// The data folder that each member was first met with, as stored durably. Another one under the same number has
    /// forgotten what that one promised.
    met: BTreeMap<NodeId, u64>,
    relays: Vec<RelayConnection>,
    /// The height that everyone was last told, and when.
    told: (u64, u64),
}

impl Peers {
    /// `met` are the incarnations that are stored here.
    pub fn new(met: BTreeMap<NodeId, u64>, cx: &Context) -> Self {
        let mut peers = Self { all: BTreeMap::new(), met, relays: Vec::new(), told: (0, 0) };
        peers.members_changed(cx);
        peers
    }

    /// This node talks with others now.
    pub fn members_changed(&mut self, cx: &Context) {
        let mut before = std::mem::take(&mut self.all);
        self.all = cx.others().into_iter().map(|id| (id, before.remove(&id).unwrap_or_default())).collect();
    }

    pub fn get(&self, id: NodeId) -> Option<&Peer> {
        self.all.get(&id)
    }

    pub fn all(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.all.iter().map(|(id, peer)| (*id, peer))
    }

    /// The incarnation that a member was first met with.
    pub fn incarnation(&self, id: NodeId) -> Option<u64> {
        self.met.get(&id).copied()
    }

    pub fn relays(&self) -> &[RelayConnection] {
        &self.relays
    }

    /// This node is connected to a relay.
    pub fn is_linked(&self) -> bool {
        self.relays.iter().any(|relay| relay.connected)
    }

    /// The highest feature level that a peer supports, if it has been heard.
    pub fn level(&self, id: NodeId) -> Option<u32> {
        Some(self.get(id)?.software.as_ref()?.level)
    }

    /// Those that were heard lately and support the chain's feature level.
    pub fn reachable(&self, cx: &Context) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.heard(cx).filter(|(id, _)| self.level(*id).is_none_or(|level| level >= cx.level()))
    }

    /// Those that were heard within the last four beacons.
    pub fn heard(&self, cx: &Context) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.all().filter(|(_, peer)| peer.heard_ms.is_some_and(|heard_ms| cx.is_lately(heard_ms)))
    }

    pub fn is_reachable(&self, id: NodeId, cx: &Context) -> bool {
        id == cx.id() || self.reachable(cx).any(|(heard, _)| heard == id)
    }

    /// Members of whom this node hears nothing.
    pub fn missing(&self, cx: &Context) -> Vec<NodeId> {
        let members = cx.members().iter().map(|(number, _)| NodeId(number));
        members.filter(|id| !self.is_reachable(*id, cx)).collect()
    }

    /// A majority is there, and not by this node alone.
    pub fn make_progress(&self, cx: &Context) -> bool {
        let others = self.reachable(cx).filter(|(id, _)| cx.is_voter(*id)).count();
        others > 0 && others + usize::from(cx.is_voter(cx.id())) >= cx.majority()
    }

    /// Opens a frame. `None`: nothing of it may be believed.
    pub fn open(&mut self, from: NodeId, frame: &[u8], cx: &mut Context) -> Option<Heard> {
        let peer = self.all.get_mut(&from)?;
        let Envelope { incarnation, wall_ms, body } = match Envelope::decode(frame) {
            Ok(envelope) => envelope,
            // A later version has appended it: that is no fault of the peer.
            Err(error) if error.is_unknown_variant() => return Envelope::unknown_call(frame).map(Heard::Unsupported),
            Err(error) => {
                self.refused(from, Refusal::Unreadable, cx);
                cx.warn(format!("a frame from {} was dropped: {error}", cx.name(from)));
                return None;
            }
        };
        if body.level() > cx.config().level_max {
            if let Body::ConsensusAt { level, .. } = body {
                peer.needs_level = Some((level, cx.now_ms()));
            }
            return None;
        }
        if let Body::Refused { incarnation, why } = body {
            if incarnation == cx.config().incarnation {
                peer.refuses_us = Some((why, cx.now_ms()));
            }
            return None;
        }
        match self.met.get(&from) {
            Some(known) if *known == incarnation || planted!(IncarnationNotChecked) => {}
            Some(_) => {
                self.turn_away(from, incarnation, cx);
                return None;
            }
            // Met for the first time: nothing is accepted before its incarnation is durable here. It is sent again.
            None => {
                let is_stored_already = peer.storing.replace(incarnation) == Some(incarnation);
                return (!is_stored_already).then_some(Heard::Met { incarnation });
            }
        }
        (peer.heard_ms, peer.last_heard_ms) = (Some(cx.now_ms()), Some(cx.now_ms()));
        (peer.wall_ms, peer.refused) = (wall_ms, None);
        if let Body::Beacon { height, software, .. } = &body {
            peer.height = *height;
            peer.software = Some(Software::parse(software));
        }
        Some(Heard::Said(body))
    }

    /// A peer's incarnation is durable: its frames are accepted from now on.
    pub fn met(&mut self, id: NodeId, incarnation: u64, cx: &Context) {
        self.met.insert(id, incarnation);
        if let Some(peer) = self.all.get_mut(&id) {
            peer.storing = None;
            // The frame that told it was a valid one.
            peer.heard_ms = Some(cx.now_ms());
        }
    }

    /// The connections to the relays are these now. Returns whether there is a new one.
    pub fn connected(&mut self, relays: Vec<RelayConnection>) -> bool {
        let count = |relays: &[RelayConnection]| relays.iter().filter(|relay| relay.connected).count();
        let before = count(&std::mem::replace(&mut self.relays, relays));
        if !self.is_linked() {
            self.all.values_mut().for_each(|peer| peer.heard_ms = None);
        }
        count(&self.relays) > before
    }

    /// A peer is connected to no relay of this node.
    pub fn left(&mut self, id: NodeId) {
        if let Some(peer) = self.all.get_mut(&id) {
            peer.heard_ms = None;
        }
    }

    /// Tells everyone that this node is there, each ten heartbeats, and its height at most a heartbeat after it has changed.
    pub fn beacon(&mut self, height: u64, cx: &mut Context) {
        let beats = if self.has_told(height) { 10 } else { 1 };
        if self.is_linked() && cx.since_ms(self.told.1) >= beats * cx.heartbeat_ms() {
            self.tell_height(height, cx);
        }
    }

    pub fn tell_height(&mut self, height: u64, cx: &mut Context) {
        self.told = (height, cx.now_ms());
        cx.others().into_iter().for_each(|id| cx.greet(id, height));
    }

    /// Everyone was told this height.
    pub fn has_told(&self, height: u64) -> bool {
        self.told.0 == height
    }

    /// Something that a peer sent was not accepted: it is counted.
    pub fn refused(&mut self, from: NodeId, why: Refusal, cx: &Context) {
        if let Some(peer) = self.all.get_mut(&from) {
            peer.refused = Some((why, cx.now_ms()));
            let refusals = peer.refusals.entry(why).or_default();
            refusals.times += 1;
            refusals.last_ms = cx.now_ms();
        }
    }

    /// A peer claimed what cannot be.
    pub fn impossible(&mut self, from: NodeId, what: &str, cx: &mut Context) {
        self.refused(from, Refusal::Impossible, cx);
        cx.warn(format!(
            "impossible: {} claimed {what}; the message was ignored. One of the two nodes has lost or corrupt \
             records: stop them one at a time and run `raftbankd --verify` to find out which",
            cx.name(from)
        ));
    }

    /// All frames of this peer's folder are refused. It is told why, as often as nodes send beacons.
    fn turn_away(&mut self, from: NodeId, incarnation: u64, cx: &mut Context) {
        let why = Refusal::OtherIncarnation;
        self.refused(from, why, cx);
        let Some(peer) = self.all.get_mut(&from) else { return };
        let is_due = |told_ms| cx.since_ms(told_ms) >= 10 * cx.heartbeat_ms();
        if peer.turned_away_ms.is_none_or(is_due) && !planted!(OutcastNotTold) {
            peer.turned_away_ms = Some(cx.now_ms());
            cx.send(from, Body::Refused { incarnation, why });
        }
    }
}
