use std::time::Duration;

use bankctl::internals::bench::schedule::*;
use bankctl::internals::bench::stats::Stats;

const MS: fn(u64) -> Duration = Duration::from_millis;

/// Simulates one sequential client against a server that responds in `latency` but stalls from `stall` to `back`.
fn simulate(mut schedule: Schedule, latency: Duration, stall: Duration, back: Duration) -> Stats {
    let (mut now, mut stats) = (Duration::ZERO, Stats::default());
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
