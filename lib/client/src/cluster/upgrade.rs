//! Rolling upgrades: the chain's feature level, and raising it.

use raftbank_api::{ALREADY_FINALIZED, ApiError, LeaderRequest, NodeQuery, NodeReply, UpgradeReply, WriteOutcome};
use raftbank_ledger::RequestId;

use crate::NodeClient;
use crate::transport::answer;

impl NodeClient {
    /// The chain's feature level and what each member supports, as this node sees them.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn upgrade(&self) -> Result<UpgradeReply, ApiError> {
        answer!(self.ask(NodeQuery::Upgrade).await?, NodeReply::Upgrade(upgrade) => upgrade)
    }

    /// Raises the chain's feature level under a new `id`. This cannot be undone. Returns the height of the block that
    /// records it, or `None` if the chain had that level already.
    ///
    /// # Errors
    /// `upgrade_required` unless every member responds and supports `level`; otherwise as any write.
    pub async fn finalize(&self, id: &RequestId, level: u32) -> Result<Option<u64>, ApiError> {
        let mut retry = self.retry();
        let request = LeaderRequest::Finalize { id: id.to_string(), level }.into();
        match self.ask_until_settled(request, &mut retry).await {
            // The ledger refuses a level record only if another one came first.
            Ok(reply) => answer!(reply, NodeReply::Written(written) => {
                (written.outcome == WriteOutcome::Committed).then_some(written.height)
            }),
            Err(error) if error.code == ALREADY_FINALIZED => Ok(None),
            Err(error) => Err(retry.objection(error)),
        }
    }
}
