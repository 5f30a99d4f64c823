//! Tells current answers from possibly stale ones, for the reads that a node serves even without a quorum.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftbank_client::{Consistency, NodeClient};
use tokio::sync::OnceCell;

/// Lets concurrent requests share one confirmation by the quorum.
#[derive(Debug, Default)]
pub struct ReadBarrier {
    /// The check that has not begun yet.
    next: Mutex<Check>,
    /// The height that the last check confirmed. The running check holds the lock.
    last_height: tokio::sync::Mutex<Option<u64>>,
    is_quiet: AtomicBool,
}

/// A quorum check that begins after [`ReadBarrier::join`] has returned it, once someone waits for it.
#[derive(Clone, Debug, Default)]
pub struct Check(Arc<OnceCell<Consistency>>);

impl ReadBarrier {
    /// Returns a check that covers every write acknowledged before this call.
    pub fn join(&self) -> Check {
        self.next().clone()
    }

    /// Runs the check, unless another request does. It lets the node catch up, if it can.
    pub async fn pass(&self, check: Check, client: &NodeClient) -> Consistency {
        let run = || async {
            let mut last_height = self.last_height.lock().await;
            // Requests that have arrived already can still join.
            tokio::task::yield_now().await;
            *self.next() = Check::default();
            let freshness = client.try_catch_up().await;
            let height = if let Consistency::AtLeast(height) = freshness { Some(height) } else { None };
            self.is_quiet.store(height.is_some() && height == *last_height, Ordering::Relaxed);
            *last_height = height;
            freshness
        };
        *check.0.get_or_init(run).await
    }

    /// Whether no block was committed between the last two checks. It is only a hint about the next one.
    pub fn is_quiet(&self) -> bool {
        self.is_quiet.load(Ordering::Relaxed)
    }

    fn next(&self) -> MutexGuard<'_, Check> {
        self.next.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
