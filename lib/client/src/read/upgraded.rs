//! Sends a read that the current node is too old for to another of the client's nodes.
//!
//! The shared connection stays where it is, so writes and their [fallbacks](crate::legacy) keep to one node.

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, UNSUPPORTED};
use tokio::time::{Instant, sleep};

use super::lookup::POLL_INTERVAL;
use crate::boxed;
use crate::{NodeClient, Stream};

/// The first response to a request, and the stream of the others.
pub(crate) type Responses = (NodeReply, Stream<NodeRequest>);

impl NodeClient {
    /// Starts a streaming request at the current node.
    #[boxed(Sync)]
    pub(crate) async fn start(&self, request: NodeRequest) -> Result<Responses, ApiError> {
        let mut stream = self.stream(request).await?;
        Ok((stream.next().await?, stream))
    }

    /// Starts a read at a node that supports it. A node other than the current one must first reach `height`, or
    /// without one the current node's height, which includes whatever [`NodeClient::catch_up`] waited for.
    #[boxed(Sync)]
    pub(crate) async fn start_at_upgraded(
        &self,
        request: NodeRequest,
        height: Option<u64>,
    ) -> Result<Responses, ApiError> {
        match self.start(request.clone()).await {
            Err(error) if error.code == UNSUPPORTED => {
                self.start_at_alternate(request, height).await?.ok_or_else(|| {
                    let message = format!("this request needs a newer node; upgrade the node first ({error})");
                    ApiError { message, ..error }
                })
            }
            result => result,
        }
    }

    /// Like [`NodeClient::last`], at the node that [`NodeClient::start_at_upgraded`] chooses.
    pub(crate) async fn last_at_upgraded(
        &self,
        request: NodeRequest,
        height: Option<u64>,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<NodeReply, ApiError> {
        let (mut reply, mut stream) = self.start_at_upgraded(request, height).await?;
        while let NodeReply::Progress { done, total } = reply {
            progress(done, total);
            reply = stream.next().await?;
        }
        Ok(reply)
    }

    /// Returns `None` if no node that responds supports the request. Waits up to the timeout for those that are behind.
    #[boxed(Sync)]
    async fn start_at_alternate(
        &self,
        request: NodeRequest,
        height: Option<u64>,
    ) -> Result<Option<Responses>, ApiError> {
        let mut nodes = self.alternates();
        let deadline = Instant::now() + self.timeout();
        if nodes.is_empty() {
            return Ok(None);
        }
        let height_min = match height {
            Some(height) => height,
            None => self.status().await?.height,
        };
        // A frozen node must leave time for the others.
        let share = self.timeout() / u32::try_from(nodes.len()).unwrap_or(u32::MAX);
        let mut failure = None;
        let mut is_first_round = true;
        loop {
            for node in std::mem::take(&mut nodes) {
                let Ok(status) = node.within(share).status().await else { continue };
                let reached = ApiError::unless_reached(status.height, height_min);
                // A node that is behind gets the request once, because only an upgraded one is worth waiting for.
                if reached.is_err() && !is_first_round {
                    nodes.push(node);
                    continue;
                }
                match (node.start(request.clone()).await, reached) {
                    (Err(error), _) if error.code == UNSUPPORTED => {}
                    (_, Err(lagging)) => {
                        failure = Some(lagging);
                        nodes.push(node);
                    }
                    (Err(error), Ok(())) if error.kind == FailKind::NotExecuted => failure = Some(error),
                    (result, Ok(())) => {
                        self.prefer_alternate(&node);
                        return result.map(Some);
                    }
                }
            }
            if nodes.is_empty() || Instant::now() >= deadline {
                return failure.map_or(Ok(None), Err);
            }
            is_first_round = false;
            sleep(POLL_INTERVAL).await;
        }
    }
}
