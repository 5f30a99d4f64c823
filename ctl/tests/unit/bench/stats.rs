use std::time::Duration;

use bankctl::internals::bench::stats::*;
use raftbank_api::FailKind;

#[test]
fn quantiles_are_accurate_to_a_thousandth() {
    let mut stats = Stats::default();
    (1..=100_000).for_each(|micros| stats.completed(Duration::from_micros(micros)));
    for (quantile, wanted) in [(0.5, 50_000), (0.9, 90_000), (0.99, 99_000), (0.999, 99_900), (1.0, 100_000)] {
        let micros = stats.micros(quantile);
        assert!(micros.abs_diff(wanted) * 1_000 <= wanted, "{quantile}: {micros}");
    }
    stats.completed(Duration::MAX);
    stats.incomplete();
    assert_eq!(stats.requests, 100_002);
    assert!(stats.micros(1.0) >= LATENCY_MAX, "the histogram saturates");
    assert_eq!(Stats::default().micros(0.99), 0);
}

#[test]
fn stats_merge_and_the_worst_error_sets_the_exit_code() {
    let mut all = Stats::default();
    let mut part = Stats::default();
    let failed = |kind, code: &str| RequestOutcome::Failed(kind, code.to_owned());
    for (outcome, exit_code) in [
        (RequestOutcome::Done, 0),
        (RequestOutcome::Refused("insufficient_funds".to_owned()), 3),
        (failed(FailKind::NotExecuted, "overloaded"), 4),
        (failed(FailKind::Unknown, "outcome_unknown"), 5),
        (failed(FailKind::NotExecuted, "overloaded"), 5),
        (failed(FailKind::Internal, "internal"), 1),
        (failed(FailKind::Unknown, "outcome_unknown"), 1),
    ] {
        part.clear();
        part.completed(Duration::from_millis(3));
        part.record(outcome);
        all.add(&part);
        assert_eq!(all.result().map_or_else(|failure| failure.exit_code(), |()| 0), exit_code, "{all:?}");
    }
    all.late(7);
    all.late(0);
    assert_eq!((all.requests, all.done, all.refusals(), all.errors()), (7, 1, 1, 5 + 7));
    assert_eq!(all.failed["overloaded"], 2);
    assert_eq!(all.failed[LATE], 7);
    assert_eq!(all.micros(0.5) / 10, 300);
}

#[test]
fn distinct_error_codes_are_bounded() {
    let mut stats = Stats::default();
    (0..10_000).for_each(|number| stats.record(RequestOutcome::Refused(format!("code-{number}"))));
    assert_eq!((stats.refusals(), stats.refused.len()), (10_000, CODES_MAX + 1));
}
