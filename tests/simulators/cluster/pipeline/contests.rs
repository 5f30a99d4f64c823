//! Requests that depend on a block in flight. A contest begins with one request. As soon as a leader proposes it, it is
//! sent again, its id is reused for other content, or a request follows that it makes fail: at the leader, or through
//! another node.
//!
//! Any of the rivals may win if the block is lost, so they are not in the clients' history. [`crate::simulators::cluster::answers`]
//! checks their responses. They outwait every fault, so one that a node forgets is still there in the end.

use std::collections::BTreeMap;

use raftbank_api::{NodeRequest, Write};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Account, Block, Operation, Request, RequestId};

use crate::simulators::cluster::answers::Writes;
use crate::simulators::cluster::event::Event;
use crate::simulators::cluster::operator::OPERATOR;
use crate::simulators::cluster::{World, requests};
use crate::simulators::kernel::{Cut, Simulation};

/// The client number of all these requests.
pub const CONTESTANT: usize = OPERATOR - 1;

/// Longer than any run.
const TIMEOUT_MS: u32 = 600_000;

/// The contests of one run.
#[derive(Debug, Default)]
pub struct Contests {
    last_id: u64,
    /// The first requests that no leader has proposed yet.
    unproposed: BTreeMap<RequestId, Request>,
}

impl World {
    /// Begins a few contests within a round trip, and schedules the next such burst.
    pub(in crate::simulators::cluster) fn burst(&mut self) {
        if self.faults.is_some() {
            let pause_us = self.kernel.rng.range(60_000, 200_000);
            let count = self.kernel.rng.range(2, 4);
            self.later(pause_us, Event::Burst);
            self.schedule_contests(count);
        }
    }

    /// Schedules contests so that each begins while the previous one is in flight.
    pub(super) fn schedule_contests(&mut self, count: u64) {
        let Some(directed) = self.directed else { return };
        for number in 0..count {
            self.later(number * directed.delay_us * 2 / 3, Event::Contest);
        }
    }

    /// Begins a contest at the leader.
    pub(in crate::simulators::cluster) fn contest(&mut self) {
        let Some(leader) = self.leader() else { return };
        let mut first = self.new_payment();
        if let Operation::Transfer { amount, .. } = first.operation
            && self.kernel.rng.chance(400)
        {
            let account = Account::parse(&format!("x{}", self.contests.last_id)).expect("a valid name");
            first.operation = Operation::Open { account, asset: amount.asset, overdraft: 0 };
        }
        self.submit(0, leader, &first, TIMEOUT_MS);
        self.contests.unproposed.insert(first.id.clone(), first);
    }

    /// Sends the rivals of the contests whose first request is in a leader's new block.
    pub(super) fn contest_again(&mut self, leader: NodeId, block: &Block) {
        let Some(directed) = self.directed else { return };
        for entry in &block.entries {
            let Some(first) = self.contests.unproposed.remove(&entry.request.id) else { continue };
            for _ in 0..self.kernel.rng.range(1, 2) {
                let other = self.new_payment();
                let rival = match self.kernel.rng.below(3) {
                    0 => Request { id: first.id.clone(), ..other },
                    1 if matches!(first.operation, Operation::Open { .. }) => Request { id: other.id, ..first.clone() },
                    _ => first.clone(),
                };
                let ids = self.ids();
                let node = if self.kernel.rng.chance(400) { leader } else { self.kernel.rng.pick(&ids) };
                let delay_us = self.kernel.rng.below(directed.delay_us);
                self.submit(delay_us, node, &rival, TIMEOUT_MS);
            }
        }
    }

    /// Counts the writes, arriving at a node, whose ids are in the leader's pipeline.
    pub(in crate::simulators::cluster) fn count_retries(&mut self, node: NodeId, writes: &Writes) {
        let Some(leader) = self.leader().filter(|leader| self.has_pipeline(*leader)) else { return };
        let Some(process) = &self.machine(leader).process else { return };
        let term = process.node.role().2;
        let applied = process.node.applied();
        for (_, proposal) in self.blocks.proposed.range_mut((term, applied + 1)..(term + 1, 0)) {
            for (id, digest) in writes {
                let Some(entry) = proposal.block.entries.iter().find(|entry| entry.request.id == *id) else { continue };
                proposal.is_retried = true;
                *match (entry.request.digest() == *digest, node == leader) {
                    (true, true) => &mut self.counts.retried_at_leader,
                    (true, false) => &mut self.counts.retried_elsewhere,
                    (false, true) => &mut self.counts.reused_at_leader,
                    (false, false) => &mut self.counts.reused_elsewhere,
                } += 1;
            }
        }
    }

    /// Cuts off the leader of an idle cluster until it is replaced, and gives it blocks to lose. The first request
    /// expires, so no retry of it moves the next leader's log on to the indexes of the others.
    pub(in crate::simulators::cluster) fn strand_pipeline(&mut self) {
        let Some(leader) = self.leader() else { return };
        self.kernel.line(format_args!("{leader:?} is cut off from an idle cluster"));
        self.kernel.cut(Cut::Isolate, leader);
        self.later(700_000, Event::Heal);
        for (delay_us, timeout_ms) in [(0, 100), (30_000, TIMEOUT_MS), (60_000, TIMEOUT_MS)] {
            let request = self.new_payment();
            self.submit(delay_us, leader, &request, timeout_ms);
        }
    }

    /// The writes of contests that wait at a member.
    pub(in crate::simulators::cluster) fn unanswered(&self) -> Vec<(NodeId, &RequestId)> {
        let mut waiting = Vec::new();
        for machine in self.member_machines() {
            let tokens = machine.process.iter().flat_map(|process| process.tokens.values());
            let writes = tokens.filter(|(client, _)| *client == CONTESTANT).flat_map(|(_, writes)| writes);
            waiting.extend(writes.map(|(id, _)| (machine.id, id)));
        }
        waiting
    }

    fn new_payment(&mut self) -> Request {
        self.contests.last_id += 1;
        let (from, to, amount) = requests::affordable(&mut self.kernel.rng);
        let operation = Operation::Transfer { from, to, amount, memo: String::new() };
        Request::new(requests::id("contest-", self.contests.last_id), operation).expect("within the bounds")
    }

    fn submit(&mut self, delay_us: u64, node: NodeId, request: &Request, timeout_ms: u32) {
        self.asked.insert(request.encode());
        let request = NodeRequest::from(Write::one(request.encode())).within(timeout_ms);
        let epoch = self.machine(node).epoch;
        self.later(delay_us, Event::Request { node, epoch, client: CONTESTANT, copy: 0, request });
    }
}
