//! Timeouts that follow the network and the disk, so that an election finishes however slow they are.
//!
//! The configured timeouts are lower bounds that suit a fast cluster. Two things extend them.
//!
//! - *The round-trip time.* A leader measures it for each peer, and tells that peer in every append. Without a leader,
//!   each node measures it with its own pre-votes. Timeouts grow once a round trip no longer fits into them, and shrink
//!   again with the next few fast samples. A lost message gives no sample, so a partition does not count as slowness.
//! - *A pending sync.* Nobody can predict how long a sync will take, so no timeout covers one. A node that waits for its
//!   disk during an election neither campaigns nor grants pre-votes. If a quorum needs that node, the election therefore
//!   waits for it; otherwise the others go ahead. Once its vote is durable, a node gives the other voters' disks as
//!   long as its own has taken. The first voters to finish would otherwise help a rival to depose their candidate.

use rand_chacha::rand_core::Rng;

use super::{Replica, RoleState, rules};
use crate::Timers;

/// The longest round trip or sync that counts, in configured maximum election timeouts. It bounds the failover time
/// after a paused process or a faulty leader has produced an absurd sample.
const SAMPLE_ELECTIONS_MAX: u32 = 10;

fn bounded(sample_ticks: u64, timers: Timers) -> u32 {
    let ticks_max = timers.election_ticks_max.saturating_mul(SAMPLE_ELECTIONS_MAX);
    u32::try_from(sample_ticks).unwrap_or(u32::MAX).min(ticks_max)
}

/// An estimate of the slowest recent round trips. It rises at once, and falls by a quarter of the gap with each sample.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RoundTrip {
    ticks: u32,
}

impl RoundTrip {
    /// A single sample, or an estimate that another node has made.
    pub fn new(ticks: u64, timers: Timers) -> Self {
        Self { ticks: bounded(ticks, timers) }
    }

    pub fn ticks(self) -> u32 {
        self.ticks
    }

    pub fn record(&mut self, sample: Self) {
        if sample.ticks >= self.ticks {
            self.ticks = sample.ticks;
        } else {
            self.ticks -= (self.ticks - sample.ticks).div_ceil(4);
        }
    }

    /// The timeouts for a peer at this distance.
    pub fn stretch(self, timers: Timers) -> Timers {
        rules::stretched_timers(timers, self.ticks)
    }
}

impl Replica {
    /// The timeouts of a follower or candidate.
    pub(super) fn election_timers(&self) -> Timers {
        self.round_trip.stretch(self.timers)
    }

    /// The slowest recent round trips to the leader, in ticks. On a leader, those to its slowest active peer.
    pub fn round_trip_ticks(&self) -> u32 {
        let RoleState::Leader(leader) = &self.state else { return self.round_trip.ticks() };
        let active = leader.peers.values().filter(|peer| peer.is_active(self.now, self.timers));
        active.map(|peer| peer.round_trip.ticks()).max().unwrap_or(0)
    }

    /// True while this node cannot take its next step in an election before a sync completes.
    pub(super) fn awaits_disk(&self) -> bool {
        let is_candidate = matches!(self.state, RoleState::Candidate(_));
        let is_log_durable = self.log.synced() == self.log.last_index();
        rules::election_awaits_disk(self.hard_synced == self.hard, is_candidate, is_log_durable)
    }

    /// The wait for the election's result begins only now, because no message could leave before the sync.
    pub(super) fn vote_synced(&mut self, sync_ticks: u64) {
        if self.leader().is_none() {
            self.votes_due = Some(self.now + u64::from(bounded(sync_ticks, self.timers)));
        }
        self.reset_election_timer();
    }

    /// True until the minimum election timeout after a tick.
    pub(super) fn is_within_timeout(&self, then: Option<u64>) -> bool {
        then.is_some_and(|then| self.now < then + u64::from(self.election_timers().election_ticks_min))
    }

    pub(super) fn reset_election_timer(&mut self) {
        let Timers { election_ticks_min, election_ticks_max, .. } = self.election_timers();
        let ticks = if self.configs.others().is_empty() {
            1 // a single voter has no split votes to avoid
        } else {
            let spread = u64::from(election_ticks_max - election_ticks_min) + 1;
            u64::from(election_ticks_min) + self.rng.next_u64() % spread
        };
        self.election_due = self.now.max(self.votes_due.unwrap_or(0)) + ticks;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMERS: Timers = Timers { heartbeat_ticks: 5, election_ticks_min: 15, election_ticks_max: 30 };

    fn range(round_trip: RoundTrip) -> (u32, u32) {
        let timers = round_trip.stretch(TIMERS);
        (timers.election_ticks_min, timers.election_ticks_max)
    }

    #[test]
    fn timeouts_grow_only_once_a_round_trip_does_not_fit() {
        let ranges = [0, 10, 11, 40, 300, u64::MAX].map(|ticks| range(RoundTrip::new(ticks, TIMERS)));
        assert_eq!(ranges, [(15, 30), (15, 30), (16, 32), (45, 90), (305, 610), (305, 610)]);
    }

    #[test]
    fn estimate_rises_at_once_and_is_forgotten_after_twelve_samples() {
        let mut round_trip = RoundTrip::default();
        round_trip.record(RoundTrip::new(300, TIMERS));
        assert_eq!(round_trip.ticks(), 300);
        round_trip.record(RoundTrip::new(0, TIMERS));
        assert_eq!(round_trip.ticks(), 225, "one fast sample on a jittery link changes little");
        for _ in 1..12 {
            round_trip.record(RoundTrip::new(0, TIMERS));
        }
        assert_eq!(range(round_trip), (15, 30));
    }
}
