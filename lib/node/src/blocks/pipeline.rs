//! The blocks that this node has proposed, until the log decides them.

use std::collections::VecDeque;

use raftbank_consensus::{Entry, Index, Term};
use raftbank_ledger::Decision;

use crate::context::Context;
use crate::requests::tracked::Ticket;
use crate::rules;

/// The requests that wait for a block, and their decisions.
#[derive(Debug, Default)]
pub(crate) struct Waiters {
    /// Each ticket with its number of writes, in block order.
    pub tickets: Vec<(Ticket, usize)>,
    /// One per write, in block order.
    pub decisions: Vec<Decision>,
}

impl Waiters {
    pub fn tickets(&self) -> impl Iterator<Item = Ticket> {
        self.tickets.iter().map(|(ticket, _)| *ticket)
    }

    /// Pairs each ticket with the decisions for its writes.
    pub fn each(&self) -> impl Iterator<Item = (Ticket, &[Decision])> {
        let mut rest = &self.decisions[..];
        self.tickets.iter().map(move |(ticket, count)| {
            let (own, after) = rest.split_at(*count);
            rest = after;
            (*ticket, own)
        })
    }
}

/// A proposed block. The record committed at its index decides whether it is in the chain.
#[derive(Debug)]
pub(crate) struct Proposal {
    pub index: Index,
    pub term: Term,
    pub height: u64,
    /// The encoded block, shared with the log.
    pub entry: Entry,
    pub proposed_ms: u64,
    /// How long this node took to sync it, if it was the newest then.
    pub sync_ms: Option<u64>,
    /// Whether no block may follow before this one commits.
    pub is_exclusive: bool,
    pub waiters: Waiters,
}

/// Proposals of one term with consecutive indexes, oldest first. Each block extends the one before it. A node that
/// leads again proposes only once its no-op has committed, which decides all its earlier proposals.
#[derive(Debug, Default)]
pub(crate) struct Pipeline(VecDeque<Proposal>);

impl Pipeline {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn oldest(&self) -> Option<&Proposal> {
        self.0.front()
    }

    pub fn newest(&self) -> Option<&Proposal> {
        self.0.back()
    }

    /// Notes that this node's log is durable.
    pub fn synced(&mut self, cx: &Context) {
        if let Some(newest) = self.0.back_mut() {
            newest.sync_ms.get_or_insert(cx.since_ms(newest.proposed_ms));
        }
    }

    /// Returns whether another block may be proposed now.
    pub fn has_room(&self, cx: &Context) -> bool {
        let Some(newest) = self.newest() else { return true };
        rules::pipelines_at(cx.level())
            && !newest.is_exclusive
            && self.len() < cx.config().blocks_in_flight_max
            && self.0.iter().map(|proposal| proposal.entry.len()).sum::<usize>() < cx.config().bytes_in_flight_max
    }

    pub fn push(&mut self, proposal: Proposal) {
        let follows = |newest: &Proposal| (newest.term, newest.index + 1) == (proposal.term, proposal.index);
        assert!(self.newest().is_none_or(follows), "a proposal extends the one before it");
        self.0.push_back(proposal);
    }

    /// Takes the next proposal whose fate is known once the record with this index and term has committed.
    pub fn take_decided(&mut self, index: Index, term: Term) -> Option<Proposal> {
        let oldest = self.oldest()?;
        let is_decided = oldest.index == index || rules::is_superseded(oldest.term, term);
        if is_decided { self.0.pop_front() } else { None }
    }

    /// Takes the proposal that consensus has refused, which is in no log. It is the newest, because a block is built
    /// only once its parent is in the log.
    pub fn take_refused(&mut self) -> Option<Proposal> {
        self.0.pop_back()
    }
}
