//! Disk probes: fresh proof that a member can still store records, without a record.
//!
//! The leader asks every member to rewrite a few bytes and sync them. That succeeds on a full disk, so the answer also
//! says whether there is space.

use raftbank_api::member_health::Condition;
use raftbank_consensus::{NodeId, Term};

use crate::inquiries::{Progress, Question, Requester};
use crate::member_health::monitor::Probe;
use crate::message::Body;
use crate::node::Node;
use crate::requests::tracked::Ticket;

impl Node {
    /// On the leader: starts a probe of all members.
    pub(crate) fn begin_probe(&mut self) -> Probe {
        let last_index = self.engine.status().last_index;
        let monitor = self.monitor.as_mut().expect("only a leader probes");
        monitor.probe_number += 1;
        let probe = Probe { number: monitor.probe_number, last_index };
        self.send_probes();
        probe
    }

    /// Sends the newest probe to the members that have not answered it.
    pub(super) fn send_probes(&mut self) {
        let Some(monitor) = &mut self.monitor else { return };
        let term = self.leadership.term();
        let number = monitor.probe_number;
        let now_ms = self.cx.now_ms();
        let members: Vec<_> = self.cx.members().iter().map(|(member, _)| NodeId(member)).collect();
        for id in members {
            if monitor.has_answered(id, number) || !self.peers.is_reachable(id, &self.cx) {
                continue;
            }
            if id == self.cx.id() {
                self.writer.probe(id, term, number, &mut self.cx);
            } else {
                self.cx.send(id, Body::Probe { term, number });
            }
            monitor.asked(id, now_ms);
        }
    }

    pub(crate) fn probe_received(&mut self, from: NodeId, term: Term, number: u64) {
        if self.leadership.leader() == Some(from) {
            self.writer.probe(from, term, number, &mut self.cx);
        }
    }

    /// Answers a probe whose write is durable.
    pub(crate) fn probe_synced(&mut self, leader: NodeId, term: Term, number: u64) {
        if leader == self.cx.id() {
            self.probe_answered(leader, term, number);
        } else {
            self.cx.send(leader, Body::Probed { term, number, is_out_of_space: self.cx.is_out_of_space() });
        }
    }

    pub(crate) fn probe_answered(&mut self, from: NodeId, term: Term, number: u64) {
        if let Some(monitor) = &mut self.monitor
            && term == self.leadership.term()
        {
            monitor.answered(from, number);
            self.advance_inquiries();
        }
    }

    /// Returns whether a member keeps up, and has shown it since the probe began. The leader then also knows whether it
    /// has disk space.
    pub(crate) fn has_passed(&self, id: NodeId, probe: Probe) -> bool {
        let Some(monitor) = &self.monitor else { return false };
        let engine = self.engine.status();
        self.replication(id, &engine) == Condition::Working
            && monitor.has_answered(id, probe.number)
            && self.stored_by(id, &engine) >= probe.last_index
    }

    /// On the leader: holds a request for the report back until a probe has shown which members work.
    pub(crate) fn begin_member_check(&mut self, ticket: Ticket) {
        let probe = self.begin_probe();
        self.inquire(Requester::Tracked(ticket), Question::Disks(probe));
    }

    /// Serves that request once every member has either passed the probe, or failed for certain.
    pub(crate) fn conclude_probe(&mut self, ticket: Ticket, probe: Probe) -> Progress {
        let is_decided = |id: NodeId| self.has_passed(id, probe) || self.has_failed(id);
        if !self.cx.members().iter().all(|(number, _)| is_decided(NodeId(number))) {
            return Progress::Waiting;
        }
        self.reads.add(ticket);
        Progress::Concluded
    }
}
