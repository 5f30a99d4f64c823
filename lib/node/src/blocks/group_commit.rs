//! The group commit window: after a commit, the next block may wait for the clients that were just served.
//!
//! Closed-loop clients send their next request at once. Without a window they would split into two alternating groups,
//! in blocks of half the size. Open-loop clients do not return, so a window only delays others. A window therefore
//! closes as soon as all clients are back, and windows back off exponentially after one expires.

use std::time::Duration;

/// The length of a window. The runtime's timer rounds it up to a whole millisecond.
pub const GROUP_COMMIT_WINDOW: Duration = Duration::from_micros(500);

/// The most blocks between two windows.
const BACKOFF_MAX: u32 = 63;

#[derive(Debug, Default)]
pub(crate) struct GroupCommit {
    /// The open window's number, and the queue length that closes it.
    window: Option<(u64, usize)>,
    last_number: u64,
    /// Blocks that go without a window before the next one.
    skip: u32,
    /// What `skip` becomes if the next window expires.
    backoff: u32,
}

impl GroupCommit {
    /// Opens a window after responding to `responded` clients with `waiting` requests queued, of which `max` can share
    /// a block. Returns its number, or `None` if backing off or the block is already full.
    pub(crate) fn open(&mut self, responded: usize, waiting: usize, max: usize) -> Option<u64> {
        if let Some(skip) = self.skip.checked_sub(1) {
            self.skip = skip;
            return None;
        }
        let enough = (waiting + responded).min(max);
        if enough <= waiting {
            return None;
        }
        self.last_number += 1;
        self.window = Some((self.last_number, enough));
        Some(self.last_number)
    }

    /// Returns the number of the open window.
    pub(crate) fn window(&self) -> Option<u64> {
        self.window.map(|(number, _)| number)
    }

    /// Returns whether the next block should wait for more requests.
    pub(crate) fn is_waiting(&self, waiting: usize) -> bool {
        self.window.is_some_and(|(_, enough)| waiting < enough)
    }

    /// Closes the window early, because a block was built or leadership was lost.
    pub(crate) fn close(&mut self) {
        if self.window.take().is_some() {
            self.backoff /= 2;
        }
    }

    /// Closes the window on its timeout, unless it is closed already.
    pub(crate) fn expire(&mut self, number: u64) {
        if self.window.take_if(|(open, _)| *open == number).is_some() {
            (self.skip, self.backoff) = (self.backoff, (2 * self.backoff + 1).min(BACKOFF_MAX));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::GroupCommit;

    const MAX: usize = 1_000;

    #[test]
    fn window_closes_when_all_clients_return_or_it_expires() {
        let mut group_commit = GroupCommit::default();
        let first = group_commit.open(10, 3, MAX).expect("a window");
        assert!(group_commit.is_waiting(12) && !group_commit.is_waiting(13));
        group_commit.close();
        assert!(!group_commit.is_waiting(0));
        let second = group_commit.open(10, 3, MAX).expect("a window");
        group_commit.expire(first);
        assert!(group_commit.is_waiting(5), "that was another window");
        group_commit.expire(second);
        assert!(!group_commit.is_waiting(5) && group_commit.window().is_none());
    }

    #[test]
    fn full_block_does_not_wait() {
        let mut group_commit = GroupCommit::default();
        group_commit.open(10, 95, 100).expect("a window");
        assert!(group_commit.is_waiting(99) && !group_commit.is_waiting(100));
        assert_eq!(GroupCommit::default().open(10, 100, 100), None);
    }

    #[test]
    fn open_loop_backs_off_and_closed_loop_recovers() {
        let mut group_commit = GroupCommit::default();
        let mut windows = |blocks: usize, come_back: bool| {
            let opens = |_: &usize| {
                let window = group_commit.open(10, 10, MAX);
                match window {
                    Some(number) if !come_back => group_commit.expire(number),
                    _ => group_commit.close(),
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
