//! An account's balance, freeze and metadata, from one state of one node.

use raftbank_api::{AccountReply, ApiError, NodeReply, NodeRequest, UNSUPPORTED};
use raftbank_ledger::{Account, Metadata};

use crate::read::accounts::account_now;
use crate::transport::{answer, damaged};
use crate::{AccountNow, NodeClient};

/// An account at one height.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountDetails {
    /// Its balance, with the height.
    pub balance: AccountNow,
    /// Whether money may not leave it.
    pub is_frozen: bool,
    /// The metadata that it was opened with.
    pub metadata: Metadata,
}

impl NodeClient {
    /// Reads an account. Unless `local`, the node first catches up with every write acknowledged before this call.
    ///
    /// # Errors
    /// `unknown_account`. As [`Client::ask`](crate::Client::ask).
    pub async fn account_details(&self, account: &Account, local: bool) -> Result<AccountDetails, ApiError> {
        let request = NodeRequest::Account { account: account.to_string(), local, timeout_ms: 0 };
        let AccountReply { balance, is_frozen, metadata } = match self.ask(request).await {
            Err(error) if error.code == UNSUPPORTED => Box::pin(self.legacy_account(account.as_str(), local)).await?,
            reply => answer!(reply?, NodeReply::Account(account) => account)?,
        };
        let metadata =
            if metadata.is_empty() { Metadata::default() } else { Metadata::new(metadata).map_err(damaged)? };
        Ok(AccountDetails { balance: account_now(balance)?, is_frozen, metadata })
    }
}
