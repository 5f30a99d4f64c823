//! What a node makes of each frame of the others, and of its link to them.

use raftbank_api::ApiError;
use raftbank_consensus::{Input, Message, NodeId};
use raftbank_ledger::{Hash, MemberKey};
use raftbank_log::Batch;

use super::disk::Awaited;
use super::message::Body;
use super::peers::{Heard, Refusal};
use super::status::relay_event;
use super::{LinkChange, Node};

impl Node {
    pub(super) fn frame(&mut self, from: NodeId, payload: &[u8]) {
        match self.peers.open(from, payload, &mut self.cx) {
            Some(Heard::Said(body)) => self.said(from, body),
            Some(Heard::Met { incarnation }) => {
                let batch = Batch { peers: vec![(from, incarnation)], ..Batch::default() };
                self.disk.write(batch, Awaited::Peer { peer: from, incarnation }, &mut self.cx);
            }
            Some(Heard::Unsupported(call)) => {
                let error = ApiError::unsupported(&self.cx.config().software);
                self.cx.answer(from, call, Some(error.into()));
            }
            None => {}
        }
    }

    fn said(&mut self, from: NodeId, body: Body) {
        let cx = &mut self.cx;
        match body {
            Body::Consensus(message) | Body::ConsensusAt { message, .. } => self.consensus_arrived(from, message),
            Body::Forward { call, request } => self.forwarded(from, call, request),
            Body::Answer { call, reply } => {
                self.calls.answered(from, call, reply, self.chain.state(), cx);
                if self.calls.is_told(call.number) {
                    self.look_up_call(call.number);
                }
            }
            Body::SignHead { size, root, key } => {
                let claim = self.heads.sign(from, size, Hash(root), key, cx);
                self.impossible(from, claim);
            }
            Body::HaveHead { size, root, key } => self.heads.confirm(from, size, Hash(root), key, cx),
            Body::HeadSigned { size, key, signature } => {
                if self.doubts.are_refuted(from, size, &signature, cx) {
                    return self.outvoted(from);
                }
                self.key_shown(from, size, MemberKey(key), &signature);
                self.heads.signed(size, key, signature, self.chain.state().members(), &mut self.cx);
            }
            Body::Head { note } => {
                let claim = self.heads.told(from, &note, self.chain.state().members(), cx);
                self.impossible(from, claim);
            }
            Body::Beacon { members, .. } if members < cx.members().version() => {
                let list = cx.members().encode();
                cx.send(from, Body::Members { list });
            }
            Body::Members { list } => {
                if cx.told_members(from, &list) {
                    cx.set_members(self.chain.state().members(), self.chain.members_ahead());
                    self.peers.members_changed(cx);
                }
            }
            Body::Survey { asked_ms } => self.survey.answer(from, asked_ms, cx),
            Body::Surveyed { asked_ms, level, old_clients } => {
                self.survey.answered(from, asked_ms, level, old_clients, cx);
                self.conclude_surveys();
            }
            Body::Beacon { .. } | Body::Refused { .. } => {} // the peers have dealt with it
        }
    }

    /// A peer may have claimed what cannot be.
    fn impossible(&mut self, from: NodeId, claim: Option<String>) {
        if let Some(claim) = claim {
            self.peers.impossible(from, &claim, &mut self.cx);
        }
    }

    /// Hands a peer's message to the engine, if all that it carries may be true. What fails is dropped, as if it had been lost
    /// on its way, and counted: the engine never hears of it, so it raises no term, makes nobody a leader and stands in no
    /// log.
    fn consensus_arrived(&mut self, from: NodeId, message: Message) {
        // What is of an older term the engine refuses without looking at the records.
        let is_believed = message.term() < self.office.term() || self.may_be_true(from, &message);
        if is_believed {
            self.inputs.push_back(Input::Receive { from, message });
        }
    }

    fn may_be_true(&mut self, from: NodeId, message: &Message) -> bool {
        let (term, Some(commit)) = (message.term(), message.committed()) else { return true };
        if !self.doubts.hears(from, term, commit) {
            return false;
        }
        if let Err((index, violation)) = self.chain.read(message) {
            self.peers.refused(from, Refusal::WrongRecord, &self.cx);
            if (self.office.leader(), self.office.term()) == (Some(from), term) {
                self.doubts.wrong_record(from, term, index);
            }
            self.cx.warn(format!("record {index} from {} was dropped: {violation}", self.cx.name(from)));
            return false;
        }
        // Who has no vote decides nothing: it takes what the others have agreed on.
        let step = self.chain.step_forward(message.records(), term, commit).filter(|_| self.cx.is_voter(self.cx.id()));
        let newest_ms = self.peers.newest_clock_but(from, &self.cx);
        let Some(ahead_ms) = self.doubts.ahead_of_time(from, term, step, newest_ms) else { return true };
        self.peers.refused(from, Refusal::TimeAhead, &self.cx);
        self.cx.warn(format!(
            "a block of {} was rejected: its timestamp is {} s ahead of every other clock. Compare the members' \
             clocks with bankctl doctor",
            self.cx.name(from),
            ahead_ms / 1_000
        ));
        false
    }

    pub(super) fn link(&mut self, change: LinkChange) {
        let height = self.chain.height();
        match change {
            LinkChange::Relays(relays) => {
                for (now, before) in relays.iter().zip(self.peers.relays()) {
                    if now.connected != before.connected {
                        self.watchers.tell(&relay_event(now), &mut self.cx);
                    }
                }
                if self.peers.connected(relays) {
                    self.peers.tell_height(height, &mut self.cx);
                }
            }
            LinkChange::Up(peer) if self.peers.get(peer).is_some() => {
                self.cx.greet(peer, height);
                self.heads.tell(peer, &mut self.cx);
                self.inputs.push_back(Input::LinkReset(peer));
            }
            LinkChange::Up(_) => {}
            LinkChange::Down(peer) => self.peers.left(peer),
        }
        self.reroute();
    }
}
