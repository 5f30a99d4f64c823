//! The lookups in flight, and the events deferred behind one.

use std::collections::{BTreeMap, VecDeque};

use crate::event::Event;
use crate::requests::kind::DryRun;
use crate::requests::tracked::Ticket;

/// The most lookups in flight before queries by id are refused. Blocks and operators' requests are always looked up.
pub(crate) const LOOKUPS_MAX: usize = 4_096;

/// A client's query by request id.
#[derive(Debug)]
pub(crate) enum IdQuery {
    Ids,
    DryRun(Box<DryRun>),
}

#[derive(Debug)]
pub(crate) enum LookupPurpose {
    /// To validate the next record of the log.
    Validate,
    /// To execute the leader's next block.
    Propose,
    /// To learn whether a write is an old duplicate.
    Request(Ticket),
    IdQuery {
        token: u64,
        query: IdQuery,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Lookups {
    pub(super) last_job: u64,
    pub(super) in_flight: BTreeMap<u64, LookupPurpose>,
    /// The lookup for which all other events are deferred.
    pub(super) paused_for: Option<u64>,
    deferred: VecDeque<Event>,
}

impl Lookups {
    pub fn is_paused(&self) -> bool {
        self.paused_for.is_some()
    }

    /// Returns whether a lookup serves a client's query.
    pub fn is_query(&self, job: u64) -> bool {
        matches!(self.in_flight.get(&job), Some(LookupPurpose::IdQuery { .. }))
    }

    /// Returns the event if it can be handled now, and defers it otherwise.
    pub fn admit(&mut self, event: Event) -> Option<Event> {
        match (self.paused_for, &event) {
            (None, _) => Some(event),
            (Some(awaited), Event::Fetched { job, .. }) if *job == awaited => Some(event),
            _ => {
                self.deferred.push_back(event);
                None
            }
        }
    }

    /// Returns the next deferred event that can be handled now.
    pub fn resume(&mut self) -> Option<Event> {
        if self.is_paused() { None } else { self.deferred.pop_front() }
    }

    pub fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }
}
