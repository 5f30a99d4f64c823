//! Event dispatch, and the loop that feeds consensus and carries out its output.
//!
//! Every change in a node begins here, as an [`Event`]: a request, a peer's message, a tick, a completed fsync.
//! Consensus orders opaque records and knows nothing of money; the ledger executes blocks and knows nothing of peers.
//! This file joins the two. After each event it runs consensus until no input is left, and handles each output:
//!
//! - *Eager* messages leave at once. A leader's appends are eager, so its own fsync overlaps with the followers'.
//! - New records are validated by executing them, and only then written.
//! - *Gated* messages, such as votes and acknowledgements, promise that something is on disk. They leave only when the
//!   fsync of their writes has completed.
//! - Committed records are applied, and their clients answered.

use raftbank_consensus::{self as consensus, Input, NodeId, Output, Record, Role, Term};
use raftbank_ledger::{Violation, header_hash_of};

use crate::action::{Action, Notice};
use crate::archive::lookups::LookupPurpose;
use crate::blocks::chain::Validation;
use crate::blocks::log_writer::SyncWaiter;
use crate::event::{Event, Now};
use crate::member_health::monitor::MemberMonitor;
use crate::message::DropReason;
use crate::node::Node;

impl Node {
    /// Handles one event and appends the resulting actions, in order. `more` promises another event before they are
    /// performed, so writes can wait to share one block, and reads one barrier.
    pub fn step(&mut self, now: Now, event: Event, more: bool, actions: &mut Vec<Action>) {
        let mut next = self.lookups.admit(event);
        while let Some(event) = next.filter(|_| !self.cx.has_stopped()) {
            self.cx.begin(now, more || self.lookups.has_deferred());
            self.handle_event(event);
            next = self.lookups.resume();
        }
        self.cx.take_actions(actions);
    }

