//! Streaming responses.

use std::time::Duration;

use raftbank_api::{ApiError, FailKind, Question, Reply};
use raftbank_wire::client::Connection;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The responses to a streaming request.
#[derive(Debug)]
pub struct Stream<Q: Question> {
    pub(super) responses: mpsc::Receiver<Q::Reply>,
    pub(super) limit: Duration,
    /// Streams end with the last clone of their connection.
    pub(super) _connection: Connection<Q>,
}

impl<Q: Question> Stream<Q> {
    /// Returns the next response, which must arrive within the client's timeout.
    ///
    /// # Errors
    /// The stream stalled or ended, or the daemon reports an error.
    pub async fn next(&mut self) -> Result<Q::Reply, ApiError> {
        let failed = |code, message| ApiError::new(FailKind::NotExecuted, code, message);
        match timeout(self.limit, self.wait()).await {
            Ok(Ok(Some(reply))) => Ok(reply),
            Ok(Ok(None)) => Err(failed("connection_lost", "the connection to the daemon was lost".to_owned())),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(failed("timeout", format!("the response stream stalled for {:?}", self.limit))),
        }
    }

    /// Returns the next response without a timeout, or `None` after the last.
    ///
    /// # Errors
    /// The connection was lost, or the daemon reports an error.
    pub async fn wait(&mut self) -> Result<Option<Q::Reply>, ApiError> {
        self.responses.recv().await.map(Reply::into_result).transpose()
    }
}
