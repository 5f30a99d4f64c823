//! The table of peers: incarnations, liveness, relays and dropped messages.

use std::collections::BTreeMap;

use raftbank_api::consensus::Standing;
use raftbank_api::survivor::LogEnd;
use raftbank_api::{RelayConnection, SOFTWARE_BYTES_MAX, printable};
use raftbank_consensus::NodeId;
use raftbank_ledger::VOTERS_MAX;

use crate::context::Context;
use crate::fencing::state::PromiseCheck;
use crate::forks::state::Comparison;
use crate::message::{Beacon, Body, DropReason, Envelope};
use crate::rules;

#[derive(Debug, Default)]
pub(crate) struct Peer {
    /// An incarnation whose fsync is pending.
    storing: Option<u64>,
    /// When its last valid message arrived. Cleared when it disconnects.
    heard_ms: Option<u64>,
    /// Its height as of its last beacon.
    pub height: u64,
    /// What its last beacon said about it, and when that arrived.
    pub standing: Option<(Standing, u64)>,
    /// The end of its log, if it had no leader at its last beacon.
    pub log_end: Option<LogEnd>,
    /// The voters that it did not hear, as of its last beacon.
    pub unheard: Vec<NodeId>,
    /// Whether it lacks disk space, as of its last beacon or answer to a probe.
    pub is_out_of_space: bool,
    /// Whether its disk will soon be full, or is.
    pub is_short_of_space: bool,
    /// Its wall clock as of its last message.
    pub wall_ms: u64,
    /// Its program as of its last beacon.
    pub software: Option<String>,
    /// The highest feature level that its program supports.
    level_max: Option<u32>,
    /// A feature level that it requires and this node does not support, and when it last did.
    pub needs_level: Option<(u32, u64)>,
    /// Like `heard_ms`, but never cleared.
    pub last_heard_ms: Option<u64>,
    /// Why and when its last message was dropped. Cleared by a valid one.
    pub last_drop: Option<(DropReason, u64)>,
    /// The messages dropped since this process started.
    pub drops: BTreeMap<DropReason, DropCount>,
    /// When it was last told that its incarnation is refused.
    notified_ms: Option<u64>,
    /// Why it drops this node's messages, and when it said so.
    pub refuses_us: Option<(DropReason, u64)>,
    /// The exchange that exposes an old copy.
    pub promises: PromiseCheck,
    /// Whether its connection was lost since the last session began.
    was_disconnected: bool,
    /// The exchange that exposes another chain.
    pub comparison: Comparison,
}

impl Peer {
    fn read_beacon(&mut self, beacon: &Beacon, cx: &Context) {
        self.height = beacon.standing.height;
        self.standing = Some((beacon.standing, cx.now_ms()));
        self.log_end = beacon.log_end;
        self.unheard = beacon.unheard.iter().take(VOTERS_MAX).copied().map(NodeId).collect();
        self.is_out_of_space = beacon.is_out_of_space;
        self.is_short_of_space = beacon.is_short_of_space;
        self.software = Some(printable(&beacon.software, SOFTWARE_BYTES_MAX));
        self.level_max = Some(beacon.level_max);
    }

