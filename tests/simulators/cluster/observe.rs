//! The invariants of every step, checked from outside the nodes. [`crate::history`] has those of the end of a run.
//!
//! - **One leader per term** (Raft thesis §3.2), also across restarts.
//! - **State machine safety**: all nodes apply the same record at each index, and it is durable on a quorum before the
//!   first does.
//! - **Durability**: a term or vote is on disk before it is sent, and a record before it is acknowledged.
//! - **A leader without a quorum steps down**, and **an isolated node does not raise its term** (check-quorum and
//!   pre-vote, thesis §6.2 and §9.6).
//! - **Checkpoints** match the chain; see [`super::checkpoints`].
//! - **No exit without a cause**: 6 only after corruption, and 7 only after a failed sync or lookup.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_consensus::{NodeId, Role, Term};
use raftbank_ledger::{Hash, Member, Members};
use raftbank_node::Node;
use raftbank_node::message::Body;
use raftbank_store::StateWrite;

use super::checkpoints::Checkpoints;
use super::machine::{Machine, TICK_MS, TIMERS};
use crate::rules::{Violation, violated};
use crate::simulators::consensus::Promises;

/// After this long without a quorum a leader must have stepped down, and after this long in isolation a term must not
/// grow. An election timeout is at most 300 ms; the rest covers slow ticks and messages in flight.
const ALONE_US: u64 = 4 * TIMERS.election_ticks_max as u64 * TICK_MS * 1_000;

/// When one machine last received frames from its peers.
#[derive(Clone, Debug, Default)]
struct Contacts {
    /// The time of the last frame from each peer.
    heard_us: BTreeMap<NodeId, u64>,
    /// When its process started or resumed.
    begun_us: u64,
    /// Its term after [`ALONE_US`] in isolation.
    alone_term: Option<Term>,
}

/// The observer of one run.
#[derive(Debug)]
pub struct Observer {
    /// The members after the last record that any node has applied.
    pub members: Members,
    /// The term and block hash of each applied record, from index 1.
    applied: Vec<(Term, Option<Hash>)>,
    leaders: BTreeMap<Term, NodeId>,
    promises: Promises,
    contacts_by_node: BTreeMap<NodeId, Contacts>,
    /// Records that were durable on a disk that has been lost. They may have been acknowledged before.
    gone: BTreeSet<(u64, Term, NodeId)>,
    /// The observer of checkpoints.
    pub checkpoints: Checkpoints,
}

impl Observer {
    /// Starts with a cluster's initial members.
    pub fn new(cluster_id: Hash, members: Members) -> Self {
        Self {
            members,
            applied: Vec::new(),
            leaders: BTreeMap::new(),
            promises: Promises::default(),
            contacts_by_node: BTreeMap::new(),
            gone: BTreeSet::new(),
            checkpoints: Checkpoints::new(cluster_id),
        }
    }

    /// The number of blocks that any node has applied.
    pub fn blocks(&self) -> u64 {
        self.applied.iter().filter(|(_, block)| block.is_some()).count() as u64
    }

    /// The index of the last record that any node has applied.
    pub fn last_applied(&self) -> u64 {
        self.applied.len() as u64
    }

    /// The term of that record.
    pub fn last_term(&self) -> Term {
        self.applied.last().map_or(0, |(term, _)| *term)
    }

