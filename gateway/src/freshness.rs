//! Tells current answers from possibly stale ones, for the reads that a node serves even without a quorum.

use raftbank_client::{NodeClient, ReadFreshness};
use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// Lets concurrent requests share one confirmation by the quorum.
#[derive(Debug, Default)]
pub struct ReadBarrier {
    /// When the last confirmation began, and its result.
    last: Mutex<Option<(Instant, ReadFreshness)>>,
}

impl ReadBarrier {
    /// Lets the node apply every write that was acknowledged before this call, if it can.
    pub async fn pass(&self, client: &NodeClient) -> ReadFreshness {
        let asked = Instant::now();
        let mut last = self.last.lock().await;
        if let Some((_, freshness)) = last.as_ref().filter(|(begun, _)| *begun > asked) {
            return freshness.clone();
        }
        let begun = Instant::now();
        let freshness = client.try_catch_up().await;
        *last = Some((begun, freshness.clone()));
        freshness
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
