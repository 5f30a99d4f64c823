//! The leader: appends proposals, tracks replication, commits, and steps down when it loses its quorum.
//!
//! The leader appends each proposal to its own log, and sends it to the followers (`progress.rs`). Each reports how
//! much of its log matches the leader's and is on disk. A record is *committed* once a quorum has it. Any later leader
//! needs the votes of a quorum, and two quorums share a member, so no later leader can be without it.
//!
//! With five voters whose logs are durable up to these indexes, the commit index is 7:
//!
//! ```text
//! n1 (leader)  n2  n3  n4  n5
//! 9            9   7   4   2
//! ```
//!
//! That holds only if record 7 is of the leader's own term (Raft thesis §3.6.2). A new leader therefore begins by
//! appending a no-op. Once that commits, so has everything before it, and the leader begins to serve.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::progress::Progress;
use super::reads::Read;
use super::transfer::LeadershipTransfer;
use super::{Replica, RoleState, rules};
use crate::message::{AppendReply, Conflict};
use crate::{Entry, Event, Index, Members, NodeId, Record, Role, Term};

#[derive(Debug)]
pub(super) struct Leader {
    /// Index of the no-op: the first record of this term.
    pub first_index: Index,
    pub peers: BTreeMap<NodeId, Progress>,
    /// The newest heartbeat round.
    pub round: u64,
    heartbeat_due: u64,
    /// Oldest first.
    pub reads: VecDeque<Read>,
    /// The disputed records already reported to the driver.
    contradicted: BTreeSet<Index>,
    /// The leadership transfer in progress.
    pub transfer: Option<LeadershipTransfer>,
}

impl Leader {
    pub fn peer(&self, id: NodeId) -> &Progress {
        self.peers.get(&id).expect("the leader tracks the progress of every peer")
    }

    /// Starts a heartbeat round, which sends an append to every peer in this step.
    pub fn new_round(&mut self) {
        self.round += 1;
        self.append_to_all();
    }

    /// Every peer gets at least an empty append in this step.
    pub fn append_to_all(&mut self) {
        for peer in self.peers.values_mut() {
            peer.needs_append = true;
        }
    }
}

impl Replica {
    /// True for a leader whose no-op is committed, and whose commit index is therefore current.
    pub(super) fn is_serving(&self) -> bool {
        matches!(&self.state, RoleState::Leader(leader) if leader.first_index <= self.log.commit())
    }

    pub(super) fn become_leader(&mut self) {
        assert!(self.role() == Role::Candidate, "only a candidate whose own vote is durable can become leader");
        assert!(self.hard_synced == self.hard, "only a candidate whose own vote is durable can become leader");
        self.votes_due = None;
        let first_index = self.log.last_index() + 1;
        let peers = self.peers.iter().map(|id| (*id, Progress::new(first_index, self.now, self.round_trip))).collect();
        let mut leader = Leader {
            first_index,
            peers,
            round: 0,
            heartbeat_due: self.now + u64::from(self.timers.heartbeat_ticks),
            reads: VecDeque::new(),
            contradicted: BTreeSet::new(),
            transfer: None,
        };
        leader.new_round();
        self.state = RoleState::Leader(Box::new(leader));
        self.splice(vec![Record { index: first_index, term: self.hard.term, entry: None, members: None }]);
    }

    /// The next tick at which [`Replica::leader_tick`] has work, unless another input arrives first.
    pub(super) fn leader_due(&self, leader: &Leader) -> u64 {
        if leader.transfer.is_some() || leader.peers.values().any(|peer| peer.sent_commit < self.log.commit()) {
            return self.now;
        }
        leader.heartbeat_due.min(self.configs.reached(leader, u64::MAX, |peer| peer.active_until(self.timers)))
    }

