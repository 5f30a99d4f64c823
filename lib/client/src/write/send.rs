//! Sends writes, and returns their outcomes as the node reports them.

use raftbank_api::{ApiError, Many, NodeReply, NodeRequest, WriteOutcome, WriteResult, Written};
use raftbank_ledger::Request;

use super::refusal;
use crate::read::accounts::after;
use crate::transport::{answer, unexpected};
use crate::{AccountAfter, Culprit, NodeClient};

/// Errors are those of the [crate documentation](crate).
#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Executes a request at most once per id, and returns its outcome.
    pub async fn write(&self, request: &Request) -> WriteResult {
        self.write_encoded(encode(request)).await
    }

    /// [`NodeClient::write`] for a request that is already encoded.
    pub async fn write_encoded(&self, request: Vec<u8>) -> WriteResult {
        let reply = self.ask(NodeRequest::Write { request, by: String::new(), timeout_ms: 0 }).await?;
        answer!(reply, NodeReply::Written(written) => written)
    }

    /// Like [`NodeClient::write`], and also returns the accounts involved as of the block in which it committed. For a
    /// request that the chain already had, their current state.
    pub async fn write_with_balances(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        let request = NodeRequest::WriteWithBalances { request: encode(request), by: String::new(), timeout_ms: 0 };
        let (written, balances) = answer!(self.ask(request).await?, NodeReply::WrittenWithBalances { written, balances } => (written, balances))?;
        Ok((written, after(balances)?))
    }

    /// Executes a batch in order. Each request runs at most once per id and has its own outcome. An error applies to
    /// the whole batch.
    pub async fn write_many(&self, requests: Many) -> Result<Vec<WriteResult>, ApiError> {
        let count = requests.len();
        let request = NodeRequest::WriteMany { requests: requests.into_bytes(), by: String::new(), timeout_ms: 0 };
        match self.ask(request).await? {
            NodeReply::WrittenMany { results } if results.len() == count => Ok(results),
            other => Err(unexpected(&other)),
        }
    }

    /// Like [`NodeClient::write_many`], and also returns the culprit of each recorded refusal, in order.
    pub async fn execute_many(&self, requests: Many) -> Result<(Vec<WriteResult>, Vec<Culprit>), ApiError> {
        let count = requests.len();
        let request = NodeRequest::ExecuteMany { requests: requests.into_bytes(), by: String::new(), timeout_ms: 0 };
        let (results, causes): (_, Option<Vec<_>>) = match self.ask(request).await? {
            NodeReply::ExecutedMany { results, causes } if results.len() == count => {
                (results, causes.into_iter().collect())
            }
            other => return Err(unexpected(&other)),
        };
        let refused = results.iter().flatten().filter(|written| written.outcome != WriteOutcome::Committed);
        let causes = match causes {
            Some(causes) => causes,
            None => self.explain(&refused.collect::<Vec<_>>()).await,
        };
        Ok((results, causes.into_iter().map(|cause| refusal::decode(cause).0).collect()))
    }

    /// The same as [`NodeClient::write_with_balances`].
    pub async fn submit(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        self.write_with_balances(request).await
    }

    /// The same as [`NodeClient::write_many`].
    pub async fn submit_many(&self, requests: Many) -> Result<Vec<WriteResult>, ApiError> {
        self.write_many(requests).await
    }

    /// Changes the membership. `force` skips the leader's safety checks.
    pub async fn change_members(&self, request: &Request, force: bool) -> WriteResult {
        let mut retry = self.retry();
        let request = NodeRequest::ChangeMembers { request: request.encode(), by: String::new(), force, timeout_ms: 0 };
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
