use std::time::Duration;

use raftbank_httpd::internals::witness::pace::*;
use tokio::time::Instant;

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
