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
        let asked = usage.retry_after.filter(|_| has_failed).unwrap_or_default().min(RETRY_AFTER_MAX);
        self.due = now + (pause * usage.requests).max(backoff).max(asked);
    }
}
