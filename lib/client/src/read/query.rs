//! Sends a read with the client's consistency.

use std::borrow::Cow;

use raftbank_api::{ApiError, Consistency, FailKind, NodeReply, NodeRequest, Query, codes};

use crate::{NodeClient, Stream, boxed};

impl NodeClient {
    /// A read with a single response.
    pub(crate) async fn read(&self, query: impl Into<Query>) -> Result<NodeReply, ApiError> {
        self.ask(NodeRequest::read(query, self.consistency)).await
    }

    /// A read with several responses.
    pub(crate) async fn read_stream(&self, query: impl Into<Query>) -> Result<Stream<NodeRequest>, ApiError> {
        self.open_read(query.into()).await
    }

    /// A stream is not retried, so a client that could fail over confirms the read index in a call of its own.
    #[boxed(Sync)]
    async fn open_read(&self, query: Query) -> Result<Stream<NodeRequest>, ApiError> {
        let consistency = match self.consistency {
            Consistency::Linearizable if self.can_retry() => Consistency::AtLeast(self.caught_up_height().await?),
            consistency => consistency,
        };
        self.stream(NodeRequest::read(query, consistency)).await
    }

    /// A read whose response follows any number of progress reports.
    pub(crate) async fn read_slowly(
        &self,
        query: impl Into<Query>,
        progress: impl FnMut(u64, u64),
    ) -> Result<NodeReply, ApiError> {
        self.read_stream(query).await?.after_progress(progress).await
    }

    /// Reads something that never changes once it exists, such as a block. Whatever a node has of that is current, so
    /// only the news that it does not exist needs a quorum.
    pub(crate) async fn read_immutable<T, F: Future<Output = Result<T, ApiError>>>(
        &self,
        read: impl Fn(Self) -> F,
    ) -> Result<T, ApiError> {
        let is_absence = |error: &ApiError| error.kind == FailKind::Refused || error.code == codes::UNKNOWN_BLOCK;
        match read(self.local()).await {
            Err(error) if self.consistency == Consistency::Linearizable && is_absence(&error) => {
                read(self.clone()).await
            }
            result => result,
        }
    }

    /// A client for several reads in place of this one: they ask the quorum at most once.
    pub(crate) async fn sharing_confirmation(&self) -> Result<Self, ApiError> {
        if self.consistency == Consistency::Linearizable { self.catch_up().await } else { Ok(self.clone()) }
    }

    /// This client, or with `local` one that needs no quorum.
    pub(crate) fn local_if(&self, local: bool) -> Cow<'_, Self> {
        if local { Cow::Owned(self.local()) } else { Cow::Borrowed(self) }
    }
}

impl Stream<NodeRequest> {
    /// Returns the next response that is not a progress report.
    pub(crate) async fn after_progress(&mut self, mut progress: impl FnMut(u64, u64)) -> Result<NodeReply, ApiError> {
        loop {
            match self.next().await? {
                NodeReply::Progress { done, total } => progress(done, total),
                reply => return Ok(reply),
            }
        }
    }
}