    /// Returns whether the node is deferring all events until a lookup completes. The driver should then hold back what
    /// it can.
    pub fn is_paused(&self) -> bool {
        self.lookups.is_paused()
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::TicksSkipped(ticks) => self.inputs.push_back(Input::TicksSkipped(ticks)),
            Event::Tick => self.tick(),
            Event::Frame { from, payload } => self.receive(from, &payload),
            Event::CorruptFrame { from } => self.peers.record_drop(from, DropReason::Damaged, &self.cx),
            Event::Link(change) => self.link_changed(change),
            Event::Incumbent(incumbent) => self.incumbent_found(incumbent),
            Event::Fenced(copy) => self.fencing.record_copy(copy, &self.cx),
            Event::OtherVersion(version) => self.health.other_version = Some((version, self.cx.now_ms())),
            Event::Request { token, request } => self.client_request(token, request),
            Event::ClientGone { token } => {
                self.watchers.forget(token, &mut self.cx);
                self.checkpoints.forget_client(token);
                self.tracker.forget_client(token);
            }
            Event::Synced { group } => self.synced(group),
            Event::StoreBusy { age_ms } => self.disk.store_busy(age_ms, &self.cx),
            Event::DiskSpace { is_out_of_space, is_short } => self.space_changed(is_out_of_space, is_short),
            Event::Loaded { peer, from, records } => self.inputs.push_back(Input::Loaded { peer, from, records }),
            Event::RootRead { peer, size, root } => self.root_read(peer, size, root),
            Event::Fetched { job, fetched } => self.fetched(job, fetched),
            Event::Archived { height } => self.archived(height),
            Event::Mined { job, nonce } => self.mined(job, nonce),
            Event::WindowExpired { window } => self.batcher.window_expired(window),
            Event::Shutdown => self.leadership.begin_shutdown(self.cx.now_ms()),
        }
        self.run_consensus();
        if !self.cx.has_stopped() {
            self.watchers.publish_trace(&mut self.cx);
        }
    }

    fn tick(&mut self) {
        // Consensus goes first, so that peers learn the commit index before they are asked to sign that head.
        // Without ticks it never campaigns, which a fenced node must not do.
        if self.fence().is_none() {
            self.inputs.push_back(Input::Tick);
        }
        self.run_consensus();
        if self.cx.has_stopped() {
            return;
        }
        self.cx.set_round_trip_ticks(self.engine.round_trip_ticks());
        self.build_empty_block();
        self.review_service();
        self.expire_requests();
        self.retry_requests();
        let has_sent = self.peers.beacon(self.standing(), self.announced_log_end(), &mut self.cx);
        if has_sent {
            for peer in self.cx.others() {
                self.send_chain(peer);
                self.send_promises(peer);
            }
        }
        self.review_fencing();
        self.advance_inquiries();
        self.checkpoints.expire(self.has_leader(), &mut self.cx);
        if self.leadership.is_leader() {
            self.checkpoints.collect_signatures(self.chain.state().members(), &mut self.cx);
            self.checkpoints.collect_for_change(self.chain.state().members(), &self.peers, &mut self.cx);
            self.advance_membership();
        } else {
            self.checkpoints.stop_collecting();
        }
        self.disk.tick(!self.writer.is_idle(), &self.cx);
        self.transfer_if_disk_stalled();
        self.monitor_members();
        self.check_health();
        if let Some(index) = self.divergence.disputed_index() {
            self.divergence.query_peers(self.leader_that_committed(index), &mut self.cx);
        }
    }

    /// Returns how many of the next ticks may be delayed and delivered together, right before the next other event. It
    /// is zero unless consensus and the node are both idle, and at most two heartbeats.
    pub fn quiet_ticks(&self) -> u32 {
        let is_idle = self.tracker.len() == 0
            && self.writer.is_idle()
            && self.checkpoints.is_idle()
            && self.inquiries.is_empty()
            && self.divergence.disputed_index().is_none()
            && !self.leadership.is_stopping()
            && self.peers.has_announced(self.chain.height());
        let max = 2 * self.cx.config().timers.heartbeat_ticks;
        if is_idle { self.engine.quiet_ticks().min(max) } else { 0 }
    }

    /// Runs consensus until it has no input left. Each output is handled in full before the next input.
    pub(crate) fn run_consensus(&mut self) {
        while let Some(input) = self.next_input() {
            let output = self.engine.step(input);
            self.handle_output(output);
        }
        if self.cx.has_stopped() {
            return;
        }
        // During a pause the log write is still held back, and it may contain records that are applied already.
        if !self.is_paused() {
            self.chain.end_step();
            self.writer.write_state(&mut self.cx);
        }
        self.checkpoints.adopt_reached(self.chain.state().members(), &mut self.cx);
        self.stop_if_done();
    }

    fn next_input(&mut self) -> Option<Input> {
        if self.cx.has_stopped() || self.is_paused() {
            return None;
        }
        // New log records are validated first, one at a time. A committed record is thus applied as soon as it passes,
        // and the next block executes on the applied state instead of on a stack of uncommitted blocks.
        match self.chain.validate_next(&self.cx) {
            Some(Validation::Passed(index)) => {
                self.divergence.record_passed(index);
                return Some(Input::Checked(index));
            }
            Some(Validation::Failed(record, violation)) => return self.dispute(&record, &violation),
            Some(Validation::NeedsLookup(ids)) => {
                self.look_up(LookupPurpose::Validate, ids);
                return None;
            }
            None => self.writer.write_log(&mut self.cx),
        }
        if self.inputs.is_empty() {
            // Requests that arrive together share a block, and reads a barrier.
            if self.leadership.is_serving() && !self.cx.more_follows() {
                self.build_block();
                self.inputs.extend(self.reads.next_barrier());
            }
            if self.leadership.is_stopping() {
                let can_transfer = !self.batcher.is_busy() && self.peers.has_quorum(&self.cx);
                let successor = self.successor_with_space();
                self.inputs.extend(self.leadership.step_down(can_transfer, successor));
            }
        }
        self.inputs.pop_front()
    }

    /// Carries out one output of consensus. Commits come before writes, so new records are validated on the latest
    /// state.
    pub(crate) fn handle_output(&mut self, output: Output) {
        let Output { group, writes, eager, gated, loads, events } = output;
        self.cx.send_consensus(eager);
        for event in events {
            if self.cx.has_stopped() {
                return;
            }
            self.consensus_event(event);
        }
        let members_changed = self.chain.log_changed(&writes);
        if members_changed {
            self.cx.set_members(self.chain.state().members(), self.chain.members_ahead());
        }
        if let Some(group) = group {
            self.writer.stage(group, writes, gated);
        }
        for consensus::Load { peer, from, bytes_max } in loads {
            self.cx.act(Action::Load { peer, from, bytes_max });
        }
    }

    fn consensus_event(&mut self, event: consensus::Event) {
        match event {
            consensus::Event::Committed(records) => self.apply_committed(&records),
            consensus::Event::ReadReady { id, index } => {
                self.reads.confirmed(id, index);
                self.serve_reads();
            }
            consensus::Event::ReadRefused(id) => {
                for ticket in self.reads.refused(id) {
                    self.route(ticket);
                }
            }
            consensus::Event::Refused(_) => self.proposal_refused(),
            consensus::Event::Role { role, leader, term } => self.role_changed(role, leader, term),
            consensus::Event::Impossible { from, what } => self.peers.impossible(from, &what, &mut self.cx),
            consensus::Event::Contradicted(index) => self.stop(
                6,
                format!(
                    "compare with the other nodes first: run `bankctl verify` on each. This node was the leader, \
                     and a quorum computed a different result for its record {index}. If their ledger is correct, \
                     this node's state is corrupt; `raftbankd --verify` shows whether its data directory is too"
                ),
            ),
            consensus::Event::TransferStarted(to) => {
                self.transfer_sent();
                self.cx.notice(Notice::TransferringLeadership { to });
            }
            consensus::Event::TransferFailed => match self.transfer.take() {
                Some(transfer) => self.transfer_timed_out(transfer),
                None => {
                    self.cx.info("no member took over leadership; stepping down".to_owned());
                    self.inputs.extend(self.leadership.transfer_failed());
                }
            },
        }
    }

    fn role_changed(&mut self, role: Role, leader: Option<NodeId>, term: Term) {
        let was_deposed = self.leadership.update(role, leader, term);
        if was_deposed {
            self.monitor = None;
        }
        if role == Role::Leader && self.monitor.is_none() {
            self.monitor = Some(MemberMonitor::new(self.engine.status().last_index, self.cx.now_ms()));
        }
        self.cx.notice(Notice::Role { role, leader, term });
        self.watchers.broadcast(&self.role_event(), &mut self.cx);
        self.reroute();
        if was_deposed {
            // Queued requests go to the next leader. Blocks that were proposed wait until the log decides them.
            let transfers = self.transfer.take().map_or_else(Vec::new, |transfer| transfer.tickets);
            let tickets =
                [self.batcher.abandon(&mut self.cx), self.reads.abandon(), self.abandon_inquiries(), transfers];
            for ticket in tickets.concat() {
                self.route(ticket);
            }
        }
    }

    /// Refuses a record whose result differs from the leader's.
    fn dispute(&mut self, record: &Record, violation: &Violation) -> Option<Input> {
        let index = record.index;
        let term = record.term;
        let leader = self.leadership.leader().map_or("?", |leader| self.cx.name(leader));
        self.cx.warn(format!("not acknowledging record {index} of term {term} from {leader}: {violation}"));
        if let Some(Ok(block)) = record.entry.as_ref().map(|entry| header_hash_of(entry)) {
            let by = self.leader_that_committed(index);
            let has_two_leaders =
                self.divergence.dispute(index, self.chain.head_with(block), violation.to_string(), by);
            if has_two_leaders && let Some(by) = by {
                self.outvoted(by);
            }
        }
        if self.cx.has_stopped() {
            return None;
        }
        // The records before it are valid, and are still written.
        self.writer.discard_from(index);
        self.writer.write_log(&mut self.cx);
        Some(Input::Dispute(index))
    }

    /// Returns the leader, if it reports this record as committed.
    fn leader_that_committed(&self, index: u64) -> Option<NodeId> {
        self.leadership.leader().filter(|_| self.engine.status().decided >= index)
    }

    /// Stops the node, because a second member has confirmed the block that it disputes.
    pub(crate) fn outvoted(&mut self, other: NodeId) {
        if let Some(reason) = self.divergence.outvoted(other, &self.cx) {
            self.stop(6, reason);
        }
    }

    fn synced(&mut self, group: u64) {
        self.disk.synced();
        match self.writer.synced(group) {
            Some(SyncWaiter::Engine { group, gated }) => {
                self.cx.send_consensus(gated);
                self.inputs.push_back(Input::Synced(group));
            }
            Some(SyncWaiter::Peer { peer, incarnation }) => self.peers.incarnation_stored(peer, incarnation, &self.cx),
            Some(SyncWaiter::Introduced { peer, incarnation }) => self.peers.remember(peer, incarnation),
            Some(SyncWaiter::Probe { leader, term, number }) => self.probe_synced(leader, term, number),
            None => {}
        }
    }
}
