//! Decides whether group commit pays, and how long a block may wait for it.
//!
//! Closed-loop clients send their next request once they have a response. If the leader waits for all of them, they
//! share one block, where they would take turns in several small ones. But nothing is executed during the wait. So it
//! gains where fsyncs or CPU time are scarce, and loses where the clients are slow to return, or never do.
//!
//! The leader therefore compares. It waits only for as long as the clients are still served as fast as they were without
//! a wait. Each time that a wait is in vain, it goes without for twice as many commits.

use std::collections::VecDeque;
use std::time::Duration;

/// The wait that is always worth a try. The runtime's timer rounds it up to a whole millisecond.
const SHORT_WINDOW: Duration = Duration::from_micros(500);
/// Smaller groups get only the short window, so that a light load keeps its latency.
const LARGE_GROUP: usize = 32;
/// The longest wait, as a multiple of the commit latency.
const LATENCIES_MAX: u64 = 3;
/// The most commits between two tries, and their number under a load that is known to be open-loop.
const BACKOFF_MAX: u32 = 63;
const OPEN_LOOP_BACKOFF: u32 = 1_023;
/// The rate without a wait is measured over this many commits, and measured again when they are this old.
const SAMPLES: usize = 10;
const SAMPLE_AGE_MS_MAX: u64 = 5_000;

/// A commit of this leader's blocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Commit {
    pub at_ms: u64,
    /// The time since the oldest of them was proposed.
    pub latency_ms: u64,
    /// The clients of this node that have got their outcome.
    pub responded: usize,
    /// The requests that are queued for the next block.
    pub waiting: usize,
}

/// A commit that no wait preceded.
#[derive(Debug)]
struct Sample {
    /// The time of the commit before it.
    since_ms: u64,
    elapsed_ms: u64,
    responded: usize,
}

#[derive(Debug, Default)]
pub(super) struct GroupCommit {
    /// Commits that go without a wait before the next try.
    skip: u32,
    /// What `skip` becomes if that try is in vain.
    backoff: u32,
    /// The time of the last commit, if it is one of those.
    skipped_ms: Option<u64>,
    /// Whether the block in flight has all the clients that it waited for.
    has_gathered: bool,
    /// The waits in a row that gathered a large group, behind which many more requests queued up.
    outgrown: u32,
    samples: VecDeque<Sample>,
}

impl GroupCommit {
    pub fn is_backing_off(&self) -> bool {
        self.skip > 0 || self.skipped_ms.is_some()
    }

    pub fn record(&mut self, Commit { at_ms, responded, waiting, .. }: Commit) {
        if std::mem::take(&mut self.has_gathered) {
            self.review(responded, waiting);
        }
        if let Some(since_ms) = self.skipped_ms.take() {
            self.samples.truncate(SAMPLES - 1);
            self.samples.push_front(Sample { since_ms, elapsed_ms: at_ms.saturating_sub(since_ms), responded });
        }
        self.samples.retain(|sample| at_ms.saturating_sub(sample.since_ms) <= SAMPLE_AGE_MS_MAX);
        if self.skip > 0 {
            self.skip -= 1;
            self.skipped_ms = Some(at_ms);
        }
    }

    /// Open-loop clients can fill a window too, but they go on sending while its block is in flight. So do
    /// closed-loop clients that have yet to join the group, but two waits gather them all.
    fn review(&mut self, gathered: usize, waiting: usize) {
        if 4 * waiting <= gathered {
            self.outgrown = 0;
            self.backoff = self.backoff.min(BACKOFF_MAX) / 2;
        } else if gathered >= LARGE_GROUP {
            self.outgrown += 1;
        }
        if self.outgrown > 2 {
            self.backoff = OPEN_LOOP_BACKOFF;
            self.back_off();
        }
    }

