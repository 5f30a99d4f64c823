//! An account's balance, freeze and metadata, from one state of one node.

use raftbank_api::{AccountReply, ApiError, FailKind, NodeReply, StateQuery, codes};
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
        let query = StateQuery::Account { account: account.to_string(), with_metadata: true };
        let AccountReply { balance, is_frozen, metadata } =
            answer!(self.local_if(local).read(query).await?, NodeReply::Account(account) => account)?;
        Ok(AccountDetails { balance: account_now(balance)?, is_frozen, metadata: Metadata::merged(metadata) })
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
        let current = match self.account_details(account, false).await {
            Err(error) if error.code == codes::UNKNOWN_ACCOUNT => Metadata::default(),
            details => details?.metadata,
        };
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
}