    /// Checks a record that a node has applied. `members` are those of its state afterwards.
    pub fn applied(
        &mut self,
        node: NodeId,
        members: &Members,
        write: &StateWrite,
        machines: &[Machine],
    ) -> Result<(), Violation> {
        let found = (write.term, write.delta.as_ref().map(|delta| delta.tip.hash));
        let Some(at) = (write.index as usize).checked_sub(1) else { violated!("{node:?} applies record 0") };
        match self.applied.get(at) {
            Some(known) if *known == found => Ok(()),
            Some(known) => violated!("{node:?} applies {found:?} as record {}, others applied {known:?}", write.index),
            None if at > self.applied.len() => {
                violated!("{node:?} applies record {}, only {} were committed", write.index, self.applied.len())
            }
            None => {
                let holds = |machine: &&Machine| {
                    machine.disk.synced_term(write.index) == Some(write.term)
                        || self.gone.contains(&(write.index, write.term, machine.id))
                };
                let holders: Vec<NodeId> = machines.iter().filter(holds).map(|machine| machine.id).collect();
                let is_quorum = |members: &Members| {
                    let hold = members.voters().filter(|(number, _)| holders.contains(&NodeId(*number))).count();
                    2 * hold > members.voters().count()
                };
                // A membership change takes effect when it is written.
                if !is_quorum(members) && !is_quorum(&self.members) {
                    let index = write.index;
                    let term = write.term;
                    violated!("{node:?} commits record {index} of term {term}, which only {holders:?} hold");
                }
                if self.members != *members {
                    self.members = members.clone();
                }
                if let Some(hash) = found.1 {
                    self.checkpoints.block(hash);
                }
                self.applied.push(found);
                Ok(())
            }
        }
    }

    /// Remembers the durable records of a disk that is about to be lost or rolled back.
    pub fn loses(&mut self, machine: &Machine) {
        let (_, last_index) = machine.disk.synced_state();
        for index in self.last_applied() + 1..=last_index {
            self.gone.extend(machine.disk.synced_term(index).map(|term| (index, term, machine.id)));
        }
    }

    /// Checks a node's role change.
    pub fn role(&mut self, node: NodeId, role: Role, term: Term) -> Result<(), Violation> {
        if role == Role::Leader
            && let Some(other) = self.leaders.insert(term, node)
            && other != node
        {
            violated!("{other:?} and {node:?} both lead in term {term}");
        }
        Ok(())
    }

    /// Checks a message that a node sends.
    pub fn check_sent(&mut self, machine: &Machine, to: NodeId, body: Body) -> Result<(), Violation> {
        let message = match body {
            Body::Consensus { message, .. } => message,
            Body::HeadSigned { size, key, signature } => {
                return self.checkpoints.check_sent(machine, size, key, &signature);
            }
            _ => return Ok(()),
        };
        let (hard, last_index) = machine.disk.synced_state();
        self.promises.check_message(machine.id, to, &message, hard, last_index)
    }

    /// Notes that a process has started or resumed, and so could not receive anything before.
    pub fn record_start(&mut self, node: NodeId, now_us: u64) {
        self.contacts_by_node.insert(node, Contacts { begun_us: now_us, ..Contacts::default() });
    }

    /// Notes that a frame has arrived.
    pub fn record_received(&mut self, node: NodeId, from: NodeId, now_us: u64) {
        let contacts = self.contacts_by_node.entry(node).or_default();
        contacts.heard_us.insert(from, now_us);
        contacts.alone_term = None;
    }

    /// Checks check-quorum and pre-vote at a node's tick.
    pub fn ticks(&mut self, node: &Node, id: NodeId, now_us: u64) -> Result<(), Violation> {
        let (role, _, term) = node.role();
        let members = node.state().members();
        let contacts = self.contacts_by_node.entry(id).or_default();
        // A leader waits longer for peers whose answers have been slow.
        let round_trip_ticks = if role == Role::Leader { node.engine_status().round_trip_ticks } else { 0 };
        let alone_us = ALONE_US + 2 * u64::from(round_trip_ticks) * TICK_MS * 1_000;
        let recent = |(number, _): &(u16, &Member)| {
            let heard_us = contacts.heard_us.get(&NodeId(*number)).copied().unwrap_or(0).max(contacts.begun_us);
            NodeId(*number) == id || now_us - heard_us <= alone_us
        };
        // Including learners, because one may be being promoted, or a voter removed.
        let heard = members.iter().filter(recent).count();
        let voters = members.voters().count();
        if role == Role::Leader && heard * 2 < voters {
            violated!("{id:?} leads in term {term} and has had no contact with a quorum for {alone_us} µs");
        }
        if heard == 1 && voters > 1 {
            let since = *contacts.alone_term.get_or_insert(term);
            if term != since {
                violated!("{id:?} is isolated and raised its term from {since} to {term}");
            }
        }
        Ok(())
    }
}
