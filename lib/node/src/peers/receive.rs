//! Validates and dispatches peer messages, and reacts to changes in connectivity.

use raftbank_consensus::{Input, Message, NodeId};
use raftbank_ledger::{Hash, MemberKey};
use raftbank_log::Batch;

use crate::blocks::log_writer::SyncWaiter;
use crate::event::LinkChange;
use crate::health::watchers::relay_event;
use crate::message::{Body, DropReason};
use crate::node::Node;
use crate::peers::table::Inbound;

impl Node {
    pub(crate) fn receive(&mut self, from: NodeId, payload: &[u8]) {
        if self.fence().is_some() {
            return;
        }
        match self.peers.open(from, payload, &mut self.cx) {
            Some(Inbound::Message(body)) => {
                self.dispatch(from, body);
                self.request_root(from);
                self.request_promises(from);
            }
            Some(Inbound::NewIncarnation { incarnation }) => {
                let batch = Batch { peers: vec![(from, incarnation)], ..Batch::default() };
                self.writer.write(batch, SyncWaiter::Peer { peer: from, incarnation }, &mut self.cx);
            }
            None => {}
        }
    }

    fn dispatch(&mut self, from: NodeId, body: Body) {
        let Some(comparison) = self.peers.get(from).map(|peer| &peer.comparison) else { return };
        let is_trusted = comparison.is_trusted();
        let cx = &mut self.cx;
        match body {
            Body::Chain(report) => self.receive_chain(from, report),
            _ if comparison.is_conflict() => {}
            // The peer would combine the response with its own chain, which may be another. It will retry.
            Body::Forward { call, .. } if !is_trusted => cx.respond_to_peer(from, call, None),
            Body::SignHead { .. } | Body::Head { .. } if !is_trusted => {}
            Body::Consensus { message, .. } => self.receive_consensus(from, message),
            Body::Forward { call, request } => self.forwarded(from, call, request),
            Body::Answer { call, reply } => {
                self.tracker.peer_responded(from, call, reply, self.chain.state(), cx);
                if self.tracker.is_decided_by_peer(call.ticket) {
                    self.look_up_request(call.ticket);
                }
                self.serve_reads();
            }
            Body::Proposed { index, term, inclusions } => self.tracker.proposal_announced(index, term, inclusions, cx),
            Body::SignHead { size, root, key } => {
                let claim = self.checkpoints.sign(from, size, Hash(root), key, cx);
                self.impossible(from, claim);
            }
            Body::HaveHead { size, root, key } => self.checkpoints.confirm(from, size, Hash(root), key, cx),
            Body::HeadSigned { size, key, signature } => {
                if self.divergence.is_confirmed_by(from, size, &signature, cx) {
                    return self.outvoted(from);
                }
                self.key_proof_received(from, size, MemberKey(key), &signature);
                self.signer_responded(from, size, MemberKey(key), &signature);
                self.advance_inquiries();
                self.checkpoints.add_signature(size, key, &signature, &mut self.cx);
            }
            Body::Head { note } => {
                let claim = self.checkpoints.receive(from, &note, self.chain.state().members(), cx);
                self.impossible(from, claim);
            }
            Body::Beacon(beacon) => {
                if beacon.members < cx.members().version() {
                    let list = cx.members().encode();
                    cx.send(from, Body::Members { list });
                }
                self.relay_reports.repeat(from, cx);
            }
            Body::Relays(report) => self.relay_reports.receive(from, report, cx),
            Body::Promises { incarnation, yours, own } => {
                if incarnation.is_none_or(|met| met == cx.config().incarnation) {
                    self.check_promises(from, yours, own);
                }
            }
            Body::Members { list } => {
                let has_learnt = cx.learn_members(from, &list);
                if has_learnt {
                    cx.set_members(self.chain.state().members(), self.chain.members_ahead());
                    self.peers.members_changed(cx);
                }
            }
            Body::Survey { asked_ms } => cx.send(from, Body::Surveyed { asked_ms, level: cx.config().level_max }),
            Body::Surveyed { asked_ms, level } => self.survey_answered(from, asked_ms, level),
            Body::Report(report) => self.report_received(from, report),
            Body::Probe { term, number } => self.probe_received(from, term, number),
            Body::Probed { term, number, .. } => self.probe_answered(from, term, number),
            Body::Refused { .. } => {} // handled by `Peers::open`
        }
    }

