//! Decides when the leader builds its next block. A block costs as much CPU time as some thirty requests, so it pays to
//! wait briefly for more. Such a wait is a *window*, which the runtime's timer ends. A full block waits for nothing.
//!
//! **With blocks in flight**, the next one waits until the leader has synced them, and until some time has passed since
//! the last. Blocks thus grow when the disk or the CPU is slow, and overlap when the network is.
//!
//! **With none in flight**, it may wait for the clients that were just served: see [`GroupCommit`]. While that pays,
//! blocks overlap only over a slow network, because the clients of two blocks would never form one group.

use std::time::Duration;

use super::group_commit::{Commit, GroupCommit};

/// A commit that takes longer than this many of the leader's own syncs is network-bound.
const SYNCS_PER_COMMIT_MAX: u64 = 4;
/// The shortest time between two blocks in flight that are not full.
const SPACING_MS_MIN: u64 = 2;
/// Over a slow network, about this many blocks are spread evenly over a round trip. At the shortest spacing they would
/// reach the bound on blocks in flight in one burst, and later requests would wait for a commit.
const BLOCKS_PER_ROUND_TRIP: u64 = 16;

/// The requests that wait for the next block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backlog {
    pub requests: usize,
    /// Whether waiting for more gains nothing.
    pub is_full: bool,
}

/// The blocks in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InFlight {
    /// How long the leader took to sync the newest. `None` until it has synced them all.
    pub sync_ms: Option<u64>,
    /// The age of the oldest. Under load, this is about the commit latency.
    pub oldest_ms: u64,
    /// The age of the newest.
    pub newest_ms: u64,
}

/// What to do about the next block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    Build,
    Wait,
    /// Wait, and start the timer of this window.
    Open(u64, Duration),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Window {
    #[default]
    Closed,
    /// Waits until this many requests are queued.
    GroupCommit { enough: usize },
    /// Waits for the blocks in flight to commit, so that group commit can follow.
    Drain,
    /// Keeps the next block apart from the last.
    Spacing { is_full: bool },
    /// The next block is due.
    Over,
}

#[derive(Debug, Default)]
pub(crate) struct Pacer {
    window: Window,
    /// The number of the latest window.
    number: u64,
    group_commit: GroupCommit,
}

impl Pacer {
    /// Decides about the next block. Once that is due, it stays so until [`Pacer::reset`].
    pub fn pace(&mut self, Backlog { requests, is_full }: Backlog, in_flight: Option<InFlight>) -> Pace {
        match (self.window, in_flight) {
            (Window::Over, _) => {}
            (Window::GroupCommit { enough }, None) if requests < enough && !is_full => return Pace::Wait,
            (Window::GroupCommit { .. }, None) => self.group_commit.gathered(),
            (_, None) => {}
            (Window::Spacing { is_full: was_full }, Some(_)) if was_full || !is_full => return Pace::Wait,
            (Window::Drain, Some(_)) | (_, Some(InFlight { sync_ms: None, .. })) if !is_full => return Pace::Wait,
            (_, Some(InFlight { sync_ms: Some(sync_ms), oldest_ms, .. }))
                if !is_full && !self.group_commit.is_backing_off() && oldest_ms < SYNCS_PER_COMMIT_MAX * sync_ms =>
            {
                return self.open(Window::Drain, Duration::from_millis(SYNCS_PER_COMMIT_MAX * sync_ms - oldest_ms));
            }
            (_, Some(InFlight { oldest_ms, newest_ms, .. })) => {
                let spacing_ms = if is_full { 0 } else { SPACING_MS_MIN.max(oldest_ms / BLOCKS_PER_ROUND_TRIP) };
                // Even an empty window lets the last block's frames and write leave before the next is executed.
                let length = Duration::from_millis(spacing_ms.saturating_sub(newest_ms));
                return self.open(Window::Spacing { is_full }, length);
            }
        }
        self.window = Window::Over;
        Pace::Build
    }

    /// Handles any commit of this leader's blocks.
    pub fn record(&mut self, commit: Commit) {
        self.group_commit.record(commit);
    }

    /// Follows the commit of the last block in flight. Opens a group commit window, unless those are backing off or the
    /// waiting requests reach the `max` that can share a block.
    pub fn await_clients(&mut self, Commit { responded, waiting, latency_ms, .. }: Commit, max: usize) -> Pace {
        self.reset();
        let enough = (waiting + responded).min(max);
        if self.group_commit.is_backing_off() || enough <= waiting {
            return Pace::Build;
        }
        self.open(Window::GroupCommit { enough }, self.group_commit.window(enough, latency_ms))
    }

    fn open(&mut self, window: Window, length: Duration) -> Pace {
        self.window = window;
        self.number += 1;
        Pace::Open(self.number, length)
    }