    fn disconnected(&mut self) {
        self.heard_ms = None;
        self.was_disconnected = true;
        // A machine that is reverted together with its memory notices nothing but its broken connections.
        self.promises.has_passed = false;
        // Once the conflict is forgotten, a height on another chain would look like a lead.
        if self.comparison.is_conflict() {
            self.height = 0;
        }
        self.comparison.restart();
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DropCount {
    pub times: u64,
    pub last_ms: u64,
}

/// The result of decoding a peer's message.
#[derive(Debug)]
pub(crate) enum Inbound {
    /// A message to dispatch.
    Message(Body),
    /// The first contact with a peer, whose incarnation must be stored before its messages are accepted.
    NewIncarnation { incarnation: u64 },
}

#[derive(Debug)]
pub(crate) struct Peers {
    all: BTreeMap<NodeId, Peer>,
    /// The incarnation first seen for each member, as stored durably.
    incarnations: BTreeMap<NodeId, u64>,
    relays: Vec<RelayConnection>,
    /// The height in the last round of beacons, and its time.
    announced: (u64, u64),
    /// The voters that the last beacon named as unheard.
    announced_unheard: Vec<NodeId>,
    /// This node is fenced, or suspects that it is a duplicate.
    pub is_suspended: bool,
}

impl Peers {
    pub fn new(incarnations: BTreeMap<NodeId, u64>, cx: &Context) -> Self {
        let mut peers = Self {
            all: BTreeMap::new(),
            incarnations,
            relays: Vec::new(),
            announced: (0, 0),
            announced_unheard: Vec::new(),
            is_suspended: false,
        };
        peers.members_changed(cx);
        peers
    }

    pub fn members_changed(&mut self, cx: &Context) {
        let mut before = std::mem::take(&mut self.all);
        self.all = cx.others().into_iter().map(|id| (id, before.remove(&id).unwrap_or_default())).collect();
    }

    pub fn get(&self, id: NodeId) -> Option<&Peer> {
        self.all.get(&id)
    }

    /// Returns `None` until the chains have been compared: promises about another chain do not count.
    pub fn promises_mut(&mut self, id: NodeId) -> Option<&mut PromiseCheck> {
        self.all.get_mut(&id).filter(|peer| peer.comparison.is_trusted()).map(|peer| &mut peer.promises)
    }

    pub fn comparison_mut(&mut self, id: NodeId) -> Option<&mut Comparison> {
        self.all.get_mut(&id).map(|peer| &mut peer.comparison)
    }

    /// Stops working with a peer until its chain and then its promises have been checked again.
    pub fn distrust(&mut self, id: NodeId) {
        if let Some(peer) = self.all.get_mut(&id) {
            peer.promises.has_passed = false;
        }
    }

    /// Returns the live peers that have another chain.
    pub fn conflicting(&self, cx: &Context) -> impl Iterator<Item = NodeId> {
        self.live(cx).filter(|(_, peer)| peer.comparison.is_conflict()).map(|(id, _)| id)
    }

    /// Returns whether this node may take a peer's consensus messages, and forward requests to it.
    pub fn works_with(&self, id: NodeId) -> bool {
        let is_cleared = |peer: &Peer| rules::is_cleared_by(peer.promises.has_passed);
        !self.is_suspended && self.get(id).is_some_and(is_cleared)
    }

    pub fn all(&self) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.all.iter().map(|(id, peer)| (*id, peer))
    }

    pub fn incarnation(&self, id: NodeId) -> Option<u64> {
        self.incarnations.get(&id).copied()
    }

    /// Returns how many incarnations are stored, those of former members included.
    pub fn incarnation_count(&self) -> usize {
        self.incarnations.len()
    }

    pub fn relays(&self) -> &[RelayConnection] {
        &self.relays
    }

    /// Returns whether this node is connected to a relay.
    pub fn is_linked(&self) -> bool {
        self.relays.iter().any(|relay| relay.connected)
    }

    /// Returns the highest feature level that a peer supports, if it has sent a beacon.
    pub fn level(&self, id: NodeId) -> Option<u32> {
        self.get(id)?.level_max
    }

    /// Returns the live peers that support the cluster's feature level, and have no other chain.
    pub fn reachable(&self, cx: &Context) -> impl Iterator<Item = (NodeId, &Peer)> {
        let on_this_chain = self.live(cx).filter(|(_, peer)| !peer.comparison.is_conflict());
        on_this_chain.filter(|(id, _)| self.level(*id).is_none_or(|level| level >= cx.level()))
    }

    /// Returns the peers heard from within the last four beacon intervals.
    pub fn live(&self, cx: &Context) -> impl Iterator<Item = (NodeId, &Peer)> {
        self.all().filter(|(_, peer)| peer.heard_ms.is_some_and(|heard_ms| cx.is_recent(heard_ms)))
    }

    pub fn is_reachable(&self, id: NodeId, cx: &Context) -> bool {
        id == cx.id() || self.reachable(cx).any(|(other, _)| other == id)
    }

    /// Returns the members that are not reachable.
    pub fn missing(&self, cx: &Context) -> Vec<NodeId> {
        let members = cx.members().iter().map(|(number, _)| NodeId(number));
        members.filter(|id| !self.is_reachable(*id, cx)).collect()
    }

    /// Returns whether a quorum is reachable that includes at least one other voter.
    pub fn has_quorum(&self, cx: &Context) -> bool {
        self.has_quorum_of(|_| true, cx)
    }

    /// Like [`Peers::has_quorum`], but a peer counts only once its chain has been compared with this node's.
    pub fn has_quorum_on_this_chain(&self, cx: &Context) -> bool {
        self.has_quorum_of(|peer| peer.comparison.is_trusted(), cx)
    }

    fn has_quorum_of(&self, counts: impl Fn(&Peer) -> bool, cx: &Context) -> bool {
        let others = self.reachable(cx).filter(|(id, peer)| cx.is_voter(*id) && counts(peer)).count();
        others > 0 && others + usize::from(cx.is_voter(cx.id())) >= cx.quorum()
    }

    /// Decodes a message and records its sender's liveness. Returns `None` if there is nothing more to do with it.
    pub fn open(&mut self, from: NodeId, frame: &[u8], cx: &mut Context) -> Option<Inbound> {
        let peer = self.all.get_mut(&from)?;
        let Envelope { incarnation, wall_ms, body } = match Envelope::decode(frame) {
            Ok(envelope) => envelope,
            Err(error) => {
                self.record_drop(from, DropReason::Unreadable, cx);
                cx.warn(format!("a frame from {} was dropped: {error}", cx.name(from)));
                return None;
            }
        };
        if let Body::Consensus { level, .. } = body
            && level > cx.config().level_max
        {
            peer.needs_level = Some((level, cx.now_ms()));
            return None;
        }
        if let Body::Refused { incarnation, why } = body {
            if incarnation == cx.config().incarnation {
                peer.refuses_us = Some((why, cx.now_ms()));
            }
            return None;
        }
        match self.incarnations.get(&from) {
            Some(stored) if rules::is_same_incarnation(*stored, incarnation) => {}
            Some(_) => {
                self.refuse_incarnation(from, incarnation, cx);
                return None;
            }
            // First contact. The message is dropped until the incarnation is durable; the peer will retransmit.
            None => {
                if peer.storing.is_some() {
                    return None;
                }
                peer.storing = Some(incarnation);
                return Some(Inbound::NewIncarnation { incarnation });
            }
        }
        peer.heard_ms = Some(cx.now_ms());
        peer.last_heard_ms = Some(cx.now_ms());
        peer.wall_ms = wall_ms;
        peer.last_drop = None;
        match &body {
            Body::Beacon(beacon) => peer.read_beacon(beacon, cx),
            Body::Probed { is_out_of_space, .. } => peer.is_out_of_space = *is_out_of_space,
            // The peer may have been upgraded since the last beacon that arrived.
            Body::Consensus { level, .. } => peer.level_max = peer.level_max.map(|known| known.max(*level)),
            _ => {}
        }
        Some(Inbound::Message(body))
    }

    /// Returns whether an incarnation that the leader has named must be stored, because this node has not met the peer.
    pub fn introduce(&mut self, id: NodeId, incarnation: u64) -> bool {
        let Some(peer) = self.all.get_mut(&id) else { return false };
        let is_new = peer.storing.is_none() && !self.incarnations.contains_key(&id);
        if is_new {
            peer.storing = Some(incarnation);
        }
        is_new
    }

    /// Records an incarnation that is durable.
    pub fn remember(&mut self, id: NodeId, incarnation: u64) {
        self.incarnations.insert(id, incarnation);
        if let Some(peer) = self.all.get_mut(&id) {
            peer.storing = None;
        }
    }

    /// Like [`Peers::remember`], for an incarnation that came with a valid message of the peer.
    pub fn incarnation_stored(&mut self, id: NodeId, incarnation: u64, cx: &Context) {
        self.remember(id, incarnation);
        if let Some(peer) = self.all.get_mut(&id) {
            peer.heard_ms = Some(cx.now_ms());
        }
    }

    /// Updates the relay connections. Returns whether more are up than before.
    pub fn set_relays(&mut self, relays: Vec<RelayConnection>) -> bool {
        let count = |relays: &[RelayConnection]| relays.iter().filter(|relay| relay.connected).count();
        let before = count(&std::mem::replace(&mut self.relays, relays));
        if !self.is_linked() {
            for peer in self.all.values_mut() {
                peer.disconnected();
            }
        }
        count(&self.relays) > before
    }

    /// Records that a peer no longer shares a relay with this node.
    pub fn disconnected(&mut self, id: NodeId) {
        if let Some(peer) = self.all.get_mut(&id) {
            peer.disconnected();
        }
    }

    /// A late frame of the peer's previous process may have passed the checks since its connection was lost. That says
    /// nothing about the process at the other end of a new session.
    pub fn session_begun(&mut self, id: NodeId) {
        if let Some(peer) = self.all.get_mut(&id)
            && std::mem::take(&mut peer.was_disconnected)
            && peer.comparison.is_trusted()
        {
            peer.promises.has_passed = false;
            peer.comparison.restart();
        }
    }

    /// Sends beacons every ten heartbeats, and within one heartbeat of a change in height or in the unheard voters.
    /// Returns whether it did.
    pub fn beacon(&mut self, standing: Standing, log_end: Option<LogEnd>, cx: &mut Context) -> bool {
        let is_unchanged = self.has_announced(standing.height) && self.unheard_voters(cx) == self.announced_unheard;
        let heartbeats = if is_unchanged { 10 } else { 1 };
        let is_due = self.is_linked() && cx.since_ms(self.announced.1) >= heartbeats * cx.heartbeat_ms();
        if is_due {
            self.announce(standing, log_end, cx);
        }
        is_due
    }

    pub fn announce(&mut self, standing: Standing, log_end: Option<LogEnd>, cx: &mut Context) {
        self.announced = (standing.height, cx.now_ms());
        self.announced_unheard = self.unheard_voters(cx);
        for id in cx.others() {
            cx.send_beacon(id, standing, log_end, &self.announced_unheard);
        }
    }

    fn unheard_voters(&self, cx: &Context) -> Vec<NodeId> {
        self.missing(cx).into_iter().filter(|id| cx.is_voter(*id)).collect()
    }

    pub fn has_announced(&self, height: u64) -> bool {
        self.announced.0 == height
    }

    pub fn record_drop(&mut self, from: NodeId, why: DropReason, cx: &Context) {
        if let Some(peer) = self.all.get_mut(&from) {
            peer.last_drop = Some((why, cx.now_ms()));
            let count = peer.drops.entry(why).or_default();
            count.times += 1;
            count.last_ms = cx.now_ms();
        }
    }

    /// Counts and logs an impossible claim.
    pub fn impossible(&mut self, from: NodeId, what: &str, cx: &mut Context) {
        self.record_drop(from, DropReason::Impossible, cx);
        cx.warn(format!(
            "impossible: {} claimed {what}; the message was ignored. One of the two nodes has lost or corrupt \
             records: stop them one at a time and run `raftbankd --verify` to find out which",
            cx.name(from)
        ));
    }

    /// Drops a message from an unknown incarnation, and tells its sender why once per beacon interval.
    fn refuse_incarnation(&mut self, from: NodeId, incarnation: u64, cx: &mut Context) {
        let why = DropReason::OtherIncarnation;
        self.record_drop(from, why, cx);
        let Some(peer) = self.all.get_mut(&from) else { return };
        let since_last_ms = peer.notified_ms.map(|last_ms| cx.since_ms(last_ms));
        if rules::notifies_refused_peer(since_last_ms, 10 * cx.heartbeat_ms()) {
            peer.notified_ms = Some(cx.now_ms());
            cx.send(from, Body::Refused { incarnation, why });
        }
    }
}

/// Returns whether a relay carries this node's traffic.
pub(crate) fn is_healthy(relay: &RelayConnection) -> bool {
    relay.connected && relay.refused.is_none()
}
