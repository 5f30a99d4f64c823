//! Sends writes, and returns their outcomes as the node reports them.

use raftbank_api::{ApiError, Many, NodeReply, Write, WriteResult};
use raftbank_ledger::Request;

use super::refusal;
use crate::transport::{answer, unexpected};
use crate::{Culprit, NodeClient};

/// Errors are those of the [crate documentation](crate).
#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Executes a request at most once per id, and returns its outcome.
    pub async fn write(&self, request: &Request) -> WriteResult {
        self.write_encoded(encode(request)).await
    }

    /// [`NodeClient::write`] for a request that is already encoded.
    pub async fn write_encoded(&self, request: Vec<u8>) -> WriteResult {
        let reply = self.ask(Write::one(request)).await?;
        answer!(reply, NodeReply::Written(written) => written)
    }

    /// Executes a batch in order. Each request runs at most once per id and has its own outcome. An error applies to
    /// the whole batch.
    pub async fn write_many(&self, requests: Many) -> Result<Vec<WriteResult>, ApiError> {
        Ok(self.send_batch(requests, false).await?.0)
    }

    /// Like [`NodeClient::write_many`], and also returns the culprit of each recorded refusal, in order.
    pub async fn execute_many(&self, requests: Many) -> Result<(Vec<WriteResult>, Vec<Culprit>), ApiError> {
        self.send_batch(requests, true).await
    }

    async fn send_batch(
        &self,
        requests: Many,
        with_details: bool,
    ) -> Result<(Vec<WriteResult>, Vec<Culprit>), ApiError> {
        let count = requests.len();
        match self.ask(Write { with_details, ..Write::many(requests.into_bytes()) }).await? {
            NodeReply::WrittenMany { results, causes } if results.len() == count => {
                Ok((results, causes.into_iter().map(|cause| refusal::decode(cause).0).collect()))
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Changes the membership. `force` skips the leader's safety checks.
    pub async fn change_members(&self, request: &Request, force: bool) -> WriteResult {
        let mut retry = self.retry();
        let request = Write { force, ..Write::one(request.encode()) }.into();
        let reply = self.ask_until_settled(request, &mut retry).await.map_err(|error| retry.objection(error))?;
        answer!(reply, NodeReply::Written(written) => written)
    }
}

/// Allocates once for a typical request.
pub(super) fn encode(request: &Request) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256);
    request.encode_into(&mut bytes);
    bytes
}