    pub(super) fn leader_tick(&mut self) {
        let now = self.now;
        let RoleState::Leader(leader) = &mut self.state else { return };
        let active_until = self.configs.reached(leader, u64::MAX, |peer| peer.active_until(self.timers));
        if rules::has_lost_quorum(now, active_until) {
            // Check-quorum (§6.2): clients should look for another leader.
            return self.become_follower(self.hard.term, None);
        }
        // Send a commit index that no append has carried yet.
        let commit = self.log.commit();
        for peer in leader.peers.values_mut() {
            peer.needs_append |= peer.sent_commit < commit;
        }
        if now >= leader.heartbeat_due {
            leader.heartbeat_due = now + u64::from(self.timers.heartbeat_ticks);
            leader.new_round();
            let round = leader.round;
            for peer in leader.peers.values_mut() {
                peer.heartbeat(round, now);
            }
            if let Some(transfer) = &mut leader.transfer {
                transfer.repeat();
            }
        }
        self.transfer_tick();
    }

    pub(super) fn hasten_heartbeat(&mut self, ticks: u32) {
        if let RoleState::Leader(leader) = &mut self.state {
            leader.heartbeat_due = leader.heartbeat_due.saturating_sub(ticks.into()).max(self.now + 1);
        }
    }

    pub(super) fn send_commit_index(&mut self, peer: NodeId) {
        let commit = self.log.commit();
        let RoleState::Leader(leader) = &mut self.state else { return };
        if let Some(peer) = leader.peers.get_mut(&peer) {
            peer.needs_append |= peer.sent_commit < commit;
        }
    }

    pub(super) fn propose(&mut self, term: Term, last_index: Index, entry: Entry, members: Option<Box<Members>>) {
        // A block has the hash of its predecessor, so it is valid only at the position for which it was built.
        let stale = term != self.hard.term || last_index != self.log.last_index();
        if !rules::may_propose(self, members.is_some()) || self.is_transferring() || stale {
            self.out.events.push(Event::Refused(entry));
            return;
        }
        if let Some(members) = &members {
            assert!(
                self.configs.current().is_single_change(members),
                "more than one voter changes at once: {members:?}"
            );
        }
        self.splice(vec![Record { index: last_index + 1, term, entry: Some(entry), members }]);
    }

    /// Handles an append reply of the current term.
    pub(super) fn handle_append_reply(&mut self, from: NodeId, reply: &AppendReply) {
        let last_index = self.log.last_index();
        let RoleState::Leader(leader) = &mut self.state else { return };
        // No correct follower reports more than it was sent. Believing one could commit a record that no quorum has.
        let is_valid_conflict =
            |conflict: Conflict| conflict.index <= conflict.refused && conflict.refused <= last_index;
        let is_valid = reply.verified <= last_index
            && reply.acknowledged <= reply.verified
            && rules::is_known_round(leader.round, reply)
            && reply.conflict.is_none_or(is_valid_conflict);
        let Some(peer) = leader.peers.get_mut(&from) else { return };
        if !is_valid {
            return;
        }
        peer.measure_round_trip(reply.round, self.now, self.timers);
        peer.handle_reply(reply, leader.round, self.now, &self.log);
        self.advance_commit();
        self.confirm_reads();
        self.count_disputes();
    }

    /// Advances the commit index after a sync or an acknowledgement.
    pub(super) fn advance_commit(&mut self) {
        let RoleState::Leader(leader) = &mut self.state else { return };
        // The leader counts its own copy of a record only once that is durable (§10.2.1).
        let on_quorum = self.configs.reached(leader, self.log.synced(), |peer| peer.matched);
        if let Some(index) = rules::leader_commit(&self.log, self.hard.term, on_quorum) {
            // Otherwise the commit index travels with the next append or tick, which saves a message for each block.
            if !self.piggybacks_commit {
                leader.append_to_all();
            }
            self.commit_to(index);
        }
    }

    /// Reports a record that a quorum disputes, which means that this leader has diverged.
    fn count_disputes(&mut self) {
        let RoleState::Leader(leader) = &mut self.state else { return };
        for index in leader.peers.values().filter_map(|peer| peer.disputed) {
            let disputing = leader.peers.iter().filter(|(_, peer)| peer.disputed == Some(index)).map(|(id, _)| id);
            if self.configs.is_quorum(disputing, false) && leader.contradicted.insert(index) {
                self.out.events.push(Event::Contradicted(index));
            }
        }
    }
}
