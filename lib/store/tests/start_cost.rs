//! The work of a start does not grow with the chain.

use crate::aged;
use crate::common::{self, ModelLog};
use raftbank_store::{Limits, Progress, SledStore, Store};

const VALUE_BYTES: u64 = 8_000;
/// A range holds about 30 blocks, and the index flushes after 16.
const LIMITS: Limits =
    Limits { range_bytes: 256 << 10, index: raftbank_index::Limits { flush_requests: 1_024, merge_segments: 4 } };

/// A start does its work on the calling thread.
fn bytes_read() -> Option<u64> {
    let counters = std::fs::read_to_string("/proc/thread-self/io").ok()?;
    counters.lines().find_map(|line| line.strip_prefix("rchar: ")?.parse().ok())
}

/// Returns the bytes that a start reads, and the number of records and blocks that it replays.
fn cost(chain: &ModelLog, last: u64) -> (Option<u64>, u64) {
    let dir = aged::directory(LIMITS, chain, last);
    // The index may have been stopped just before a flush.
    SledStore::open_watched(dir.path(), &common::expected(), LIMITS, |_| ()).unwrap().0.close().unwrap();
    let before = bytes_read();
    let mut replayed = 0;
    let count = |progress| {
        if let Progress::Reading { done: 0, total, .. } = progress {
            replayed += total.unwrap();
        }
    };
    let (_store, _, opened) = SledStore::open_watched(dir.path(), &common::expected(), LIMITS, count).unwrap();
    assert_eq!(opened.applied, last - 1);
    (bytes_read().zip(before).map(|(after, before)| after - before), replayed)
}

#[test]
fn startup_cost_does_not_grow_with_the_chain() {
    let mut chain = ModelLog::new();
    let short = 50;
    let long = common::rounds(400, 2_000);
    for _ in 0..long {
        let request = chain.put("key", VALUE_BYTES as usize);
        chain.block(1, vec![request]);
    }
    let few = cost(&chain, short);
    let many = cost(&chain, long);
    println!("{short} blocks: {few:?}; {long} blocks: {many:?}");
    // One range, and two flushes.
    assert!(few.1.max(many.1) <= 32 + 2 * 16);
    let Some((few, many)) = few.0.zip(many.0) else {
        return raftbank_os::skipped("no I/O accounting in this kernel");
    };
    // The active range varies in size, and is read three times: to copy it, by sled, and to check it.
    assert!(many <= few + 4 * LIMITS.range_bytes);
}
