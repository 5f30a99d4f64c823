//! The group commit window: after a commit, the next block may wait for the clients that were just answered.
//!
//! Clients in a closed loop ask again at once. Without a window they would split into two groups that take turns, in
//! blocks of half the size. Clients in an open loop do not come back, and a window only delays the others. So a window
//! closes as soon as everybody is back, and after one that expires, exponentially more blocks go without.

use std::time::Duration;

/// What [`NodeConfig::gather_calls_min`](super::NodeConfig) should be: one client alone shares a block with nobody.
pub const GATHER_CALLS_MIN: usize = 2;
/// The length of a window. The runtime's timer rounds it up to a whole millisecond.
pub const GATHER_WINDOW: Duration = Duration::from_micros(500);

/// The most blocks between two windows.
const BACKOFF_MAX: u32 = 63;

#[derive(Debug, Default)]
pub(super) struct Gathering {
    /// The open window's number, and the number of waiting calls that closes it.
    window: Option<(u64, usize)>,
    last_number: u64,
    /// Blocks that go without a window before the next one.
    skip: u32,
    /// What `skip` becomes if the next window expires.
    backoff: u32,
}

impl Gathering {
    /// A block has answered so many clients, and so many calls wait, of which `max` can share a block. Returns the
    /// number of the window that opens, if one does.
    pub(super) fn begin(&mut self, answered: usize, waiting: usize, max: usize) -> Option<u64> {
        if let Some(skip) = self.skip.checked_sub(1) {
            self.skip = skip;
            return None;
        }
        let enough = (waiting + answered).min(max);
        if enough <= waiting {
            return None;
        }
        self.last_number += 1;
        self.window = Some((self.last_number, enough));
        Some(self.last_number)
    }

    /// The number of the open window.
    pub(super) fn turn(&self) -> Option<u64> {
        self.window.map(|(number, _)| number)
    }

    /// Whether the next block waits for more calls than these.
    pub(super) fn waits(&self, waiting: usize) -> bool {
        self.window.is_some_and(|(_, enough)| waiting < enough)
    }

    /// A block is made of what waits, or this node leads no more.
    pub(super) fn end(&mut self) {
        if self.window.take().is_some() {
            self.backoff /= 2;
        }
    }

    /// The time of this window is up. Nothing happens if it has closed already.
    pub(super) fn expire(&mut self, number: u64) {
        if self.window.take_if(|(open, _)| *open == number).is_some() {
            (self.skip, self.backoff) = (self.backoff, (2 * self.backoff + 1).min(BACKOFF_MAX));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Gathering;

    const MAX: usize = 1_000;

    #[test]
    fn a_window_closes_when_everybody_is_back_or_its_own_time_is_up() {
        let mut gathering = Gathering::default();
        let first = gathering.begin(10, 3, MAX).expect("a window");
        assert!(gathering.waits(12) && !gathering.waits(13));
        gathering.end();
        assert!(!gathering.waits(0));
        let second = gathering.begin(10, 3, MAX).expect("a window");
        gathering.expire(first);
        assert!(gathering.waits(5), "that was another window");
        gathering.expire(second);
        assert!(!gathering.waits(5) && gathering.turn().is_none());
    }

    #[test]
    fn a_full_block_does_not_wait() {
        let mut gathering = Gathering::default();
        gathering.begin(10, 95, 100).expect("a window");
        assert!(gathering.waits(99) && !gathering.waits(100));
        assert_eq!(Gathering::default().begin(10, 100, 100), None);
    }

    #[test]
    fn an_open_loop_seldom_waits_and_a_closed_loop_gets_its_window_back() {
        let mut gathering = Gathering::default();
        let mut windows = |blocks: usize, come_back: bool| {
            let opens = |_: &usize| {
                let window = gathering.begin(10, 10, MAX);
                match window {
                    Some(number) if !come_back => gathering.expire(number),
                    _ => gathering.end(),
                }
                window.is_some()
            };
            Vec::from_iter((0..blocks).filter(opens))
        };
        assert_eq!(windows(256, false), [0, 1, 3, 7, 15, 31, 63, 127, 191, 255]);
        assert_eq!(windows(70, true), Vec::from_iter(63..70));
        assert_eq!(windows(2, false), [0, 1], "one late round is forgiven");
    }
}
