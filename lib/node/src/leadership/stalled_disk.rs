//! A leader whose disk has stalled transfers leadership, if the other voters can do without it.
//!
//! Votes must be synced, so an election among slow disks would leave the cluster without a leader for as long as they
//! take. The transfer therefore needs a quorum of *prompt* followers: those that have acknowledged a new record in time
//! since they were last late. If all disks are slow there are none, and leadership stays where it is.

use std::collections::BTreeMap;

use raftbank_consensus::{Index, Input, NodeId, PeerStatus, Status};

use crate::leadership::state::LeaderTransfer;
use crate::node::Node;
use crate::rules;

/// The shortest interval between samples. A follower is late if it lacks a record that the previous sample had.
const SAMPLE_MS_MIN: u64 = 500;
/// The longest one, which must stay below the time after which a sync has stalled.
const SAMPLE_MS_MAX: u64 = 1_000;
/// Election timeouts between attempts. One that fails pauses writes for a single timeout.
const RETRY_ELECTIONS: u64 = 10;

/// What a leader has seen of its followers' latency.
#[derive(Debug, Default)]
pub(crate) struct FollowerLatency {
    sampled_ms: u64,
    /// The leader's last index at the last sample.
    due: Index,
    /// The leader's last index when each follower was last late.
    late_through: BTreeMap<NodeId, Index>,
    /// The transfers attempted so far. Each goes to the next candidate.
    attempts: usize,
    next_attempt_ms: u64,
}

impl FollowerLatency {
    fn sample(&mut self, engine: &Status, now_ms: u64) {
        for peer in engine.peers.iter().filter(|peer| peer.matched < self.due) {
            self.late_through.insert(peer.id, engine.last_index);
        }
        self.due = engine.last_index;
        self.sampled_ms = now_ms;
    }

    fn is_prompt(&self, peer: &PeerStatus) -> bool {
        let late_through = self.late_through.get(&peer.id).copied().unwrap_or(0);
        peer.active && peer.disputes.is_none() && rules::is_prompt(peer.matched, late_through)
    }
}

impl Node {
    /// Runs at every tick.
    pub(crate) fn transfer_if_disk_stalled(&mut self) {
        if !self.leadership.is_leader() {
            self.follower_latency = FollowerLatency::default();
            return;
        }
        let latency = &mut self.follower_latency;
        if self.cx.since_ms(latency.sampled_ms) < self.cx.election_ms().clamp(SAMPLE_MS_MIN, SAMPLE_MS_MAX) {
            return;
        }
        let engine = self.engine.status();
        let now_ms = self.cx.now_ms();
        latency.sample(&engine, now_ms);
        if !engine.can_propose || !self.leadership.may_propose() || now_ms < latency.next_attempt_ms {
            return;
        }
        let voters = engine.peers.iter().filter(|peer| self.cx.is_voter(peer.id));
        let prompt: Vec<NodeId> = voters.filter(|peer| latency.is_prompt(peer)).map(|peer| peer.id).collect();
        if !rules::yields_leadership(self.disk.is_stalled(), prompt.len(), self.cx.quorum()) {
            return;
        }
        let has_space = |id: &NodeId| self.peers.get(*id).is_some_and(|peer| !peer.is_out_of_space);
        let candidates: Vec<NodeId> = prompt.into_iter().filter(has_space).collect();
        if candidates.is_empty() {
            return;
        }
        let successor = candidates[latency.attempts % candidates.len()];
        latency.attempts += 1;
        latency.next_attempt_ms = now_ms + RETRY_ELECTIONS * self.cx.election_ms();
        let to = self.cx.members().get(successor.0).expect("a voter is a member").name.clone();
        self.cx.warn(format!("this node's disk has stalled; asking {to} to take over leadership"));
        self.transfer = Some(LeaderTransfer { to, was_sent: false, tickets: Vec::new() });
        self.leadership.begin_transfer();
        self.inputs.push_back(Input::TransferLeadership(Some(successor)));
    }
}
