//! Decides the `duplicate` flag of a request that was forwarded more than once.
//!
//! Its later attempts find the request in the chain, put there either by its own first attempt or by an earlier
//! submission that may have been acknowledged long ago. The flag must be set in the second case, so it is cleared only
//! on proof of the first. The leader has that proof for the blocks that it built. It also announces each block's
//! forwarded requests to their senders, who can then tell even if the leader fails before it responds.
//!
//! A read index before each write would settle every case, but would double a follower's latency.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{NodeReply, Written};
use raftbank_consensus::{Index, NodeId, Term};
use raftbank_ledger::Decision;

use crate::blocks::pipeline::Proposal;
use crate::context::Context;
use crate::message::{Body, CallId, Inclusion};
use crate::requests::inclusions::Announcement;
use crate::requests::tracked::{Origin, Ticket};
use crate::requests::tracker::RequestTracker;

impl RequestTracker {
    /// On the leader: remembers which entries of a proposal belong to forwarded requests, and tells their senders.
    pub fn announce_proposal(&mut self, proposal: &Proposal, cx: &mut Context) {
        let mut by_sender: BTreeMap<NodeId, Vec<Inclusion>> = BTreeMap::new();
        for (ticket, decisions) in proposal.waiters.each() {
            let Some(Origin::Peer { peer, call }) = self.get(ticket).map(|tracked| tracked.origin) else { continue };
            let mut included = decisions.iter().filter_map(|decision| match decision {
                Decision::Included { index, .. } => Some(*index),
                Decision::Duplicate { .. } | Decision::IdReused => None,
            });
            let Some(first) = included.next() else { continue };
            let last = included.next_back().unwrap_or(first);
            by_sender.entry(peer).or_default().push(Inclusion { call, first, last });
        }
        let Proposal { index, term, .. } = *proposal;
        for (sender, inclusions) in by_sender {
            cx.send(sender, Body::Proposed { index, term, inclusions: inclusions.clone() });
            self.inclusions.announce(Announcement { index, term, sender, inclusions });
        }
    }

    /// On a follower: the leader has proposed a block with requests of this node.
    pub fn proposal_announced(&mut self, index: Index, term: Term, mut inclusions: Vec<Inclusion>, cx: &Context) {
        inclusions.retain(|inclusion| self.all.contains_key(&inclusion.call.ticket));
        inclusions.truncate(self.all.len());
        self.inclusions.announce(Announcement { index, term, sender: cx.id(), inclusions });
    }

    /// Accepts the announcements of a committed record, whose block is at `height`. Those of a lost proposal prove
    /// nothing: a deposed leader may have executed a request that its successor had already acknowledged.
    pub fn record_committed(&mut self, index: Index, term: Term, height: u64) {
        self.inclusions.commit(index, term, height);
    }

    /// Clears `duplicate` on the entries that this very request has put into the chain. Returns whether the flag
    /// remains on one for which that cannot be ruled out.
    pub(super) fn clear_own_copies(&self, ticket: Ticket, reply: &mut NodeReply, cx: &Context) -> bool {
        match reply {
            NodeReply::Written(written) if written.duplicate => self.clear_each(ticket, [written], cx),
            NodeReply::WrittenMany { results, .. } if results.iter().flatten().any(|written| written.duplicate) => {
                self.clear_each(ticket, results.iter_mut().flatten(), cx)
            }
            _ => false,
        }
    }

    fn clear_each<'a>(&self, ticket: Ticket, results: impl IntoIterator<Item = &'a mut Written>, cx: &Context) -> bool {
        let Some(tracked) = self.get(ticket) else { return false };
        let source = match tracked.origin {
            Origin::Peer { peer, call } => (peer, call),
            Origin::Client { .. } | Origin::Internal => (cx.id(), CallId { process: cx.config().seed, ticket }),
        };
        let mut seen = BTreeSet::new();
        let mut is_in_doubt = false;
        for written in results {
            // A row that repeats an earlier row of its batch is a duplicate in any case.
            let is_first = seen.insert((written.height, written.index));
            if !is_first || !written.duplicate {
                continue;
            }
            let is_proven = self.inclusions.source(written.height, written.index) == Some(source);
            let is_possible = tracked.attempts > 0 && written.height > tracked.height;
            // That the recorded request could be this one's own copy is not enough: it could equally have been
            // acknowledged to an earlier submission.
            written.duplicate = !is_proven;
            is_in_doubt |= is_possible && !is_proven;
        }
        is_in_doubt
    }
}
