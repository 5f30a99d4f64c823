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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::development::bench::stats::Stats;

    const MS: fn(u64) -> Duration = Duration::from_millis;

    /// Simulates one sequential client against a server that responds in `latency` but stalls from `stall` to `back`.
    fn simulate(mut schedule: Schedule, latency: Duration, stall: Duration, back: Duration) -> Stats {
        let mut now = Duration::ZERO;
        let mut stats = Stats::default();
        loop {
            let arrival = schedule.take(now);
            stats.late(arrival.late);
            let Some(due) = arrival.due else { return stats };
            let sent = now.max(due);
            now = if (stall..back).contains(&sent) { back + latency } else { sent + latency };
            stats.completed(now - due);
        }
    }

    #[test]
    fn workers_share_the_rate_and_stop_at_the_end() {
        let mut all = Vec::new();
        for index in 0..3 {
            let mut schedule = Schedule::new(1_000.0, index, 3, MS(100), MS(1_000));
            while let Arrival { late: 0, due: Some(due) } = schedule.take(Duration::ZERO) {
                all.push(due);
            }
        }
        all.sort();
        let wanted: Vec<Duration> = (0..100).map(MS).collect();
        assert_eq!(all.len(), wanted.len());
        for (due, wanted) in all.into_iter().zip(wanted) {
            assert!(due.abs_diff(wanted) < Duration::from_nanos(10), "{due:?} {wanted:?}");
        }
    }

    #[test]
    fn stall_counts_in_the_latency_of_all_requests_due_during_it() {
        let schedule = Schedule::new(100.0, 0, 1, MS(10_000), MS(5_000));
        // A 500 ms stall in 10 s. A closed loop would see one slow request in a thousand, which misses even its p99.
        let stats = simulate(schedule, MS(1), MS(3_000), MS(3_500));
        assert_eq!((stats.requests, stats.errors()), (1_000, 0));
        let p99 = stats.micros(0.99);
        assert!((400_000..=500_000).contains(&p99), "{p99}");
        let p50 = stats.micros(0.5);
        assert!((990..=1_010).contains(&p50), "{p50}");
        assert!(stats.micros(1.0).abs_diff(501_000) < 1_000);
    }

    #[test]
    fn overdue_requests_are_dropped_and_the_rest_are_sent() {
        let schedule = Schedule::new(1_000.0, 0, 1, MS(10_000), MS(200));
        let stats = simulate(schedule, MS(0), MS(1_000), MS(3_000));
        // The requests due from 1001 to 2799 ms have timed out when the client resumes at 3000 ms.
        assert_eq!(stats.errors(), 1_799);
        assert_eq!(stats.requests, 10_000 - 1_799);
    }

    #[test]
    fn long_stall_is_skipped_in_constant_time() {
        let day = Duration::from_secs(86_400);
        let mut schedule = Schedule::new(1_000_000.0, 0, 1, day, MS(1_000));
        assert_eq!(schedule.take(Duration::ZERO), Arrival { late: 0, due: Some(Duration::ZERO) });
        let arrival = schedule.take(day * 2);
        assert_eq!(arrival, Arrival { late: 86_400 * 1_000_000 - 1, due: None });
        assert_eq!(schedule.take(day * 2), Arrival { late: 0, due: None });
    }
}
