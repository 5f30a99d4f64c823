//! Starts lookups and dispatches their results.

use raftbank_api::{FailKind, STOPPING};
use raftbank_ledger::{Fetched, RequestId};

use crate::action::{Action, Lookup};
use crate::archive::lookups::{IdQuery, LOOKUPS_MAX, LookupPurpose};
use crate::context::{IS_STOPPING, failed};
use crate::node::Node;
use crate::requests::tracked::Ticket;

impl Node {
    pub(crate) fn look_up(&mut self, purpose: LookupPurpose, ids: Vec<RequestId>) -> u64 {
        self.lookups.last_job += 1;
        let job = self.lookups.last_job;
        if let LookupPurpose::Validate = purpose {
            self.lookups.paused_for = Some(job);
        }
        self.cx.act(Action::Lookup(Lookup {
            job,
            ids,
            is_urgent: matches!(purpose, LookupPurpose::Validate | LookupPurpose::Propose),
        }));
        self.lookups.in_flight.insert(job, purpose);
        job
    }

    /// Looks up a request's ids, if the archive may hold them and there is room. A lookup outlives a request that times
    /// out, so it needs its own limit. Without a lookup, the request is retried until its deadline.
    pub(crate) fn look_up_request(&mut self, ticket: Ticket) {
        if self.lookups.in_flight.len() < LOOKUPS_MAX {
            self.begin_request_lookup(ticket);
        }
    }

    /// Looks up an operator's request before the leader judges it: a retry must get its original outcome, however old.
    /// Returns whether the request now waits, in which case it is routed again afterwards.
    pub(crate) fn waits_for_archive(&mut self, ticket: Ticket) -> bool {
        self.begin_request_lookup(ticket);
        self.tracker.waits_for_lookup(ticket)
    }

    fn begin_request_lookup(&mut self, ticket: Ticket) {
        if let Some(ids) = self.tracker.begin_lookup(ticket, self.chain.state()) {
            self.look_up(LookupPurpose::Request(ticket), ids);
        }
    }

    /// Evicts the blocks up to this height, which the archive now holds.
    pub(crate) fn archived(&mut self, height: u64) {
        self.chain.evict(height);
        // A batch that waits for its block may contain a duplicate of a request that was in memory until now.
        for ticket in self.tracker.decided_by_peer() {
            self.look_up_request(ticket);
        }
    }

    /// On exit, fails the queries that wait for a lookup.
    pub(crate) fn end_queries(&mut self) {
        for purpose in std::mem::take(&mut self.lookups.in_flight).into_values() {
            if let LookupPurpose::IdQuery { token, .. } = purpose {
                self.cx.fail(token, FailKind::NotExecuted, STOPPING, IS_STOPPING);
            }
        }
    }

    pub(crate) fn fetched(&mut self, job: u64, fetched: Fetched) {
        match self.lookups.in_flight.remove(&job) {
            Some(LookupPurpose::Validate) => {
                self.lookups.paused_for = None;
                self.chain.fetched(fetched);
            }
            Some(LookupPurpose::Propose) => self.batcher.fetched(job, fetched),
            Some(LookupPurpose::Request(ticket)) => {
                let needs_route = self.tracker.lookup_done(ticket, fetched, self.chain.state(), &mut self.cx);
                if needs_route {
                    self.route(ticket);
                } else if self.tracker.is_decided_by_peer(ticket) {
                    // The result may predate the latest eviction.
                    self.look_up_request(ticket);
                }
            }
            // Which ids it needs depends on the state, which may have changed meanwhile.
            Some(LookupPurpose::IdQuery { token, query: IdQuery::DryRun(run) })
                if !self.chain.state().is_covered(&fetched, run.kind.requests().iter()) =>
            {
                self.dry_run(token, run);
            }
            Some(LookupPurpose::IdQuery { token, query }) if Some(fetched.as_of) < self.chain.state().archived() => {
                self.look_up(LookupPurpose::IdQuery { token, query }, fetched.asked);
            }
            Some(LookupPurpose::IdQuery { token, query }) => {
                let reply = self.answer_query(query, &fetched.asked, &fetched);
                self.cx.reply(token, reply);
            }
            None => {}
        }
    }

    /// Serves a query by id: at once if nothing is evicted, and otherwise after a lookup.
    pub(crate) fn query(&mut self, token: u64, query: IdQuery, ids: Vec<RequestId>) {
        let reply = if self.chain.state().archived().is_none() {
            self.answer_query(query, &ids, Fetched::none())
        } else if self.lookups.in_flight.len() < LOOKUPS_MAX {
            self.look_up(LookupPurpose::IdQuery { token, query }, ids);
            return;
        } else {
            failed(
                FailKind::NotExecuted,
                "overloaded",
                "too many lookups are in flight at this node; try again shortly",
            )
        };
        self.cx.reply(token, reply);
    }
}
