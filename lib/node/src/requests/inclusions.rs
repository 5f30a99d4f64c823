//! A bounded history of which forwarded request each recent entry was executed for. See `duplicates.rs`.

use std::collections::VecDeque;

use raftbank_consensus::{Index, NodeId, Term};

use crate::config::BLOCKS_IN_FLIGHT_MAX;
use crate::message::{CallId, Inclusion};

/// The most inclusions that are remembered, before and after their commit. It matches the limit on tracked requests.
const INCLUSIONS_MAX: usize = 65_536;
/// The most announcements that await their commit: one for each block in flight and each of up to 40 members.
const ANNOUNCED_MAX: usize = 40 * BLOCKS_IN_FLIGHT_MAX;

/// The requests of one follower in a proposed block.
#[derive(Debug)]
pub(super) struct Announcement {
    pub index: Index,
    pub term: Term,
    pub sender: NodeId,
    pub inclusions: Vec<Inclusion>,
}

/// Maps recent entries to the forwarded requests that they were executed for.
#[derive(Debug, Default)]
pub(super) struct Inclusions {
    announced: VecDeque<Announcement>,
    /// Sorted by height and first index.
    committed: VecDeque<(u64, NodeId, Inclusion)>,
}

impl Inclusions {
    pub fn announce(&mut self, announcement: Announcement) {
        self.announced.push_back(announcement);
        let mut total: usize = self.announced.iter().map(|announcement| announcement.inclusions.len()).sum();
        while self.announced.len() > ANNOUNCED_MAX || total > INCLUSIONS_MAX {
            total -= self.announced.pop_front().map_or(0, |oldest| oldest.inclusions.len());
        }
    }

    /// Keeps the announcements of a committed record, and drops the others up to its index.
    pub fn commit(&mut self, index: Index, term: Term, height: u64) {
        let Self { announced, committed } = self;
        let mut block = Vec::new();
        announced.retain(|announcement| {
            if (announcement.index, announcement.term) == (index, term) {
                block.extend(announcement.inclusions.iter().map(|inclusion| (height, announcement.sender, *inclusion)));
            }
            announcement.index > index
        });
        block.sort_unstable_by_key(|(.., inclusion)| inclusion.first);
        committed.extend(block);
        committed.drain(..committed.len().saturating_sub(INCLUSIONS_MAX));
    }

    /// Returns the follower and the request that an entry was executed for.
    pub fn source(&self, height: u64, index: u32) -> Option<(NodeId, CallId)> {
        let after = self.committed.partition_point(|(at, _, inclusion)| (*at, inclusion.first) <= (height, index));
        let (at, sender, inclusion) = self.committed.get(after.checked_sub(1)?)?;
        (*at == height && index <= inclusion.last).then_some((*sender, inclusion.call))
    }
}
