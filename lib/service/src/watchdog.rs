//! The systemd watchdog (`sd_watchdog_enabled(3)`), fed only by the daemon's main loop.
//!
//! If the loop hangs, the keep-alives stop and the supervisor restarts the process. That is why there is no thread
//! here: the loop calls [`Watchdog::feed`] after each iteration and wakes up in time for [`Watchdog::due`].

use std::time::{Duration, Instant};

use crate::notify;

/// Keep-alives per watchdog interval, so that two can be lost or late.
const FEEDS_PER_INTERVAL: u32 = 3;
/// Minimum time between keep-alives, whatever the supervisor requests.
const PERIOD_MIN: Duration = Duration::from_millis(1);

/// The schedule of keep-alives, on the monotonic clock.
#[derive(Debug, Default)]
pub struct Watchdog {
    /// The period and the time of the next keep-alive; `None` if the watchdog is disabled.
    next: Option<(Duration, Instant)>,
}

impl Watchdog {
    /// Reads `WATCHDOG_USEC`, provided that `WATCHDOG_PID` is unset or names this process.
    pub fn from_env() -> Self {
        let read = |name| std::env::var(name).ok();
        let is_for_us = read("WATCHDOG_PID").is_none_or(|pid| pid == std::process::id().to_string());
        let interval = read("WATCHDOG_USEC").and_then(|us| us.parse().ok()).map(Duration::from_micros);
        Self::new(interval.filter(|_| is_for_us))
    }

    /// `interval` is the watchdog timeout. Zero disables the watchdog.
    fn new(interval: Option<Duration>) -> Self {
        let interval = interval.filter(|interval| !interval.is_zero());
        Self { next: interval.map(|interval| ((interval / FEEDS_PER_INTERVAL).max(PERIOD_MIN), Instant::now())) }
    }

    /// When the loop must next call [`Watchdog::feed`]; `None` if the watchdog is disabled.
    pub fn due(&self) -> Option<Instant> {
        self.next.map(|(_, due)| due)
    }

    /// Reports a completed iteration. Sends at most one keep-alive per third of the interval.
    pub fn feed(&mut self) {
        if self.is_due(Instant::now()) {
            notify::alive();
        }
    }

    fn is_due(&mut self, now: Instant) -> bool {
        let due = self.next.as_mut().filter(|(_, due)| now >= *due);
        due.map(|(period, due)| *due = now + *period).is_some()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::Watchdog;

    #[test]
    fn keep_alives_are_sent_every_third_of_the_interval() {
        let mut watchdog = Watchdog::new(Some(Duration::from_secs(30)));
        let start = watchdog.due().expect("watched");
        let fed: Vec<u64> = (0..100).filter(|second| watchdog.is_due(start + Duration::from_secs(*second))).collect();
        assert_eq!(fed, [0, 10, 20, 30, 40, 50, 60, 70, 80, 90]);
        // After a late keep-alive, the next one is a full period later.
        assert!(watchdog.is_due(start + Duration::from_secs(117)));
        assert!(!watchdog.is_due(start + Duration::from_secs(126)));
        assert!(watchdog.is_due(start + Duration::from_secs(127)));
        // A tiny interval does not cause a busy loop.
        let mut watchdog = Watchdog::new(Some(Duration::from_micros(1)));
        let start = watchdog.due().expect("watched");
        assert!(watchdog.is_due(start));
        assert!(!watchdog.is_due(start + Duration::from_micros(999)));
    }

    #[test]
    fn no_interval_disables_the_watchdog() {
        for interval in [None, Some(Duration::ZERO)] {
            assert_eq!(Watchdog::new(interval).due(), None);
        }
    }
}
