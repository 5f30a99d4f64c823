//! Linearizable reads without a write (ReadIndex, Raft thesis §6.4). A read may be served from any state that includes
//! the commit index at its arrival, once a quorum has confirmed this leader *after* that moment. Heartbeat rounds order
//! those moments. They are counted per term, and only a reply of that term confirms them.

use super::leader::Leader;
use super::{Replica, RoleState, rules};
use crate::{BarrierId, Event, Index};

/// The maximum number of reads in flight. More are refused.
const READS_MAX: usize = 1024;

/// A read that waits for its round to be confirmed.
#[derive(Debug)]
pub(super) struct Read {
    pub id: BarrierId,
    pub index: Index,
    pub round: u64,
}

impl Replica {
    pub(super) fn read_barrier(&mut self, id: BarrierId) {
        match (rules::read_index(self, id), &mut self.state) {
            (Some(read), RoleState::Leader(leader)) if leader.reads.len() < READS_MAX => {
                leader.new_round();
                leader.reads.push_back(read);
                self.confirm_reads();
            }
            _ => self.out.events.push(Event::ReadRefused(id)),
        }
    }

    /// Releases the reads whose round a quorum has confirmed.
    pub(super) fn confirm_reads(&mut self) {
        let RoleState::Leader(leader) = &mut self.state else { return };
        let confirmed = self.configs.reached(leader, leader.round, |peer| peer.round);
        while leader.reads.front().is_some_and(|read| read.round <= confirmed) {
            if let Some(Read { id, index, .. }) = leader.reads.pop_front() {
                self.out.events.push(Event::ReadReady { id, index });
            }
        }
    }
}

impl Leader {
    /// Refuses the reads in flight, when leadership ends.
    pub(super) fn refuse_reads(&self) -> impl Iterator<Item = Event> + '_ {
        self.reads.iter().map(|read| Event::ReadRefused(read.id))
    }
}
