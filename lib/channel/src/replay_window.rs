//! Replay protection for reordered frames.

use std::fmt;

/// Size of the replay window, which limits how far frames can be reordered.
pub(crate) const WINDOW: u64 = 1 << 16;

/// The replay window: which of the last [`WINDOW`] sequence numbers have been received.
pub(crate) struct ReplayWindow {
    /// One more than the highest sequence number received.
    end: u64,
    seen: Box<[u64; WINDOW as usize / 64]>,
}

impl Default for ReplayWindow {
    fn default() -> Self {
        Self { end: 0, seen: Box::new([0; _]) }
    }
}

impl fmt::Debug for ReplayWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ReplayWindow({})", self.end)
    }
}

impl ReplayWindow {
    /// The word index and bit mask of a sequence number.
    fn position(number: u64) -> (usize, u64) {
        let at = number % WINDOW;
        (usize::try_from(at / 64).unwrap_or(0), 1 << (at % 64))
    }

    pub fn is_new(&self, number: u64) -> bool {
        let (word, bit) = Self::position(number);
        number >= self.end || self.end - number <= WINDOW && self.seen[word] & bit == 0
    }

    pub fn mark(&mut self, number: u64) {
        if number - number.min(self.end) >= WINDOW {
            self.seen.fill(0);
        } else {
            for skipped in self.end..number {
                let (word, bit) = Self::position(skipped);
                self.seen[word] &= !bit;
            }
        }
        self.end = self.end.max(number + 1);
        let (word, bit) = Self::position(number);
        self.seen[word] |= bit;
    }
}
