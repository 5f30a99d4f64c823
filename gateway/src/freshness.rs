//! Tells current answers from possibly stale ones, for the reads that a node serves even without a quorum.

use raftbank_client::NodeClient;
use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// Lets concurrent requests share one confirmation by the quorum.
#[derive(Debug, Default)]
pub struct ReadBarrier {
    /// When the last confirmation began, and whether it succeeded.
    last: Mutex<Option<(Instant, bool)>>,
}

impl ReadBarrier {
    /// Returns whether the node now has every write that was acknowledged before this call.
    pub async fn pass(&self, client: &NodeClient) -> bool {
        let asked = Instant::now();
        let mut last = self.last.lock().await;
        if let Some((_, is_current)) = last.filter(|(begun, _)| *begun > asked) {
            return is_current;
        }
        let begun = Instant::now();
        let is_current = client.try_catch_up().await;
        *last = Some((begun, is_current));
        is_current
    }
}

/// Adds `stale` to a body whose released type cannot gain a field.
#[derive(Serialize)]
pub struct MaybeStale<T> {
    #[serde(flatten)]
    pub body: T,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
}
