//! Decides when the leader builds its next block. A block costs as much CPU time as some thirty requests, so it pays to
//! wait briefly for more. Such a wait is a *window*, which the runtime's timer ends. A full block waits for nothing.
//!
//! **With blocks in flight**, the next one waits until the leader has synced them, and until some time has passed since
//! the last. Blocks thus grow when the disk or the CPU is slow, and overlap when the network is.
//!
//! **With none in flight**, it may wait for the clients that were just served (group commit). Closed-loop clients send
//! their next request at once, and would otherwise split into alternating groups, in blocks of half the size. Open-loop
//! clients do not return, so that window closes as soon as all are back, and backs off exponentially after it expires.

use std::time::Duration;

/// The length of a group commit window. The runtime's timer rounds it up to a whole millisecond.
const GROUP_COMMIT_WINDOW: Duration = Duration::from_micros(500);
/// The most blocks between two group commit windows.
const BACKOFF_MAX: u32 = 63;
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
    /// Whether the leader has synced them all.
    pub is_synced: bool,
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
    /// Blocks that go without a group commit window before the next one.
    skip: u32,
    /// What `skip` becomes if the next such window expires.
    backoff: u32,
}

impl Pacer {
    /// Decides about the next block. Once that is due, it stays so until [`Pacer::reset`].
    pub fn pace(&mut self, Backlog { requests, is_full }: Backlog, in_flight: Option<InFlight>) -> Pace {
        match (self.window, in_flight) {
            (Window::Over, _) => {}
            (Window::GroupCommit { enough }, None) if requests < enough && !is_full => return Pace::Wait,
            (Window::GroupCommit { .. }, None) => self.backoff /= 2,
            (_, None) => {}
            (Window::Spacing { is_full: was_full }, Some(_)) if was_full || !is_full => return Pace::Wait,
            (_, Some(InFlight { is_synced: false, .. })) if !is_full => return Pace::Wait,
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

    /// Handles the commit of the last block in flight, which has served `responded` clients. Opens a group commit
    /// window, unless those are backing off or the `waiting` requests reach the `max` that can share a block.
    pub fn await_clients(&mut self, responded: usize, waiting: usize, max: usize) -> Pace {
        self.reset();
        if let Some(skip) = self.skip.checked_sub(1) {
            self.skip = skip;
            return Pace::Build;
        }
        let enough = (waiting + responded).min(max);
        if enough <= waiting { Pace::Build } else { self.open(Window::GroupCommit { enough }, GROUP_COMMIT_WINDOW) }
    }

    fn open(&mut self, window: Window, length: Duration) -> Pace {
        self.window = window;
        self.number += 1;
        Pace::Open(self.number, length)
    }

    /// Returns the number of the open window.
    pub fn window(&self) -> Option<u64> {
        matches!(self.window, Window::GroupCommit { .. } | Window::Spacing { .. }).then_some(self.number)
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
        self.window = match self.window {
            Window::GroupCommit { .. } => {
                self.skip = self.backoff;
                self.backoff = (2 * self.backoff + 1).min(BACKOFF_MAX);
                Window::Closed
            }
            _ => Window::Over,
        };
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
        Some(InFlight { is_synced: true, oldest_ms, newest_ms })
    }

    fn open(number: u64, length_ms: u64) -> Pace {
        Pace::Open(number, Duration::from_millis(length_ms))
    }

    #[test]
    fn window_closes_when_all_clients_return_or_it_expires() {
        let mut pacer = Pacer::default();
        assert_eq!(pacer.await_clients(10, 3, MAX), Pace::Open(1, GROUP_COMMIT_WINDOW));
        assert_eq!([12, 13].map(|requests| pacer.pace(some(requests), None)), [Pace::Wait, Pace::Build]);
        assert_eq!(pacer.await_clients(10, 3, MAX), Pace::Open(2, GROUP_COMMIT_WINDOW));
        pacer.expire(1);
        assert_eq!(pacer.pace(some(5), None), Pace::Wait, "that was another window");
        pacer.expire(2);
        assert_eq!((pacer.window(), pacer.pace(some(5), None)), (None, Pace::Build));
    }

    #[test]
    fn full_block_does_not_wait() {
        let mut pacer = Pacer::default();
        pacer.await_clients(10, 95, 100);
        assert_eq!([99, 100].map(|requests| pacer.pace(some(requests), None)), [Pace::Wait, Pace::Build]);
        assert_eq!(pacer.await_clients(10, 100, 100), Pace::Build);
    }

    #[test]
    fn open_loop_backs_off_and_closed_loop_recovers() {
        let mut pacer = Pacer::default();
        let mut windows = |blocks: usize, come_back: bool| {
            let opens = |_: &usize| {
                let Pace::Open(number, _) = pacer.await_clients(10, 10, MAX) else { return false };
                if !come_back {
                    pacer.expire(number);
                }
                assert_eq!(pacer.pace(some(if come_back { 20 } else { 10 }), None), Pace::Build);
                true
            };
            Vec::from_iter((0..blocks).filter(opens))
        };
        assert_eq!(windows(256, false), [0, 1, 3, 7, 15, 31, 63, 127, 191, 255]);
        assert_eq!(windows(70, true), Vec::from_iter(63..70));
        assert_eq!(windows(2, false), [0, 1], "one late round is forgiven");
    }

    #[test]
    fn block_waits_for_the_sync_and_the_spacing_unless_it_is_full() {
        let mut pacer = Pacer::default();
        let unsynced = Some(InFlight { is_synced: false, oldest_ms: 50, newest_ms: 50 });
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
