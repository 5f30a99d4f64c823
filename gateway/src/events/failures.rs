//! Decides when failed reads of a block deserve a warning.
//!
//! Failures are counted per block and not per stream, because a subscriber that is stuck keeps reconnecting, and many
//! subscribers get stuck at the same block.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// How long reads must fail before the first warning. A node that is a moment behind catches up sooner.
const WARN_AFTER: Duration = Duration::from_secs(5);
/// How many reads must fail before the first warning.
const FAILURES_MIN: u32 = 3;
/// The interval between warnings about one block.
const WARN_INTERVAL: Duration = Duration::from_secs(60);
/// A block is forgotten when no read of it has failed for this long.
const FORGET_AFTER: Duration = Duration::from_secs(600);
/// The most blocks that are tracked. More of them fail only if a node fails every read.
const BLOCKS_MAX: usize = 64;

/// The blocks whose latest read failed, by height.
#[derive(Debug, Default)]
pub(super) struct ReadFailures {
    blocks: BTreeMap<u64, Failing>,
}

#[derive(Debug)]
struct Failing {
    count: u32,
    failed_at: Instant,
    warn_at: Instant,
}

impl ReadFailures {
    /// Records a failed read, and returns whether to log a warning.
    pub fn record(&mut self, height: u64, now: Instant) -> bool {
        self.blocks.retain(|_, block| now < block.failed_at + FORGET_AFTER);
        if self.blocks.len() >= BLOCKS_MAX && !self.blocks.contains_key(&height) {
            self.forget_stalest();
        }
        let first = Failing { count: 0, failed_at: now, warn_at: now + WARN_AFTER };
        let block = self.blocks.entry(height).or_insert(first);
        block.count = block.count.saturating_add(1);
        block.failed_at = now;
        if block.count < FAILURES_MIN || now < block.warn_at {
            return false;
        }
        block.warn_at = now + WARN_INTERVAL;
        true
    }

    /// Records a successful read.
    pub fn clear(&mut self, height: u64) {
        self.blocks.remove(&height);
    }

    fn forget_stalest(&mut self) {
        let stalest = self.blocks.iter().min_by_key(|(_, block)| block.failed_at);
        if let Some((&height, _)) = stalest {
            self.blocks.remove(&height);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{BLOCKS_MAX, Duration, Instant, ReadFailures};

    /// Fails a read of the block at each of these seconds, and returns those that cause a warning.
    fn warnings(failures: &mut ReadFailures, height: u64, start: Instant, seconds: &[u64]) -> Vec<u64> {
        let mut warned = Vec::new();
        for &second in seconds {
            let is_due = failures.record(height, start + Duration::from_secs(second));
            if is_due {
                warned.push(second);
            }
        }
        warned
    }

    #[test]
    fn each_failing_block_is_reported_once_a_minute() {
        let mut failures = ReadFailures::default();
        let start = Instant::now();
        let seconds: Vec<_> = (0..130).collect();
        assert_eq!(warnings(&mut failures, 7, start, &seconds), [5, 65, 125]);
        assert_eq!(warnings(&mut failures, 8, start, &[130, 135, 140]), [140]);
    }

    #[test]
    fn brief_and_isolated_failures_are_not_reported() {
        let mut failures = ReadFailures::default();
        let start = Instant::now();
        assert!(warnings(&mut failures, 7, start, &[0, 1, 2, 3, 4]).is_empty());
        failures.clear(7);
        assert!(warnings(&mut failures, 7, start, &[5, 6, 7, 8, 9]).is_empty());
        assert!(warnings(&mut failures, 7, start, &[1_000, 1_030, 2_000]).is_empty());
    }

    #[test]
    fn number_of_tracked_blocks_is_bounded() {
        let mut failures = ReadFailures::default();
        for height in 0..1_000 {
            failures.record(height, Instant::now());
        }
        assert_eq!(failures.blocks.len(), BLOCKS_MAX);
    }
}
