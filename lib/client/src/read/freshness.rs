//! Tells current answers from possibly stale ones, for the reads that a node serves even without a quorum.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raftbank_api::{ApiError, NodeReply, NodeRequest};
use tokio::time::{sleep, timeout};

use super::lookup::POLL_INTERVAL;
use crate::transport::answer;
use crate::{NodeClient, boxed};

/// The result of [`NodeClient::try_catch_up`]. Only raftbank's own programs use it.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct ReadFreshness {
    connections: Arc<AtomicU64>,
    /// The number of the connection whose node has caught up.
    confirmed: Option<u64>,
}

impl ReadFreshness {
    /// Whether the reads since the catch-up may have missed a write. Ask after the last read, because a failover leads
    /// to a node that has not been checked.
    pub fn is_stale(&self) -> bool {
        self.confirmed != Some(self.connections.load(Ordering::Relaxed))
    }
}

impl NodeClient {
    /// Like [`NodeClient::catch_up`], for a read that is useful even if it is stale. Gives up as soon as no node knows
    /// a leader, or after a third of the timeout.
    #[doc(hidden)]
    #[boxed(Sync)]
    pub async fn try_catch_up(&self) -> ReadFreshness {
        // This also learns the timeout of a slow cluster.
        let mut connection = self.current_connection().await;
        let leaderless = async {
            while let Some(current) = connection.ok().filter(|current| current.knows_leader()) {
                current.leader_lost().await;
                connection = self.current_connection().await;
            }
        };
        let confirmed = tokio::select! {
            biased;
            () = leaderless => None,
            result = timeout(self.timeout() / 3, self.caught_up_connection()) => result.ok().and_then(Result::ok),
        };
        ReadFreshness { connections: Arc::clone(&self.connections), confirmed }
    }

    /// Waits until the node has every acknowledged write, and returns the number of its connection.
    async fn caught_up_connection(&self) -> Result<u64, ApiError> {
        let committed = self.probe_height(false).await?;
        loop {
            let connection = self.connections.load(Ordering::Relaxed);
            if self.probe_height(true).await? >= committed {
                return Ok(connection);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn probe_height(&self, local: bool) -> Result<u64, ApiError> {
        answer!(self.ask(NodeRequest::height_probe(local)).await?, NodeReply::Keys(keys) => keys.height)
    }
}
