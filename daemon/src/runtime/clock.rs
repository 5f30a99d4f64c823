//! The node's only source of time.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use raftbank_node::Now;

/// Reads both clocks.
pub fn now(started: Instant) -> Now {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    Now {
        mono_ms: millis(started.elapsed()),
        // The node detects a clock before 1970 as skew.
        wall_ms: SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, millis),
    }
}
