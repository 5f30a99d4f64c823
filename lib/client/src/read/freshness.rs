//! Asks the quorum how far the ledger has come.

use raftbank_api::{ApiError, Consistency, LeaderRequest, NodeReply, StateQuery};
use tokio::time::timeout;

use crate::transport::answer;
use crate::{NodeClient, boxed};

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// The committed height, confirmed by a quorum. The node may not have applied that block yet.
    pub async fn newest_height(&self) -> Result<u64, ApiError> {
        let reply = self.ask(LeaderRequest::ReadIndex { account: None }).await?;
        answer!(reply, NodeReply::ReadIndex(index) => index.height)
    }

    /// The node's height, once it has applied every write acknowledged before the call.
    pub async fn caught_up_height(&self) -> Result<u64, ApiError> {
        let reply = self.reading(Consistency::Linearizable).read(StateQuery::Height).await?;
        answer!(reply, NodeReply::Height(height) => height)
    }

    /// Returns a clone whose reads include every write acknowledged before this call, without asking the quorum again.
    /// It is for the several reads of one report or page.
    pub async fn catch_up(&self) -> Result<Self, ApiError> {
        Ok(self.reading(Consistency::AtLeast(self.caught_up_height().await?)))
    }

    /// Like [`NodeClient::catch_up`], for reads that are useful even if they are stale. Returns their consistency,
    /// which is `Local` as soon as no node knows a leader, or after a third of the timeout.
    #[boxed(Sync)]
    pub async fn try_catch_up(&self) -> Consistency {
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
            result = timeout(self.timeout() / 3, self.caught_up_height()) => result.ok().and_then(Result::ok),
        };
        confirmed.map_or(Consistency::Local, Consistency::AtLeast)
    }

    /// Fails if the node is forked or fenced. Such a node still serves whole blocks, which may be another ledger's.
    #[boxed(Sync)]
    pub async fn check_serving(&self) -> Result<(), ApiError> {
        if self.current_connection().await.is_ok_and(|connection| connection.knows_leader()) {
            return Ok(());
        }
        self.reading(Consistency::Local).read(StateQuery::Ids(Vec::new())).await.map(drop)
    }
}
