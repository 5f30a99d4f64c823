//! Replication to one peer: finding where the logs match, then keeping a bounded window of records in flight.
//!
//! While *probing*, one append at a time searches for the last common record. A reply either matches, or reports a
//! conflict that moves `next` back by whole terms. After a match, appends are *pipelined* within a window. A lost
//! message is detected in three ways: a later append conflicts, the reply to a round begun two heartbeats after the
//! send still lacks it, or the driver reports a link reset.

use std::collections::VecDeque;

use super::chunk_size::ChunkSize;
use super::timeouts::RoundTrip;
use super::{Replica, RoleState, rules};
use crate::log::{Log, record_bytes};
use crate::message::{AppendReply, Body};
use crate::{Index, Load, NodeId, Record, Timers};

/// The maximum number of non-empty appends in flight to one peer.
const INFLIGHT_MESSAGES_MAX: usize = 64;
/// The window in chunks: another chunk is sent while less than this is in flight.
const INFLIGHT_CHUNKS_MAX: usize = 4;
/// Heartbeats after which an unacknowledged append is suspected lost.
const RETRY_HEARTBEATS: u32 = 2;
/// Heartbeats after which an unanswered load is requested again.
const LOAD_HEARTBEATS_MAX: u32 = 100;

#[derive(Debug)]
pub(super) struct Progress {
    /// The match index: durable on the peer and equal to this leader's log. Never decreases.
    pub matched: Index,
    /// The leader's round when `matched` last grew. Replies to later rounds were sent after that acknowledgement.
    matched_round: u64,
    /// It has since refused an append for lack of a record up to `matched`.
    pub has_lost_records: bool,
    /// The next record to send.
    next: Index,
    /// Looking for the last common record.
    probing: bool,
    /// While probing: a probe is in flight.
    is_probe_sent: bool,
    /// Last index, bytes and sending time of each append that is not acknowledged.
    inflight: VecDeque<(Index, usize, u64)>,
    /// The number of heartbeats so far, which is the clock for those times.
    age: u64,
    learner_chunk: ChunkSize,
    inflight_bytes: usize,
    /// Heartbeats since the last record was sent, while some are not acknowledged.
    heartbeats: u32,
    /// A reply to this round or a later one that lacks records proves them lost.
    suspect_from: Option<u64>,
    /// The first index of a pending load, and the heartbeats since it was requested.
    loading: Option<(Index, u32)>,

    /// The newest round that it answered.
    pub round: u64,
    /// When it last answered.
    pub heard: u64,
    pub round_trip: RoundTrip,
    /// The heartbeat round that is being timed, and when it began.
    timed: Option<(u64, u64)>,
    /// The record whose result it disputes.
    pub disputed: Option<Index>,
    /// The peer gets an append in this step, even an empty one.
    pub needs_append: bool,
    /// The commit index in the last append.
    pub sent_commit: Index,
}

impl Progress {
    pub fn new(next: Index, now: u64, round_trip: RoundTrip) -> Self {
        Self {
            matched: 0,
            matched_round: 0,
            has_lost_records: false,
            next,
            probing: true,
            is_probe_sent: false,
            inflight: VecDeque::new(),
            age: 0,
            learner_chunk: ChunkSize::default(),
            inflight_bytes: 0,
            heartbeats: 0,
            suspect_from: None,
            loading: None,
            round: 0,
            heard: now,
            round_trip,
            timed: None,
            disputed: None,
            needs_append: false,
            sent_commit: 0,
        }
    }

    /// The tick at which the peer will have been silent for the longest election timeout.
    pub fn active_until(&self, timers: Timers) -> u64 {
        self.heard + u64::from(self.round_trip.stretch(timers).election_ticks_max)
    }

    pub fn is_active(&self, now: u64, timers: Timers) -> bool {
        now < self.active_until(timers)
    }

