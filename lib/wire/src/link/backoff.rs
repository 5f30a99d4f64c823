//! The delay between connection attempts.

use std::time::Duration;

/// Exponential backoff with jitter.
pub(super) struct Backoff {
    next: Duration,
    max: Duration,
    quick_tries: u32,
}

impl Backoff {
    /// The first `quick_tries` delays do not grow.
    pub fn new((min, max): (Duration, Duration), quick_tries: u32) -> Self {
        Self { next: min, max, quick_tries }
    }

    /// Returns 50 to 100% of the current delay, so that members that lost a relay together do not reconnect together.
    pub fn next(&mut self) -> Duration {
        let backoff = self.next;
        match self.quick_tries.checked_sub(1) {
            Some(left) => self.quick_tries = left,
            None => self.next = (backoff * 2).min(self.max),
        }
        backoff.mul_f64(rand::random_range(0.5..=1.0))
    }
}
