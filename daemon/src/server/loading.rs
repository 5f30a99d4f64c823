//! Reports startup progress to the supervisor, and extends its start timeout: loading a chain may take minutes. Only
//! the loading thread reports, so a hung start gets no more time.

use std::time::{Duration, Instant};

use raftbank_service::notify;
use raftbank_store::Progress;

use crate::format::grouped;

/// The time that each report asks for.
const EXTENSION: Duration = Duration::from_secs(30);
/// The minimum interval between reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// sled opens its files in one call, without progress. A disk that reads slower than this counts as hung.
const SLED_BYTES_PER_SECOND: u64 = 4 << 20;

/// Computing the state root reports no progress either, and counts as hung if it is slower than this.
const LEAVES_PER_SECOND: u64 = 50_000;

/// Throttles the progress reports.
#[derive(Debug, Default)]
pub struct StartupProgress {
    reported: Option<Instant>,
}

impl StartupProgress {
    /// Reports progress, if a report is due.
    pub fn report(&mut self, progress: &Progress) {
        // Skip the first log line: most chains load in a moment.
        let is_long = self.reported.is_some();
        if let Some(extension) = self.extension(progress, Instant::now()) {
            let line = line(progress);
            if is_long {
                tracing::info!("{line}");
            }
            notify::extend(extension, &line);
        }
    }

    /// Returns the extension to ask for, if a report is due.
    fn extension(&mut self, progress: &Progress, now: Instant) -> Option<Duration> {
        let silence = Duration::from_secs(match progress {
            Progress::Opening { bytes } => bytes / SLED_BYTES_PER_SECOND,
            Progress::Hashing { leaves } => leaves / LEAVES_PER_SECOND,
            Progress::Reading { .. } | Progress::Writing { .. } => 0,
        });
        if silence < REPORT_INTERVAL && self.reported.is_some_and(|reported| now < reported + REPORT_INTERVAL) {
            return None;
        }
        self.reported = Some(now);
        Some(EXTENSION + silence)
    }
}

/// As in `loading: 120,000 of 1,000,000 request ids`.
fn line(progress: &Progress) -> String {
    match progress {
        Progress::Opening { bytes } => format!("loading: opening {} KiB", grouped(bytes.div_ceil(1_024))),
        Progress::Hashing { leaves } => {
            format!("loading: computing the state root of {} accounts and values", grouped(*leaves))
        }
        Progress::Writing { what, bytes } => format!("loading: {what}, {} KiB", grouped(bytes.div_ceil(1_024))),
        Progress::Reading { what, done, total: None } => format!("loading: {} {what}", grouped(*done)),
        Progress::Reading { what, done, total: Some(total) } => {
            format!("loading: {} of {} {what}", grouped(*done), grouped(*total))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use raftbank_store::Progress;

    use super::{EXTENSION, StartupProgress};

    fn reading(done: u64) -> Progress {
        Progress::Reading { what: "request ids", done, total: Some(1_000_000) }
    }

    #[test]
    fn extends_the_timeout_every_five_seconds() {
        let mut loading = StartupProgress::default();
        let start = Instant::now();
        // Four updates a second for half a minute.
        let extensions = (0..120_u64).filter(|quarter| {
            let now = start + Duration::from_millis(quarter * 250);
            loading.extension(&reading(quarter * 1_000), now).is_some_and(|extension| extension == EXTENSION)
        });
        assert!(extensions.eq((0..120).step_by(20)));
    }

    #[test]
    fn long_silent_step_extends_at_once_and_merge_keeps_extending() {
        let mut loading = StartupProgress::default();
        let start = Instant::now();
        let merging = Progress::Writing { what: "merging index segments", bytes: 3 << 20 };
        assert_eq!(loading.extension(&merging, start), Some(EXTENSION));
        assert_eq!(loading.extension(&Progress::Opening { bytes: 1 << 20 }, start), None);
        assert_eq!(loading.extension(&Progress::Opening { bytes: 4 << 30 }, start), Some(Duration::from_secs(1_054)));
        assert_eq!(loading.extension(&merging, start + Duration::from_secs(5)), Some(EXTENSION));
        assert_eq!(super::line(&merging), "loading: merging index segments, 3,072 KiB");
    }

    #[test]
    fn status_lines_name_the_step_and_its_progress() {
        let opening = Progress::Opening { bytes: 40 << 20 };
        assert_eq!(StartupProgress::default().extension(&opening, Instant::now()), Some(Duration::from_secs(40)));
        assert_eq!(super::line(&opening), "loading: opening 40,960 KiB");
        let hashing = Progress::Hashing { leaves: 10_000_000 };
        assert_eq!(StartupProgress::default().extension(&hashing, Instant::now()), Some(Duration::from_secs(230)));
        assert_eq!(super::line(&hashing), "loading: computing the state root of 10,000,000 accounts and values");
        assert_eq!(super::line(&reading(120_000)), "loading: 120,000 of 1,000,000 request ids");
        let accounts = Progress::Reading { what: "accounts", done: 1_204, total: None };
        assert_eq!(super::line(&accounts), "loading: 1,204 accounts");
    }
}
