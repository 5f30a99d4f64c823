//! Reads of the archive, which holds the ids, finished holds and refunds that the state has evicted.
//!
//! The node never waits for a disk. It asks for the ids that it is about to need, and resumes when they arrive. A leader
//! keeps working meanwhile. A follower that has to check a block defers all other events, because consensus must hear
//! the result of a check before anything else; to its peers it is a node that was slow for a moment.

use std::collections::{BTreeMap, VecDeque};

use raftbank_api::{FailKind, NodeReply, STOPPING};
use raftbank_ledger::{Fetched, RequestId, Returned};

use super::answers::failed;
use super::calls::CallId;
use super::kind::Kind;
use super::requests::IS_STOPPING;
use super::{Action, Event, Lookup, Node};

/// The most lookups in flight before reads by id are refused. Blocks and operators' requests are always looked up.
pub(super) const LOOKUPS_MAX: usize = 4_096;

/// A client's read by id.
#[derive(Debug)]
pub(super) enum Query {
    Position,
    Holds,
    Refunds,
    RefundTotals,
    DryRun(Box<Kind>),
}

/// What a lookup is for.
#[derive(Debug)]
pub(super) enum Purpose {
    /// To check the next record of the log.
    Check,
    /// To execute the leader's next block.
    Batch,
    /// To learn whether a write is an old duplicate.
    Call(CallId),
    Query {
        token: u64,
        query: Query,
    },
}

#[derive(Debug, Default)]
pub(super) struct Lookups {
    last_job: u64,
    in_flight: BTreeMap<u64, Purpose>,
    /// The lookup for which all other events are deferred.
    checking: Option<u64>,
    deferred: VecDeque<Event>,
}

impl Lookups {
    pub fn is_checking(&self) -> bool {
        self.checking.is_some()
    }

    /// Returns the event if it can be handled now, and keeps it for later otherwise.
    pub fn admit(&mut self, event: Event) -> Option<Event> {
        match (self.checking, &event) {
            (None, _) => Some(event),
            (Some(awaited), Event::Fetched { job, .. }) if *job == awaited => Some(event),
            _ => {
                self.deferred.push_back(event);
                None
            }
        }
    }

    /// The next deferred event that can be handled now.
    pub fn resume(&mut self) -> Option<Event> {
        if self.is_checking() { None } else { self.deferred.pop_front() }
    }

    pub fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }
}

impl Node {
    pub(super) fn look_up(&mut self, purpose: Purpose, ids: Vec<RequestId>) -> u64 {
        self.lookups.last_job += 1;
        let job = self.lookups.last_job;
        if let Purpose::Check = purpose {
            self.lookups.checking = Some(job);
        }
        self.cx.act(Action::Lookup(Lookup { job, ids, is_urgent: matches!(purpose, Purpose::Check | Purpose::Batch) }));
        self.lookups.in_flight.insert(job, purpose);
        job
    }

    /// Looks up the requests of a call, if the archive may hold them and there is room. A lookup outlives a call that
    /// expires, so the bound on calls does not limit them. Without one, the call is retried or ends at its deadline.
    pub(super) fn look_up_call(&mut self, id: CallId) {
        if self.lookups.in_flight.len() < LOOKUPS_MAX {
            self.begin_call_lookup(id);
        }
    }

    /// Before a leader judges an operator's request: a retry must get its first outcome, however old that is. Returns
    /// whether the call waits for a lookup, after which it is routed again.
    pub(super) fn waits_for_archive(&mut self, id: CallId) -> bool {
        self.begin_call_lookup(id);
        self.calls.waits_for_lookup(id)
    }

    fn begin_call_lookup(&mut self, id: CallId) {
        if let Some(ids) = self.calls.begin_lookup(id, self.chain.state()) {
            self.look_up(Purpose::Call(id), ids);
        }
    }

    /// The archive holds the blocks up to this height.
    pub(super) fn archived(&mut self, height: u64) {
        self.chain.evict(height);
        // A batch that waits for its block may repeat a request that was in memory until now.
        self.calls.told().into_iter().for_each(|id| self.look_up_call(id));
    }

    /// The process ends: the reads that wait for a lookup are refused.
    pub(super) fn end_queries(&mut self) {
        for purpose in std::mem::take(&mut self.lookups.in_flight).into_values() {
            if let Purpose::Query { token, .. } = purpose {
                self.cx.fail(token, FailKind::NotExecuted, STOPPING, IS_STOPPING);
            }
        }
    }

    pub(super) fn fetched(&mut self, job: u64, fetched: Fetched) {
        match self.lookups.in_flight.remove(&job) {
            Some(Purpose::Check) => {
                self.lookups.checking = None;
                self.chain.fetched(fetched);
            }
            Some(Purpose::Batch) => self.batcher.fetched(job, fetched),
            Some(Purpose::Call(id)) => {
                if self.calls.fetched(id, fetched, self.chain.state(), &mut self.cx) {
                    self.route(id);
                } else if self.calls.is_told(id) {
                    // The answer may be older than the last eviction.
                    self.look_up_call(id);
                }
            }
            // Which ids it needs depends on the state, which may have changed meanwhile.
            Some(Purpose::Query { token, query: Query::DryRun(kind) })
                if !self.chain.state().is_covered(&fetched, kind.requests().iter()) =>
            {
                self.dry_run(token, kind);
            }
            Some(Purpose::Query { token, query }) if Some(fetched.as_of) < self.chain.state().archived() => {
                self.look_up(Purpose::Query { token, query }, fetched.asked);
            }
            Some(Purpose::Query { token, query }) => {
                let reply = self.answer_query(query, &fetched.asked, &fetched);
                self.cx.reply(token, reply);
            }
            None => {}
        }
    }

    /// Answers a read by id: at once if nothing is evicted, and otherwise after a lookup.
    pub(super) fn query(&mut self, token: u64, query: Query, ids: Vec<RequestId>) {
        let reply = if self.chain.state().archived().is_none() {
            self.answer_query(query, &ids, Fetched::none())
        } else if self.lookups.in_flight.len() < LOOKUPS_MAX {
            self.look_up(Purpose::Query { token, query }, ids);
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

    fn answer_query(&self, query: Query, ids: &[RequestId], fetched: &Fetched) -> NodeReply {
        match query {
            Query::Position => self.position(&ids[0], fetched),
            Query::Holds => self.holds(ids, fetched),
            Query::Refunds => self.refunds(ids, fetched),
            Query::RefundTotals => {
                let totals = |id| self.chain.state().returned_with(fetched, id).map(Returned::encode);
                NodeReply::RefundTotals { rows: ids.iter().map(totals).collect() }
            }
            Query::DryRun(kind) => self.answer_dry_run(&kind, fetched),
        }
    }
}
