//! Requests with several responses.

use raftbank_api::{ApiError, NodeReply, NodeRequest};

use crate::{NodeClient, Stream, boxed};

/// The first response to a request, and the stream of the others.
pub(crate) type Responses = (NodeReply, Stream<NodeRequest>);

impl NodeClient {
    /// Starts a streaming request.
    #[boxed(Sync)]
    pub(crate) async fn start(&self, request: NodeRequest) -> Result<Responses, ApiError> {
        let mut stream = self.stream(request).await?;
        Ok((stream.next().await?, stream))
    }
}
