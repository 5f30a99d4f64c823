//! The node's only source of time.

use std::time::Instant;

use raftbank_node::Now;
use raftbank_os::time::{millis, now_ms};

/// Reads both clocks.
pub fn now(started: Instant) -> Now {
    Now {
        mono_ms: millis(started.elapsed()),
        // The node detects a clock before 1970 as skew.
        wall_ms: now_ms(),
    }
}
