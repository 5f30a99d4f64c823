//! What must hold at every step of every run, seen from outside of the nodes. What must hold in the end is
//! [`crate::history`]'s.
//!
//! - **One leader per term** (Raft thesis §3.2), also across restarts.
//! - **Committed once and for all**: whoever applies a record applies the same one; the first to do so finds it durable
//!   on a majority of the disks.
//! - **Promises are durable**: a term or vote before it leaves the machine, a record before it is acknowledged.
//! - **No clock moves the bank's time alone**: a new block has the time of the one before it, or a later one that is at most
//!   10 s past what a majority's clocks have shown.
//! - **A leader that hears no majority makes way**, and **a node that hears nobody does not raise its term** (check-quorum
//!   and pre-vote, thesis §6.2 and §9.6).
//! - **Signed heads** are those of the chain, see [`super::heads`].
//! - **Nobody stops without a reason**: exit code 6 only where something was damaged, 7 only where a sync or a lookup failed.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_consensus::{NodeId, Role, Term, Write};
use raftbank_ledger::{Hash, Header, Member, Members};
use raftbank_node::Node;
use raftbank_node::message::{Body, Envelope};
use raftbank_store::StateWrite;

use super::heads::Heads;
use super::machine::{Machine, TICK_MS, TIMERS};
use crate::consensus_sim::Promises;
use crate::rules::{Violation, violated};

/// After that long without a majority nobody leads any more; after that long without anyone no term grows. An election
/// timeout is 300 ms at most; what is left covers slow ticks and what was under way.
const ALONE_US: u64 = 4 * TIMERS.election_ticks_max as u64 * TICK_MS * 1_000;

/// A block may be ahead of a majority's clocks by this.
const AHEAD_MS: u64 = 10_000;
/// What a clock has shown within this time counts. A member is taken to be there for 2 s after it was heard, its word may
/// have taken 1.5 s, and a block may wait for its nonce, or in a stopped process.
const SHOWN_US: u64 = 5_000_000;

/// What one machine heard of the others.
#[derive(Clone, Debug, Default)]
struct Ear {
    /// When it last heard each other member.
    heard_us: BTreeMap<NodeId, u64>,
    /// When it began.
    begun_us: u64,
    /// Its term when it had heard nobody for [`ALONE_US`].
    alone_term: Option<Term>,
}

/// The observer of one run.
#[derive(Debug)]
pub struct Observer {
    /// The members after the last record that anyone has applied.
    pub members: Members,
    /// Each record that anyone has applied, from index 1: its term and the hash of its block.
    applied: Vec<(Term, Option<Hash>)>,
    leaders: BTreeMap<Term, NodeId>,
    promises: Promises,
    ears: BTreeMap<NodeId, Ear>,
    /// Records that were durable on a disk that is gone: they may have been acknowledged before.
    gone: BTreeSet<(u64, Term, NodeId)>,
    /// Signed heads.
    pub heads: Heads,
}

impl Observer {
    /// Of a bank with these founders.
    pub fn new(cluster_id: Hash, members: Members) -> Self {
        Self {
            members,
            applied: Vec::new(),
            leaders: BTreeMap::new(),
            promises: Promises::default(),
            ears: BTreeMap::new(),
            gone: BTreeSet::new(),
            heads: Heads::new(cluster_id),
        }
    }

    /// How many blocks anyone has applied.
    pub fn blocks(&self) -> u64 {
        self.applied.iter().filter(|(_, block)| block.is_some()).count() as u64
    }

    /// Index of the last record that anyone has applied.
    pub fn last_applied(&self) -> u64 {
        self.applied.len() as u64
    }