    /// Returns the number of the open window.
    pub fn window(&self) -> Option<u64> {
        (!matches!(self.window, Window::Closed | Window::Over)).then_some(self.number)
    }

    /// Starts afresh, because a block was built, none is in flight any more, or leadership was lost.
    pub fn reset(&mut self) {
        self.window = Window::Closed;
    }

    /// Ends a window on its timeout, unless it is closed already.
    pub fn expire(&mut self, number: u64) {
        if self.window() != Some(number) {
            return;
        }
        if matches!(self.window, Window::GroupCommit { .. } | Window::Drain) {
            self.group_commit.back_off();
        }
        self.window = if matches!(self.window, Window::GroupCommit { .. }) { Window::Closed } else { Window::Over };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX: usize = 1_000;
    const FULL: Backlog = Backlog { requests: 1, is_full: true };

    fn some(requests: usize) -> Backlog {
        Backlog { requests, is_full: false }
    }

    fn synced(oldest_ms: u64, newest_ms: u64) -> Option<InFlight> {
        Some(InFlight { sync_ms: Some(0), oldest_ms, newest_ms })
    }

    fn served(responded: usize, waiting: usize) -> Commit {
        Commit { at_ms: 0, latency_ms: 1, responded, waiting }
    }

    fn open(number: u64, length_ms: u64) -> Pace {
        Pace::Open(number, Duration::from_millis(length_ms))
    }

    #[test]
    fn window_closes_when_all_clients_return_or_it_expires() {
        let mut pacer = Pacer::default();
        assert_eq!(pacer.await_clients(served(10, 3), MAX), Pace::Open(1, Duration::from_micros(500)));
        assert_eq!([12, 13].map(|requests| pacer.pace(some(requests), None)), [Pace::Wait, Pace::Build]);
        assert_eq!(pacer.await_clients(served(10, 3), MAX), Pace::Open(2, Duration::from_micros(500)));
        pacer.expire(1);
        assert_eq!(pacer.pace(some(5), None), Pace::Wait, "that was another window");
        pacer.expire(2);
        assert_eq!((pacer.window(), pacer.pace(some(5), None)), (None, Pace::Build));
    }

    #[test]
    fn full_block_does_not_wait() {
        let mut pacer = Pacer::default();
        pacer.await_clients(served(10, 95), 100);
        assert_eq!([99, 100].map(|requests| pacer.pace(some(requests), None)), [Pace::Wait, Pace::Build]);
        assert_eq!(pacer.await_clients(served(10, 100), 100), Pace::Build);
    }

    #[test]
    fn blocks_overlap_only_over_a_slow_network_or_while_group_commit_backs_off() {
        let in_flight = |oldest_ms| Some(InFlight { sync_ms: Some(3), oldest_ms, newest_ms: 3 });
        assert_eq!(Pacer::default().pace(some(5), in_flight(12)), open(1, 0), "the commit waits for the network");
        assert_eq!(Pacer::default().pace(FULL, in_flight(3)), open(1, 0));
        let mut pacer = Pacer::default();
        for number in 1..=2 {
            assert_eq!(pacer.pace(some(5), in_flight(3)), open(number, 9));
            assert_eq!(pacer.pace(some(6), in_flight(4)), Pace::Wait);
            pacer.expire(number);
            assert_eq!(pacer.pace(some(6), in_flight(12)), Pace::Build);
            pacer.reset();
        }
        assert_eq!(pacer.pace(some(5), in_flight(3)), open(3, 0), "two waits were in vain");
    }

    #[test]
    fn block_waits_for_the_sync_and_the_spacing_unless_it_is_full() {
        let mut pacer = Pacer::default();
        let unsynced = Some(InFlight { sync_ms: None, oldest_ms: 50, newest_ms: 50 });
        assert_eq!(pacer.pace(some(5), unsynced), Pace::Wait);
        assert_eq!(pacer.pace(some(5), synced(0, 0)), open(1, SPACING_MS_MIN));
        assert_eq!(pacer.pace(some(6), synced(1, 1)), Pace::Wait);
        assert_eq!([FULL; 2].map(|full| pacer.pace(full, synced(1, 1))), [open(2, 0), Pace::Wait]);
        pacer.expire(2);
        assert_eq!(pacer.pace(FULL, synced(1, 1)), Pace::Build);
        pacer.reset();
        assert_eq!(pacer.pace(FULL, unsynced), open(3, 0));
        assert_eq!(pacer.pace(some(1), None), Pace::Build, "a commit ends the wait");
    }

    #[test]
    fn spacing_grows_with_the_commit_latency() {
        let pace = |oldest_ms, newest_ms| Pacer::default().pace(some(1), synced(oldest_ms, newest_ms));
        assert_eq!([pace(20, 0), pace(160, 0), pace(160, 4), pace(160, 30)], [2, 10, 6, 0].map(|ms| open(1, ms)));
    }
}
