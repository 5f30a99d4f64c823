//! Waiting for conditions. Tests poll with a generous deadline instead of sleeping, so they pass on a busy machine.

use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Result, ensure};
use raftbank_client::when;

/// The limit for a single step that must finish soon; far above what a busy machine needs.
pub const PATIENCE: Duration = Duration::from_secs(30);
/// The limit for a polled condition, which may take several steps.
pub const POLL_TIMEOUT: Duration = Duration::from_secs(60);
/// The shortest pause between two probes.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The pause before the next probe of a wait that began at `begun`. Long waits probe less often, because each probe
/// takes CPU time from the processes that it waits for.
pub fn backoff(begun: Instant) -> Duration {
    (begun.elapsed() / 4).clamp(POLL_INTERVAL, 15 * POLL_INTERVAL)
}

/// Polls until `probe` returns a value or an error. It yields between probes, so other tasks of the test keep running.
pub async fn poll<T>(what: &str, mut probe: impl AsyncFnMut() -> Result<Option<T>>) -> Result<T> {
    let begun = Instant::now();
    loop {
        if let Some(value) = probe().await? {
            return Ok(value);
        }
        ensure!(begun.elapsed() < POLL_TIMEOUT, "timed out waiting for {what}");
        tokio::time::sleep(backoff(begun)).await;
    }
}

/// Like [`poll`] for a probe that cannot fail. Panics on timeout.
pub async fn until<T>(what: &str, mut probe: impl AsyncFnMut() -> Option<T>) -> T {
    poll(what, async || Ok(probe().await)).await.unwrap_or_else(|error| panic!("{error}"))
}

/// Like [`poll`], but blocks the thread. It probes less often, because such probes usually run a program.
pub fn poll_blocking<T>(what: &str, mut probe: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    let begun = Instant::now();
    loop {
        if let Some(value) = probe()? {
            return Ok(value);
        }
        ensure!(begun.elapsed() < POLL_TIMEOUT, "timed out waiting for: {what}");
        std::thread::sleep(2 * backoff(begun));
    }
}

/// Blocks until `condition` holds. Panics on timeout.
pub fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    poll_blocking(what, || Ok(condition().then_some(()))).unwrap_or_else(|error| panic!("{error}"));
}

/// Blocks during the last two minutes of a day, in UTC or locally. For tests of reports that end today or show the
/// current month.
pub fn avoid_midnight() {
    const MARGIN: Duration = Duration::from_secs(120);
    let dates_in = |time: Duration| {
        let then = UNIX_EPOCH.elapsed().unwrap_or_default() + time;
        let then_ms = u64::try_from(then.as_millis()).unwrap_or(u64::MAX);
        [when::utc(then_ms), when::local(then_ms)].map(|time| time[.."YYYY-MM-DD".len()].to_owned())
    };
    while dates_in(Duration::ZERO) != dates_in(MARGIN) {
        std::thread::sleep(Duration::from_secs(1));
    }
}

/// [`avoid_midnight`] in a zone that is this many hours ahead of UTC.
pub fn avoid_midnight_at(offset_hours: i64) {
    const DAY_S: i64 = 86_400;
    let second_of_day =
        || (UNIX_EPOCH.elapsed().unwrap_or_default().as_secs().cast_signed() + offset_hours * 3_600) % DAY_S;
    while second_of_day() > DAY_S - 120 {
        std::thread::sleep(Duration::from_secs(1));
    }
}
