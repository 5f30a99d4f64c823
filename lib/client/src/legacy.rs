//! Stand-ins for the requests that an older node answers with `unsupported`.
//!
//! They keep writes and balances working during an upgrade, from several reads where a current node needs one.

mod writes;

use raftbank_api::{ACCOUNT_METADATA_KEY, AccountReply, ApiError, NodeReply, NodeRequest, SearchQuery, UNSUPPORTED};
use raftbank_ledger::{Account, Metadata, Request};
use tokio::time::Instant;

use crate::transport::answer;
use crate::{NodeClient, account, boxed};

/// A node of 0.3.0 reports a step that it does not know as a malformed request.
pub(crate) fn explain_rejection(request: &Request, error: ApiError) -> ApiError {
    if error.code != "bad_request" || request.level() < 3 {
        return error;
    }
    let message = format!(
        "this node does not support the request, which needs version 0.4.0 and feature level 3: upgrade every member, \
         then run `bankctl upgrade finalize` ({})",
        error.message
    );
    ApiError::new(error.kind, UNSUPPORTED, message)
}

impl NodeClient {
    /// Stands in for `Account`. The freeze and the metadata are at least as recent as the balance.
    #[boxed(Sync)]
    pub(crate) async fn legacy_account(&self, name: &str, local: bool) -> Result<AccountReply, ApiError> {
        let begun = Instant::now();
        let reply = self.ask(NodeRequest::Balance { account: name.to_owned(), local, timeout_ms: 0 }).await?;
        let balance = answer!(reply, NodeReply::Balance(balance) => balance)?;
        self.wait_for_height(balance.height, begun).await?;
        let name = account(name)?;
        let metadata = self.legacy_account_metadata(&name).await?;
        let metadata = metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        Ok(AccountReply { balance, is_frozen: self.is_frozen(&name, true).await?, metadata })
    }

    /// The metadata of the last request that opened the account with any. Such a chain has no annotations.
    #[boxed(Sync)]
    pub(crate) async fn legacy_account_metadata(&self, account: &Account) -> Result<Metadata, ApiError> {
        let metadata = vec![(ACCOUNT_METADATA_KEY.to_owned(), account.to_string())];
        let query = SearchQuery { metadata, limit: 1, ..SearchQuery::default() };
        match self.start(NodeRequest::Search(Box::new(query))).await {
            // The chain of a 0.2.0 node has no metadata.
            Err(error) if error.code == UNSUPPORTED => Ok(Metadata::default()),
            responses => {
                let mut page = Self::search_page(responses?).await?;
                Ok(page.rows.pop().map(|row| row.entry.request.metadata).unwrap_or_default())
            }
        }
    }
}