    /// Returns how long to wait for this many clients, after a commit that took `latency_ms`.
    pub fn window(&self, clients: usize, latency_ms: u64) -> Duration {
        if clients < LARGE_GROUP || self.samples.len() < SAMPLES {
            return SHORT_WINDOW;
        }
        let elapsed_ms: u64 = self.samples.iter().map(|sample| sample.elapsed_ms).sum();
        let responded: usize = self.samples.iter().map(|sample| sample.responded).sum();
        // It took this long to serve them all without a wait. Now the wait and one commit must fit into that.
        let round_ms = elapsed_ms * clients as u64 / responded.max(1) as u64;
        let length_ms = round_ms.saturating_sub(latency_ms).min(LATENCIES_MAX * latency_ms);
        SHORT_WINDOW.max(Duration::from_millis(length_ms))
    }

    /// Handles a wait that all its clients have ended.
    pub fn gathered(&mut self) {
        self.has_gathered = true;
    }

    /// Handles a wait that was in vain.
    pub fn back_off(&mut self) {
        self.outgrown = 0;
        self.skip = self.backoff;
        if self.backoff < BACKOFF_MAX {
            self.backoff = 2 * self.backoff + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After enough commits without a wait, at 0 to 50 ms, which served four clients each millisecond.
    fn measured() -> GroupCommit {
        let mut policy = GroupCommit { skip: SAMPLES as u32, ..GroupCommit::default() };
        for number in 0..=SAMPLES as u64 {
            assert_eq!(policy.window(64, 6), SHORT_WINDOW, "the rate is not known yet");
            policy.record(Commit { at_ms: 5 * number, latency_ms: 8, responded: 20, waiting: 20 });
        }
        policy
    }

    /// The numbers of the commits that a wait follows.
    fn tries(policy: &mut GroupCommit, commits: usize, group: usize, waiting: usize, come_back: bool) -> Vec<usize> {
        let is_tried = |_: &usize| {
            policy.record(Commit { at_ms: 0, latency_ms: 1, responded: group - waiting, waiting });
            if policy.is_backing_off() {
                return false;
            }
            if come_back {
                policy.gathered()
            } else {
                policy.back_off()
            }
            true
        };
        (0..commits).filter(is_tried).collect()
    }

    #[test]
    fn window_keeps_the_measured_rate_and_is_bounded_by_the_commit_latency() {
        let policy = measured();
        assert_eq!([6, 12, 2].map(|latency_ms| policy.window(64, latency_ms).as_millis()), [10, 4, 6]);
        assert_eq!(policy.window(64, 16), SHORT_WINDOW, "one large block would be no faster");
        assert_eq!(policy.window(LARGE_GROUP - 1, 2), SHORT_WINDOW);
    }

    #[test]
    fn old_measurement_does_not_count() {
        let mut policy = measured();
        policy.record(Commit { at_ms: SAMPLE_AGE_MS_MAX, latency_ms: 6, responded: 64, waiting: 0 });
        assert_eq!(policy.window(64, 6).as_millis(), 10);
        policy.record(Commit { at_ms: SAMPLE_AGE_MS_MAX + 1, latency_ms: 6, responded: 64, waiting: 0 });
        assert_eq!(policy.window(64, 6), SHORT_WINDOW);
    }

    #[test]
    fn open_loop_backs_off_and_closed_loop_recovers() {
        let policy = &mut GroupCommit::default();
        assert_eq!(tries(policy, 256, 20, 10, false), [0, 1, 3, 7, 15, 31, 63, 127, 191, 255]);
        assert_eq!(tries(policy, 70, 20, 0, true), (63..70).collect::<Vec<_>>());
        assert_eq!(tries(policy, 2, 20, 0, false), [0, 1], "one late round is forgiven");
    }

    #[test]
    fn open_loop_that_fills_a_window_stays_backed_off() {
        let policy = &mut GroupCommit { backoff: BACKOFF_MAX, ..GroupCommit::default() };
        assert_eq!(tries(policy, 10, 20, 10, true).len(), 10);
        assert_eq!(tries(policy, 70, 20, 10, false), [0, 64]);
    }

    #[test]
    fn large_group_that_keeps_growing_is_tried_rarely_until_its_loop_closes() {
        let policy = &mut GroupCommit::default();
        assert_eq!(tries(policy, 2_052, 64, 32, true), [0, 1, 2, 1_026, 1_027, 1_028]);
        assert_eq!(tries(policy, 2, 64, 0, true), [0, 1]);
        assert_eq!(tries(policy, 20, 64, 0, false), [0, 16]);
    }
}