    /// Takes a sample from the reply to the timed round. If a later round is answered first, the timed one was lost, or
    /// its reply waits for the peer's disk.
    pub fn measure_round_trip(&mut self, answered: u64, now: u64, timers: Timers) {
        if let Some((round, began)) = self.timed.take_if(|(round, _)| answered >= *round)
            && round == answered
        {
            self.round_trip.record(RoundTrip::new(now - began, timers));
        }
    }

    /// A heartbeat interval has passed.
    pub fn heartbeat(&mut self, round: u64, now: u64) {
        self.age += 1;
        self.timed.get_or_insert((round, now));
        // Also covers records that a probe carried, and unsynced ones that the peer lost in a crash.
        if !self.probing && self.next > self.matched + 1 {
            self.heartbeats += 1;
            if self.heartbeats == RETRY_HEARTBEATS {
                self.suspect_from = Some(round);
            }
        }
        if let Some((_, heartbeats)) = &mut self.loading {
            *heartbeats += 1;
            if *heartbeats > LOAD_HEARTBEATS_MAX {
                self.loading = None;
            }
        }
    }

    fn probe(&mut self, next: Index) {
        self.next = next;
        self.probing = true;
        self.is_probe_sent = false;
        self.inflight.clear();
        self.inflight_bytes = 0;
        self.heartbeats = 0;
        self.suspect_from = None;
        self.loading = None;
    }

    fn sent(&mut self, records: &[Record]) {
        let Some(last) = records.last() else { return };
        let bytes = records.iter().map(record_bytes).sum();
        self.next = last.index + 1;
        self.inflight.push_back((last.index, bytes, self.age));
        self.inflight_bytes += bytes;
        self.heartbeats = 0;
        self.suspect_from = None;
    }

    fn window_open(&self, chunk_bytes_max: usize) -> bool {
        self.inflight.len() < INFLIGHT_MESSAGES_MAX
            && self.inflight_bytes < chunk_bytes_max.saturating_mul(INFLIGHT_CHUNKS_MAX)
    }

    pub fn handle_reply(&mut self, reply: &AppendReply, round: u64, now: u64, log: &Log) {
        self.heard = self.heard.max(now);
        if reply.disputed.is_some() || reply.round >= self.round {
            self.disputed = reply.disputed;
        }
        if reply.round > self.matched_round && reply.round >= self.round {
            self.has_lost_records = match reply.conflict {
                Some(conflict) => self.has_lost_records || conflict.refused <= self.matched,
                None => false,
            };
        }
        self.round = self.round.max(reply.round);
        match reply.conflict {
            Some(conflict) => {
                // A conflict for an older append is already handled.
                let current =
                    if self.probing { conflict.refused + 1 == self.next } else { conflict.refused < self.next };
                if current && conflict.refused > self.matched {
                    let agree = log.last_not_above(conflict.index, conflict.term).last_index;
                    assert!(agree < self.next);
                    self.probe(agree.max(self.matched) + 1);
                }
            }
            None => self.record_match(reply, round),
        }
    }

    fn record_match(&mut self, reply: &AppendReply, round: u64) {
        if reply.acknowledged > self.matched {
            self.matched = reply.acknowledged;
            self.matched_round = round;
            self.has_lost_records = false;
        }
        while let Some((last, bytes, sent)) = self.inflight.front().copied()
            && last <= self.matched
        {
            self.inflight.pop_front();
            self.inflight_bytes -= bytes;
            self.learner_chunk.acknowledged(bytes, self.age - sent);
        }
        if reply.verified + 1 >= self.next {
            self.probing = false;
            self.next = reply.verified + 1;
        } else if self.suspect_from.is_some_and(|round| reply.round >= round) {
            self.probe(reply.verified.max(self.matched) + 1);
        }
    }
}

impl Replica {
    /// Sends each peer the records that its window allows, and an empty append to those that need one.
    pub(super) fn replicate(&mut self) {
        if !matches!(self.state, RoleState::Leader(_)) {
            return;
        }
        for peer in self.peers.clone() {
            while let Some(records) = self.next_chunk(peer) {
                self.send_append(peer, records);
            }
            let RoleState::Leader(leader) = &self.state else { return };
            if leader.peer(peer).needs_append {
                self.send_append(peer, Vec::new());
            }
        }
    }