    /// A node whose state has these members now has applied a record.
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
                let is_majority = |members: &Members| {
                    let hold = members.voters().filter(|(number, _)| holders.contains(&NodeId(*number))).count();
                    2 * hold > members.voters().count()
                };
                // A change of the members counts from the moment at which it is written.
                if !is_majority(members) && !is_majority(&self.members) {
                    let (index, term) = (write.index, write.term);
                    violated!("{node:?} commits record {index} of term {term}, which only {holders:?} hold");
                }
                if self.members != *members {
                    self.members = members.clone();
                }
                found.1.into_iter().for_each(|hash| self.heads.block(hash));
                self.applied.push(found);
                Ok(())
            }
        }
    }

    /// A node wants this written. If it leads, it may have made a new block.
    pub fn writes<'a>(
        &self,
        node: &Node,
        writes: impl Iterator<Item = &'a Write>,
        machines: &[Machine],
        now_us: u64,
    ) -> Result<(), Violation> {
        let (role, _, term) = node.role();
        for write in writes {
            let Write::Splice { records, .. } = write else { continue };
            for record in records.iter().filter(|record| role == Role::Leader && record.term == term) {
                let Some(entry) = &record.entry else { continue };
                let header = Header::of_block(entry).map_err(|error| Violation(error.to_string()))?;
                let since_us = now_us.saturating_sub(SHOWN_US);
                // With those who may be getting a vote at this moment.
                let members = node.state().members();
                let machine = |(number, _)| machines.get(NodeId(number).place());
                let clock = |machine: &Machine| machine.latest_clock_ms(since_us, now_us);
                let mut shown: Vec<u64> = members.iter().filter_map(machine).map(clock).collect();
                shown.sort_unstable_by(|a, b| b.cmp(a));
                let half = members.voters().count().saturating_sub(1) / 2;
                let (before, reached) = (node.state().tip().time_ms, shown[half]);
                if header.time_ms != before && !(before..=reached + AHEAD_MS).contains(&header.time_ms) {
                    violated!(
                        "{} makes a block of time {}, after one of {before}, and a majority's clocks have shown {reached}",
                        header.proposer,
                        header.time_ms
                    );
                }
            }
        }
        Ok(())
    }

    /// A disk is about to be lost or rolled back.
    pub fn loses(&mut self, machine: &Machine) {
        let (_, last_index) = machine.disk.synced_promises();
        for index in self.last_applied() + 1..=last_index {
            self.gone.extend(machine.disk.synced_term(index).map(|term| (index, term, machine.id)));
        }
    }

    /// A node says what it is.
    pub fn role(&mut self, node: NodeId, role: Role, term: Term) -> Result<(), Violation> {
        if role == Role::Leader
            && let Some(other) = self.leaders.insert(term, node)
            && other != node
        {
            violated!("{other:?} and {node:?} both lead in term {term}");
        }
        Ok(())
    }

    /// A node says something.
    pub fn leaves(&mut self, machine: &Machine, to: NodeId, payload: &[u8]) -> Result<(), Violation> {
        let envelope = match Envelope::decode(payload) {
            Ok(envelope) => envelope,
            Err(error) => violated!("{:?} sends what nobody can read: {error}", machine.id),
        };
        let message = match envelope.body {
            Body::Consensus(message) | Body::ConsensusAt { message, .. } => message,
            Body::HeadSigned { size, key, signature } => return self.heads.leaves(machine, size, key, &signature),
            _ => return Ok(()),
        };
        let (hard, last_index) = machine.disk.synced_promises();
        self.promises.check_message(machine.id, to, &message, hard, last_index)
    }

    /// A process begins, or goes on after a pause: it has had no chance to hear anyone.
    pub fn begins(&mut self, node: NodeId, now_us: u64) {
        self.ears.insert(node, Ear { begun_us: now_us, ..Ear::default() });
    }

    /// A frame arrives at a node.
    pub fn hears(&mut self, node: NodeId, from: NodeId, now_us: u64) {
        let ear = self.ears.entry(node).or_default();
        ear.heard_us.insert(from, now_us);
        ear.alone_term = None;
    }

    /// A clock ticks at a node that has these members.
    pub fn ticks(&mut self, node: &Node, id: NodeId, now_us: u64) -> Result<(), Violation> {
        let (role, _, term) = node.role();
        let members = node.state().members();
        let ear = self.ears.entry(id).or_default();
        let recent = |(number, _): &(u16, &Member)| {
            let heard_us = ear.heard_us.get(&NodeId(*number)).copied().unwrap_or(0).max(ear.begun_us);
            NodeId(*number) == id || now_us - heard_us <= ALONE_US
        };
        // Learners, too: one of them may be getting a vote at this moment, or a voter may be leaving.
        let heard = members.iter().filter(recent).count();
        let voters = members.voters().count();
        if role == Role::Leader && heard * 2 < voters {
            violated!("{id:?} leads in term {term} and has heard no majority for {ALONE_US} µs");
        }
        if heard == 1 && voters > 1 {
            let since = *ear.alone_term.get_or_insert(term);
            if term != since {
                violated!("{id:?} hears nobody and raised its term from {since} to {term}");
            }
        }
        Ok(())
    }
}
