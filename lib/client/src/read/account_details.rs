//! An account's balance, freeze and metadata, from one state of one node.

use raftbank_api::{AccountReply, ApiError, FailKind, NodeReply, NodeRequest, codes};
use raftbank_ledger::{Account, METADATA_PAIRS_MAX, Metadata, Operation, Request};
use raftbank_query::annotated;

use crate::read::accounts::account_now;
use crate::transport::answer;
use crate::{AccountNow, NodeClient};

/// An account at one height.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountDetails {
    /// Its balance, with the height.
    pub balance: AccountNow,
    /// Whether money may not leave it.
    pub is_frozen: bool,
    /// The metadata that it was opened with, changed by its annotations.
    pub metadata: Metadata,
}

impl NodeClient {
    /// Reads an account. Unless `local`, the node first catches up with every write acknowledged before this call.
    ///
    /// # Errors
    /// `unknown_account`. As [`Client::ask`](crate::Client::ask).
    pub async fn account_details(&self, account: &Account, local: bool) -> Result<AccountDetails, ApiError> {
        let request = NodeRequest::Account { account: account.to_string(), local, timeout_ms: 0 };
        let AccountReply { balance, is_frozen, metadata } =
            answer!(self.ask(request).await?, NodeReply::Account(account) => account)?;
        Ok(AccountDetails { balance: account_now(balance)?, is_frozen, metadata: Metadata::merged(metadata) })
    }

    /// An account's metadata at this node, which may be behind. Empty if the account does not exist.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn account_metadata(&self, account: &Account) -> Result<Metadata, ApiError> {
        self.read_metadata(account, true).await
    }

    /// Refuses an annotation that is empty, or would add keys beyond the limit of pairs. The ledger cannot, because
    /// metadata is not part of its state. Passes any other request, and a retry.
    ///
    /// # Errors
    /// `bad_metadata`. As [`Client::ask`](crate::Client::ask).
    pub async fn check_annotation(&self, request: &Request) -> Result<(), ApiError> {
        let Operation::Annotate { account } = &request.operation else { return Ok(()) };
        let refusal = |message| Err(ApiError::new(FailKind::Usage, "bad_metadata", message));
        if request.metadata.is_empty() {
            return refusal("an annotation needs at least one metadata pair".to_owned());
        }
        let current = self.read_metadata(account, false).await?;
        let is_new = |(key, value): (&str, &str)| !value.is_empty() && current.get(key).is_none();
        let pairs = annotated(&current, &request.metadata).iter().count();
        if pairs <= METADATA_PAIRS_MAX || !request.metadata.iter().any(is_new) {
            return Ok(());
        }
        match self.find(request.id.as_str()).await {
            Err(error) if error.code == codes::UNKNOWN_REQUEST => {
                let message = format!(
                    "account {account} would have more than {METADATA_PAIRS_MAX} metadata pairs; \
                     an empty value removes a key"
                );
                refusal(message)
            }
            recorded => recorded.map(drop),
        }
    }

    async fn read_metadata(&self, account: &Account, local: bool) -> Result<Metadata, ApiError> {
        match self.ask(NodeRequest::Account { account: account.to_string(), local, timeout_ms: 0 }).await {
            Err(error) if error.code == codes::UNKNOWN_ACCOUNT => Ok(Metadata::default()),
            reply => answer!(reply?, NodeReply::Account(account) => Metadata::merged(account.metadata)),
        }
    }
}
