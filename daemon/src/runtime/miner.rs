//! Proof of work on a worker thread, so that timers and heartbeats continue during the search.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raftbank_ledger::{Header, pow};

/// Up to this difficulty a search is too short to be worth a thread switch: about 1,000 hashes, or 0.2 ms.
pub const INLINE_DIFFICULTY_MAX: u8 = 10;

/// The nonces tried between two checks for cancellation: about half a millisecond.
const CHUNK: u64 = 1 << 13;

/// No job is wanted.
const NONE: u64 = 0;

/// Searches from the header's nonce upwards, until one is found or `wanted` returns false.
pub fn search(header: &Header, wanted: impl Fn() -> bool) -> Option<u64> {
    let mut start = header.nonce;
    while wanted() {
        let count = CHUNK.min(u64::MAX - start);
        if count == 0 {
            return None;
        }
        if let Some(nonce) = pow::mine(header, start, count) {
            return Some(nonce);
        }
        start += count;
    }
    None
}

/// Runs one search at a time. A new job replaces the previous one.
#[derive(Default)]
pub struct Miner {
    /// The current job. The search for any other ends at its next chunk.
    wanted: Arc<AtomicU64>,
}

impl Miner {
    /// Searches for `job` on another thread. `found` is called there, unless the job is replaced or cancelled meanwhile.
    /// Jobs are numbered from 1.
    pub fn mine(&self, job: u64, header: Header, found: impl FnOnce(Option<u64>) + Send + 'static) {
        assert_ne!(job, NONE, "jobs are numbered from 1");
        self.wanted.store(job, Ordering::Release);
        let wanted = Arc::clone(&self.wanted);
        tokio::task::spawn_blocking(move || {
            let is_wanted = || wanted.load(Ordering::Acquire) == job;
            let nonce = search(&header, is_wanted);
            if is_wanted() {
                found(nonce);
            }
        });
    }

    /// Drops `job`, unless another has replaced it.
    pub fn cancel(&self, job: u64) {
        // A failed exchange means that the job was already replaced.
        let _ = self.wanted.compare_exchange(job, NONE, Ordering::AcqRel, Ordering::Acquire);
    }
}

impl Drop for Miner {
    fn drop(&mut self) {
        self.wanted.store(NONE, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use raftbank_ledger::{Hash, Header, NodeName, pow};
    use tokio::sync::mpsc;
    use tokio::time::timeout;

    use super::{Miner, search};

    fn header(difficulty: u8) -> Header {
        Header {
            version: 1,
            blinding_hash: None,
            cluster_id: Hash([7; 32]),
            height: 1,
            previous: Hash([8; 32]),
            term: 1,
            proposer: NodeName::parse("n1").expect("valid"),
            time_ms: 1,
            request_count: 0,
            transaction_root: Hash::ZERO,
            state_root: Hash::ZERO,
            difficulty,
            nonce: 0,
        }
    }

    #[tokio::test]
    async fn only_the_current_job_is_reported() {
        let (sender, mut found) = mpsc::unbounded_channel();
        let miner = Miner::default();
        // The first three have an unreachable difficulty.
        for (job, difficulty) in [(1, 64), (2, 64), (3, 64), (4, 12)] {
            let sender = sender.clone();
            miner.mine(job, header(difficulty), move |nonce| sender.send((job, nonce)).expect("the test listens"));
            if job != 3 {
                miner.cancel(job - 1);
            }
        }
        drop(sender);
        let (job, nonce) = timeout(Duration::from_secs(60), found.recv()).await.expect("in time").expect("found");
        assert_eq!(job, 4);
        let mined = Header { nonce: nonce.expect("2^64 nonces are enough"), ..header(12) };
        assert!(pow::meets(&mined.hash(), 12));
        assert_eq!(found.recv().await, None, "nothing but job 4 was reported");
    }

    #[test]
    fn search_ends_when_cancelled_or_out_of_nonces() {
        assert_eq!(search(&header(64), || false), None);
        assert_eq!(search(&Header { nonce: u64::MAX - 3, ..header(64) }, || true), None);
    }
}
