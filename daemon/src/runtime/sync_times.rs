//! The latency of recent fsyncs.

use std::time::Duration;

use raftbank_api::SyncFigures;

/// The number of samples kept.
pub const WINDOW: usize = 512;

/// A ring buffer of sync durations.
#[derive(Debug, Default)]
pub struct SyncTimes {
    count: u64,
    last_us: Vec<u64>,
}

impl SyncTimes {
    /// Records a sync.
    pub fn add(&mut self, took: Duration) {
        let took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let slot = usize::try_from(self.count % WINDOW as u64).unwrap_or(0);
        match self.last_us.get_mut(slot) {
            Some(old) => *old = took_us,
            None => self.last_us.push(took_us),
        }
        self.count += 1;
    }

    /// Returns the percentiles of the samples.
    pub fn figures(&self) -> SyncFigures {
        let mut sorted = self.last_us.clone();
        sorted.sort_unstable();
        // Nearest-rank percentile.
        let at = |percent: usize| {
            let rank = (sorted.len() * percent).div_ceil(100).max(1);
            sorted.get(rank - 1).copied().unwrap_or(0)
        };
        SyncFigures {
            count: self.count,
            window: u32::try_from(sorted.len()).unwrap_or(u32::MAX),
            p50_us: at(50),
            p99_us: at(99),
            max_us: at(100),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{SyncTimes, WINDOW};

    #[test]
    fn figures_cover_only_recent_syncs() {
        let mut times = SyncTimes::default();
        assert_eq!((times.figures().count, times.figures().max_us), (0, 0));
        times.add(Duration::from_secs(9));
        for us in 1..=100 {
            times.add(Duration::from_micros(us));
        }
        let figures = times.figures();
        assert_eq!((figures.count, figures.window, figures.p50_us, figures.p99_us), (101, 101, 51, 100));
        assert_eq!(figures.max_us, 9_000_000);
        for _ in 0..WINDOW {
            times.add(Duration::from_micros(7));
        }
        let figures = times.figures();
        assert_eq!((figures.window as usize, figures.p50_us, figures.max_us), (WINDOW, 7, 7));
    }
}
