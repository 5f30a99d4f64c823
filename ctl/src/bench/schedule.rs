//! The arrival times of an open loop. Latency is measured from the due time rather than the send time, which avoids
//! coordinated omission: a stall shows in every request that fell due during it.
//!
//! There is no queue; the backlog is computed from the clock. Requests that are overdue by more than the timeout are
//! dropped and counted as late, which bounds it.

use std::time::Duration;

/// One worker's arrivals. All times are relative to the start of the measurement.
#[derive(Clone, Debug)]
pub struct Schedule {
    /// Nanoseconds between arrivals.
    interval: f64,
    /// Nanoseconds until the first arrival.
    offset: f64,
    next: u64,
    end: Duration,
    timeout: Duration,
}

/// The next step of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// Overdue requests that were dropped.
    pub late: u64,
    /// The due time of the next request, possibly in the past; `None` at the end of the schedule.
    pub due: Option<Duration>,
}

impl Schedule {
    /// Worker `index`'s share of `rate` arrivals per second, until `end`.
    pub fn new(rate: f64, index: usize, threads: usize, end: Duration, timeout: Duration) -> Self {
        let each = 1e9 / rate;
        Self { interval: each * threads as f64, offset: each * index as f64, next: 0, end, timeout }
    }

    /// Takes the next arrival, skipping and counting those that are overdue by more than the timeout.
    pub fn take(&mut self, now: Duration) -> Arrival {
        let oldest = now.saturating_sub(self.timeout).min(self.end);
        let first = self.next;
        if self.due(first) < oldest {
            // Jump ahead: at a high rate, a long stall skips millions of arrivals.
            let skipped = (oldest.as_nanos() as f64 - self.offset) / self.interval;
            self.next = first.max(skipped as u64);
            while self.due(self.next) < oldest {
                self.next += 1;
            }
        }
        let late = self.next - first;
        let due = self.due(self.next);
        if due >= self.end {
            return Arrival { late, due: None };
        }
        self.next += 1;
        Arrival { late, due: Some(due) }
    }

    fn due(&self, number: u64) -> Duration {
        Duration::from_nanos((self.offset + self.interval * number as f64) as u64)
    }
}
