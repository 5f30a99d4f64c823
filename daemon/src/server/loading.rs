//! What the supervisor is told while the chain is loaded, which may take minutes: a line of status, and that the start
//! may take longer. Only the loading itself calls this, so a loading that hangs gets no more time.

use std::time::{Duration, Instant};

use raftbank_service::notify;
use raftbank_store::Progress;

use crate::format::grouped;

/// The start may take this much longer from now on.
const EXTENSION: Duration = Duration::from_secs(30);
/// How often that is said.
const TELL_EVERY: Duration = Duration::from_secs(5);
/// sled opens its files in one call, which tells nothing; a disk that reads slower than this, per second, hangs.
const SLED_BYTES_PER_SECOND: u64 = 4 << 20;

/// The same for the state root: a processor that makes less of it per second hangs.
const LEAVES_PER_SECOND: u64 = 50_000;

/// Tells how the loading goes on.
#[derive(Debug, Default)]
pub struct Loading {
    told: Option<Instant>,
}

impl Loading {
    /// The loading has come so far.
    pub fn on(&mut self, progress: &Progress) {
        // Most chains are loaded before anybody could read this.
        let is_long = self.told.is_some();
        if let Some(extension) = self.extension(progress, Instant::now()) {
            let line = line(progress);
            if is_long {
                tracing::info!("{line}");
            }
            notify::extend(extension, &line);
        }
    }

    /// How much more time is to be asked for, if it is time to ask.
    fn extension(&mut self, progress: &Progress, now: Instant) -> Option<Duration> {
        let silence = Duration::from_secs(match progress {
            Progress::Opening { bytes } => bytes / SLED_BYTES_PER_SECOND,
            Progress::Hashing { leaves } => leaves / LEAVES_PER_SECOND,
            Progress::Reading { .. } | Progress::Writing { .. } => 0,
        });
        if silence < TELL_EVERY && self.told.is_some_and(|told| now < told + TELL_EVERY) {
            return None;
        }
        self.told = Some(now);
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

    use super::{EXTENSION, Loading};

    fn reading(done: u64) -> Progress {
        Progress::Reading { what: "request ids", done, total: Some(1_000_000) }
    }

    #[test]
    fn time_is_asked_for_every_five_seconds() {
        let (mut loading, start) = (Loading::default(), Instant::now());
        // Four words a second for half a minute.
        let asked = (0..120_u64).filter(|quarter| {
            let now = start + Duration::from_millis(quarter * 250);
            loading.extension(&reading(quarter * 1_000), now).is_some_and(|extension| extension == EXTENSION)
        });
        assert!(asked.eq((0..120).step_by(20)));
    }

    #[test]
    fn a_long_silent_step_gets_its_time_at_once_and_a_merge_keeps_asking() {
        let (mut loading, start) = (Loading::default(), Instant::now());
        let merging = Progress::Writing { what: "merging index segments", bytes: 3 << 20 };
        assert_eq!(loading.extension(&merging, start), Some(EXTENSION));
        assert_eq!(loading.extension(&Progress::Opening { bytes: 1 << 20 }, start), None);
        assert_eq!(loading.extension(&Progress::Opening { bytes: 4 << 30 }, start), Some(Duration::from_secs(1_054)));
        assert_eq!(loading.extension(&merging, start + Duration::from_secs(5)), Some(EXTENSION));
        assert_eq!(super::line(&merging), "loading: merging index segments, 3,072 KiB");
    }

    #[test]
    fn lines_say_how_much_of_what() {
        let opening = Progress::Opening { bytes: 40 << 20 };
        assert_eq!(Loading::default().extension(&opening, Instant::now()), Some(Duration::from_secs(40)));
        assert_eq!(super::line(&opening), "loading: opening 40,960 KiB");
        let hashing = Progress::Hashing { leaves: 10_000_000 };
        assert_eq!(Loading::default().extension(&hashing, Instant::now()), Some(Duration::from_secs(230)));
        assert_eq!(super::line(&hashing), "loading: computing the state root of 10,000,000 accounts and values");
        assert_eq!(super::line(&reading(120_000)), "loading: 120,000 of 1,000,000 request ids");
        let accounts = Progress::Reading { what: "accounts", done: 1_204, total: None };
        assert_eq!(super::line(&accounts), "loading: 1,204 accounts");
    }
}
