//! Tells current answers from possibly stale ones, for the reads that a node serves even without a quorum.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raftbank_api::{ApiError, NodeReply, NodeRequest};
use tokio::time::{Instant, sleep, timeout};

use super::lookup::POLL_INTERVAL;
use crate::transport::answer;
use crate::{NodeClient, RequestDetails, boxed};

/// The result of [`NodeClient::try_catch_up`]. Only raftbank's own programs use it.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct ReadFreshness {
    connections: Arc<AtomicU64>,
    confirmed: Option<Confirmed>,
}

#[derive(Clone, Copy, Debug)]
struct Confirmed {
    /// The number of the connection whose node has caught up.
    connection: u64,
    /// The height that the quorum had committed.
    height: u64,
}

impl ReadFreshness {
    /// Whether the reads since the catch-up may have missed a write. Ask after the last read, because a failover leads
    /// to a node that has not been checked.
    pub fn is_stale(&self) -> bool {
        self.confirmed.is_none_or(|confirmed| confirmed.connection != self.connections.load(Ordering::Relaxed))
    }

    /// The committed height, if a quorum has confirmed it.
    pub fn height(&self) -> Option<u64> {
        self.confirmed.map(|confirmed| confirmed.height)
    }

    /// Whether details that were read without waiting for the catch-up are as new as it. `connection` is the
    /// [`NodeClient::connection_number`] from before that read.
    pub fn covers(&self, connection: u64, details: &RequestDetails) -> bool {
        self.confirmed.is_some_and(|confirmed| confirmed.connection == connection && details.height >= confirmed.height)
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

    /// Like [`NodeClient::catch_up`], for a caller that must know whether its reads then reached the same node.
    #[doc(hidden)]
    #[boxed(Sync)]
    pub async fn confirm_freshness(&self) -> Result<ReadFreshness, ApiError> {
        let begun = Instant::now();
        let committed = self.newest_height().await?;
        let confirmed = Some(Confirmed { connection: self.connection_number(), height: committed });
        self.wait_for_height(committed, begun).await?;
        Ok(ReadFreshness { connections: Arc::clone(&self.connections), confirmed })
    }

    /// A number that changes whenever later requests may reach another node.
    #[doc(hidden)]
    pub fn connection_number(&self) -> u64 {
        self.connections.load(Ordering::Relaxed)
    }

    /// Waits until the node has every acknowledged write.
    async fn caught_up_connection(&self) -> Result<Confirmed, ApiError> {
        let committed = self.probe_height(false).await?;
        loop {
            let connection = self.connection_number();
            if self.probe_height(true).await? >= committed {
                return Ok(Confirmed { connection, height: committed });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn probe_height(&self, local: bool) -> Result<u64, ApiError> {
        answer!(self.ask(NodeRequest::height_probe(local)).await?, NodeReply::Keys(keys) => keys.height)
    }
}
