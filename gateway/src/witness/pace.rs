//! When a witness may get its next submission. Witnesses have quotas, and may block a log that exceeds its own.

use std::time::Duration;

use tokio::time::Instant;

/// Consecutive failures double the pause this many times.
const DOUBLINGS_MAX: u32 = 5;
const BACKOFF_MAX: Duration = Duration::from_secs(300);
/// Quotas are per day.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(24 * 3_600);

/// What a submission has cost a witness.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub requests: u32,
    /// From the last response's header.
    pub retry_after: Option<Duration>,
}

/// The schedule of one witness.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// The earliest time of the next submission.
    pub due: Instant,
    failures: u32,
}

impl Pace {
    pub fn new(now: Instant) -> Self {
        Self { due: now, failures: 0 }
    }

    /// Whether its last submission failed. Rounds do not wait for such a witness.
    pub fn is_failing(&self) -> bool {
        self.failures > 0
    }

    /// Charges one `pause` for each request. That happens after the submission: while a retry paused, another gateway
    /// would change the witness's size again.
    pub fn record(&mut self, usage: Usage, has_failed: bool, pause: Duration, now: Instant) {
        // The witness is not to blame if the nodes gave no proof.
        if usage.requests == 0 {
            return;
        }
        self.failures = if has_failed { self.failures.saturating_add(1) } else { 0 };
        let backoff = (pause * (1 << self.failures.min(DOUBLINGS_MAX))).min(BACKOFF_MAX);
        let asked = match usage.retry_after {
            Some(asked) if has_failed => asked.min(RETRY_AFTER_MAX),
            _ => Duration::ZERO,
        };
        self.due = now + (pause * usage.requests).max(backoff).max(asked);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_request_costs_a_pause_and_failures_back_off() {
        let now = Instant::now();
        let mut pace = Pace::new(now);
        let mut wait_s = |requests, has_failed, retry_after_s: Option<u64>| {
            let usage = Usage { requests, retry_after: retry_after_s.map(Duration::from_secs) };
            pace.record(usage, has_failed, Duration::from_secs(1), now);
            (pace.due - now).as_secs()
        };
        assert_eq!([wait_s(0, true, None), wait_s(1, false, None), wait_s(3, false, None)], [0, 1, 3]);
        assert_eq!([(); 6].map(|()| wait_s(1, true, None)), [2, 4, 8, 16, 32, 32]);
        assert_eq!([0, 60, u64::MAX].map(|asked| wait_s(1, true, Some(asked))), [32, 60, 86_400]);
        assert_eq!([wait_s(1, false, Some(60)), wait_s(1, true, None)], [1, 2]);
    }
}
