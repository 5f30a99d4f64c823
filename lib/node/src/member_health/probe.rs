//! Disk probes: fresh proof that a member can still store records, without a record.
//!
//! The leader asks every member to rewrite a few bytes and sync them. That succeeds on a full disk, so the answer also
//! says whether there is space. A member before 0.9.0 is not asked, and is judged by the records alone.

use raftbank_api::member_health::Condition;
use raftbank_consensus::{NodeId, Term};

use crate::member_health::monitor::Probe;
use crate::message::Body;
use crate::node::Node;
use crate::requests::tracked::Ticket;

/// The most requests for a report that wait for a probe at a time.
const WAITING_MAX: usize = 16;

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
            match self.peers.get(id) {
                None => self.writer.probe(id, term, number, &mut self.cx),
                Some(peer) if peer.answers_probes => self.cx.send(id, Body::Probe { term, number }),
                Some(peer) if peer.software.is_some() => {
                    monitor.answered(id, number);
                    continue;
                }
                // Its first beacon will tell which kind it is.
                Some(_) => continue,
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
            self.advance_signer_checks();
            self.advance_member_checks();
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
        match &mut self.monitor {
            Some(monitor) if monitor.checks.len() < WAITING_MAX => monitor.checks.push((ticket, probe)),
            _ => {
                let message = "too many checks of the members are in flight; retry shortly";
                self.tracker.decline(ticket, "overloaded", message, &mut self.cx);
            }
        }
    }

    /// Serves the requests for which every member has either passed the probe, or failed for certain.
    pub(super) fn advance_member_checks(&mut self) {
        let Some(monitor) = &mut self.monitor else { return };
        let mut waiting = Vec::new();
        for (ticket, probe) in std::mem::take(&mut monitor.checks) {
            let is_decided = |id: NodeId| self.has_passed(id, probe) || self.has_failed(id);
            if self.cx.members().iter().all(|(number, _)| is_decided(NodeId(number))) {
                self.reads.add(ticket);
            } else if self.tracker.get(ticket).is_some() {
                waiting.push((ticket, probe));
            }
        }
        if let Some(monitor) = &mut self.monitor {
            monitor.checks = waiting;
        }
    }
}
