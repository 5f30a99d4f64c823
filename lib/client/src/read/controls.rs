//! Frozen accounts and the closed period.

use raftbank_api::{ApiError, codes};
use raftbank_ledger::{Account, Day, FROZEN, PERIOD_KEY, closed_through, frozen_key};

use crate::NodeClient;

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Whether an account is frozen. With `local`, from this node's possibly stale state.
    pub async fn is_frozen(&self, account: &Account, local: bool) -> Result<bool, ApiError> {
        Ok(self.value_or_empty(&frozen_key(account), local).await? == FROZEN)
    }

    /// The last day of the closed period, if any day is closed.
    pub async fn closed_through(&self, local: bool) -> Result<Option<Day>, ApiError> {
        Ok(closed_through(&self.value_or_empty(PERIOD_KEY, local).await?))
    }

    pub(crate) async fn value_or_empty(&self, key: &[u8], local: bool) -> Result<Vec<u8>, ApiError> {
        match self.get(key, local).await {
            Err(error) if error.code == codes::UNKNOWN_KEY => Ok(Vec::new()),
            found => Ok(found?.value),
        }
    }
}