    /// The records to send now. A probe below the cache is empty: nothing is loaded until the logs match somewhere.
    fn next_chunk(&mut self, id: NodeId) -> Option<Vec<Record>> {
        let RoleState::Leader(leader) = &mut self.state else { return None };
        let peer = leader.peers.get_mut(&id)?;
        let limit = if self.configs.current().voters.contains(&id) { usize::MAX } else { peer.learner_chunk.bytes() };
        let bytes_max = self.chunk_bytes_max.min(limit);
        // A peer rejects a record that it disputes until that commits, but it still gets heartbeats.
        let commit = self.log.commit();
        let settled = peer.disputed.is_none_or(|disputed| peer.next < disputed || commit >= disputed);
        if peer.probing {
            let is_due = !std::mem::replace(&mut peer.is_probe_sent, true);
            let chunk = || self.log.chunk(peer.next, bytes_max).filter(|_| settled).unwrap_or_default();
            return is_due.then(chunk);
        }
        if !settled || peer.loading.is_some() || peer.next > self.log.last_index() || !peer.window_open(bytes_max) {
            return None;
        }
        let chunk = self.log.chunk(peer.next, bytes_max);
        if chunk.is_none() {
            peer.loading = Some((peer.next, 0));
            self.out.loads.push(Load { peer: id, from: peer.next, bytes_max });
        }
        chunk
    }

    pub(super) fn send_append(&mut self, to: NodeId, records: Vec<Record>) {
        let RoleState::Leader(leader) = &mut self.state else { return };
        let round = leader.round;
        let Some(peer) = leader.peers.get_mut(&to) else { return };
        peer.needs_append = false;
        peer.sent_commit = self.log.commit();
        // An empty append may overtake records, so it refers to the match index, which always passes the check.
        let prev_index = if records.is_empty() && !peer.probing { peer.matched } else { peer.next - 1 };
        if !peer.probing {
            peer.sent(&records);
        }
        let append = rules::append_request(&self.log, prev_index, round, peer.round_trip.ticks(), records);
        self.eager(to, Body::Append(append));
    }

    /// The driver has read records that the cache had dropped.
    pub(super) fn loaded(&mut self, id: NodeId, from: Index, records: Vec<Record>) {
        let are_own =
            |(record, index): &(Record, Index)| record.index == *index && self.log.term_at(*index) == Some(record.term);
        let records = records.into_iter().zip(from..=self.log.commit()).take_while(are_own).map(|(record, _)| record);
        let records: Vec<Record> = records.collect();
        let RoleState::Leader(leader) = &mut self.state else { return self.loaded_for_candidate(id, from, records) };
        let Some(peer) = leader.peers.get_mut(&id) else { return };
        let awaited = peer.loading.take_if(|(wanted, _)| *wanted == from);
        if awaited.is_none() || peer.probing || peer.next != from {
            return; // from an earlier term, or no longer needed
        }
        if records.is_empty() {
            peer.loading = Some((from, LOAD_HEARTBEATS_MAX)); // retried with the next heartbeat
            return;
        }
        self.send_append(id, records);
    }

    /// Assumes that the messages in flight to this peer are lost.
    pub(super) fn link_reset(&mut self, id: NodeId) {
        match &mut self.state {
            RoleState::Leader(leader) => {
                if let Some(peer) = leader.peers.get_mut(&id) {
                    let next = if peer.probing { peer.next } else { peer.matched + 1 };
                    peer.probe(next);
                }
            }
            // The last reply may be lost too, so the leader's probe must get a new one.
            RoleState::Follower(follower) if follower.leader == Some(id) => follower.forget_last_reply(),
            RoleState::PreCandidate(_) | RoleState::Candidate(_) if self.configs.others().contains(&id) => {
                self.request_vote(id)
            }
            _ => {}
        }
    }
}