    fn impossible(&mut self, from: NodeId, claim: Option<String>) {
        if let Some(claim) = claim {
            self.peers.impossible(from, &claim, &mut self.cx);
        }
    }

    /// Passes a message to consensus if its records are plausible. Otherwise it is counted and treated as lost.
    fn receive_consensus(&mut self, from: NodeId, message: Message) {
        if !self.peers.works_with(from) {
            return;
        }
        // Only a leader's append has a commit index.
        if message.committed().is_none() && self.awaits_first_record() {
            return;
        }
        // Consensus rejects an older term without looking at the records.
        if message.term() >= self.leadership.term() {
            let is_plausible = self.screen(from, &message);
            if !is_plausible {
                return;
            }
        }
        self.inputs.push_back(Input::Receive { from, message });
    }

    /// Returns whether this node has joined, and has no record yet. It then stays out of elections: a member is
    /// promoted only after it has stored records, so if a candidate needs its vote, it has lost them.
    fn awaits_first_record(&self) -> bool {
        self.cx.config().joined.is_some() && self.chain.applied() == 0 && self.engine.status().last_index == 0
    }

    /// Returns whether consensus may see the message, and records why not.
    fn screen(&mut self, from: NodeId, message: &Message) -> bool {
        let term = message.term();
        let Some(commit) = message.committed() else { return true };
        let is_accepted = self.divergence.accepts(from, term, commit);
        if !is_accepted {
            return false;
        }
        if let Err((index, violation)) = self.chain.precheck(message) {
            self.peers.record_drop(from, DropReason::WrongRecord, &self.cx);
            if (self.leadership.leader(), self.leadership.term()) == (Some(from), term) {
                self.divergence.ignore_leader(from, term, index);
            }
            self.cx.warn(format!("record {index} from {} was dropped: {violation}", self.cx.name(from)));
            return false;
        }
        // A learner decides nothing, so it accepts any timestamp that the voters do.
        let advance =
            self.chain.time_advance(message.records(), term, commit).filter(|_| self.cx.is_voter(self.cx.id()));
        let latest_ms = self.peers.latest_clock_except(from, &self.cx);
        let Some(ahead_ms) = self.divergence.check_time(from, term, advance, latest_ms) else { return true };
        self.peers.record_drop(from, DropReason::TimeAhead, &self.cx);
        self.cx.warn(format!(
            "a block of {} was rejected: its timestamp is {} s ahead of every other clock. Compare the members' \
             clocks with bankctl doctor",
            self.cx.name(from),
            ahead_ms / 1_000
        ));
        false
    }

    pub(crate) fn link_changed(&mut self, change: LinkChange) {
        let standing = self.standing();
        let log_end = self.announced_log_end();
        match change {
            LinkChange::Relays(relays) => {
                for now in &relays {
                    let before = self.peers.relays().iter().find(|before| before.address == now.address);
                    if now.connected != before.is_some_and(|before| before.connected) {
                        self.watchers.broadcast(&relay_event(now), &mut self.cx);
                    }
                }
                let has_more_relays = self.peers.set_relays(relays);
                if has_more_relays {
                    self.peers.announce(standing, log_end, &mut self.cx);
                }
            }
            LinkChange::Up(peer) if self.peers.get(peer).is_some() => {
                self.peers.session_begun(peer);
                self.cx.send_beacon(peer, standing, log_end, &[]);
                self.send_chain(peer);
                self.send_promises(peer);
                self.relay_reports.link_reset(peer);
                self.checkpoints.send_latest(peer, &mut self.cx);
                self.inputs.push_back(Input::LinkReset(peer));
            }
            LinkChange::Up(_) => {}
            LinkChange::Report(report) => self.relay_reports.publish(report, &mut self.cx),
            LinkChange::Down(peer) => self.peers.disconnected(peer),
        }
        self.reroute();
    }
}
