//! Estimates a member's rate and the time that it still needs to catch up. Only raftbank's own programs use it.

/// The rate is measured over one to two such periods.
const WINDOW_MS: u64 = 30_000;
/// A shorter measurement says too little.
const MEASURED_MS_MIN: u64 = 1_000;

/// A member's position at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// A monotonic time.
    pub time_ms: u64,
    /// The member's height.
    pub height: u64,
    /// The cluster's height.
    pub target: u64,
}

/// Follows one catch-up.
#[derive(Clone, Copy, Debug)]
pub struct CatchUp {
    /// The starts of the previous and the current period.
    starts: [Sample; 2],
    /// Blocks arrive in bursts, so the rate is measured up to the last one.
    advanced: Sample,
    longest_pause_ms: u64,
}

impl CatchUp {
    /// Begins to measure.
    pub fn new(first: Sample) -> Self {
        Self { starts: [first; 2], advanced: first, longest_pause_ms: 0 }
    }

    /// Takes the next sample.
    pub fn observe(&mut self, now: Sample) {
        if now.height <= self.advanced.height {
            return;
        }
        self.longest_pause_ms = self.longest_pause_ms.max(now.time_ms.saturating_sub(self.advanced.time_ms));
        self.advanced = now;
        if now.time_ms >= self.starts[1].time_ms + WINDOW_MS {
            self.starts = [self.starts[1], now];
        }
    }

    /// Whether it has made no progress for `patience_ms`, nor for twice the pause that its link has caused before.
    pub fn is_stalled(&self, now_ms: u64, patience_ms: u64) -> bool {
        now_ms.saturating_sub(self.advanced.time_ms) >= patience_ms.max(2 * self.longest_pause_ms.min(WINDOW_MS))
    }

    /// As in `catching up at 120 blocks/s, about 4 min left`.
    pub fn describe(&self) -> String {
        let start = self.starts[0];
        let elapsed_ms = self.advanced.time_ms.saturating_sub(start.time_ms);
        if elapsed_ms < MEASURED_MS_MIN {
            return "catching up".to_owned();
        }
        let rate = (self.advanced.height - start.height) as f64 * 1e3 / elapsed_ms as f64;
        let [gap_before, gap] = [start, self.advanced].map(|sample| sample.target.saturating_sub(sample.height));
        let left = match gap.saturating_mul(elapsed_ms).checked_div(gap_before.saturating_sub(gap)) {
            None => "but new blocks arrive at least as fast".to_owned(),
            Some(ms) => time_left(ms),
        };
        format!("catching up at {rate:.0$} blocks/s, {left}", if rate < 10.0 { 2 } else { 0 })
    }
}

/// As in `about 4 min left`.
pub fn time_left(ms: u64) -> String {
    match ms {
        0..120_000 => format!("about {} s left", ms.div_ceil(1_000)),
        120_000..7_200_000 => format!("about {} min left", ms.div_ceil(60_000)),
        _ => format!("about {} h left", ms.div_ceil(3_600_000)),
    }
}

#[cfg(test)]
mod tests {
    use super::{CatchUp, Sample};

    #[test]
    fn time_left_allows_for_new_blocks_and_a_slow_link_is_no_stall() {
        let mut catch_up = CatchUp::new(Sample { time_ms: 0, height: 0, target: 10_000 });
        assert_eq!(catch_up.describe(), "catching up");
        catch_up.observe(Sample { time_ms: 10_000, height: 1_000, target: 10_500 });
        assert_eq!(catch_up.describe(), "catching up at 100 blocks/s, about 4 min left");
        assert_eq!([29_999, 30_000].map(|now_ms| catch_up.is_stalled(now_ms, 1_000)), [false, true]);
        catch_up.observe(Sample { time_ms: 20_000, height: 1_100, target: 12_000 });
        assert_eq!(catch_up.describe(), "catching up at 55 blocks/s, but new blocks arrive at least as fast");
    }
}
