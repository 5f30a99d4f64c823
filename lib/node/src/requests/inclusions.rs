//! A bounded history of which forwarded request each recent entry was executed for. See `duplicates.rs`.

use std::collections::VecDeque;

use raftbank_consensus::{Index, NodeId, Term};

use crate::message::{CallId, Inclusion};

/// The most inclusions that are remembered. It matches the limit on tracked requests.
const COMMITTED_MAX: usize = 65_536;
/// The most announcements that await their commit. A leader has one block in flight, with one for each follower.
const ANNOUNCED_MAX: usize = 64;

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
        if self.announced.len() == ANNOUNCED_MAX {
            self.announced.pop_front();
        }
        self.announced.push_back(announcement);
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
        committed.drain(..committed.len().saturating_sub(COMMITTED_MAX));
    }

    /// Returns the follower and the request that an entry was executed for.
    pub fn source(&self, height: u64, index: u32) -> Option<(NodeId, CallId)> {
        let after = self.committed.partition_point(|(at, _, inclusion)| (*at, inclusion.first) <= (height, index));
        let (at, sender, inclusion) = self.committed.get(after.checked_sub(1)?)?;
        (*at == height && index <= inclusion.last).then_some((*sender, inclusion.call))
    }
}
