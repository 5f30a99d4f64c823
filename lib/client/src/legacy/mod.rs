//! Stand-ins for the requests that an older node answers with `unsupported`.
//!
//! They keep balances working during an upgrade, from several reads where a current node needs one.

mod reads;

use raftbank_api::settings::CalendarReply;
use raftbank_api::{ACCOUNT_METADATA_KEY, AccountReply, ApiError, NodeReply, NodeRequest, SearchQuery, UNSUPPORTED};
use raftbank_ledger::{Account, Metadata};
use tokio::time::Instant;

use crate::read::upgraded::Responses;
use crate::transport::answer;
use crate::{NodeClient, account, boxed, request_id, when};

/// For a read of something that the chain of an older node cannot have.
pub(crate) fn or_default<T: Default>(read: Result<T, ApiError>) -> Result<T, ApiError> {
    match read {
        Err(error) if error.code == UNSUPPORTED => Ok(T::default()),
        read => read,
    }
}

impl NodeClient {
    /// Like [`Client::ask`](crate::Client::ask), but makes up the reply of a node that is too old for the request.
    #[boxed(Sync)]
    pub(crate) async fn ask_or_stand_in(&self, request: NodeRequest) -> Result<NodeReply, ApiError> {
        let unsupported = match self.ask(request.clone()).await {
            Err(error) if error.code == UNSUPPORTED => error,
            reply => return reply,
        };
        match request {
            NodeRequest::Account { account, local, .. } => {
                self.legacy_account(&account, local).await.map(NodeReply::Account)
            }
            NodeRequest::Details { id } => self.legacy_details(&request_id(&id)?).await,
            NodeRequest::Entries { ids } => self.legacy_entries(&ids).await,
            NodeRequest::EntryAt { height, index } => {
                Ok(NodeReply::Entry(reads::entry_row(&self.found_in_block(height, index).await?)))
            }
            NodeRequest::BlockPrefix { height } => self.ask(NodeRequest::Block { height }).await,
            // No cluster with such a member has a time zone.
            NodeRequest::Calendar => {
                let mut reply = CalendarReply::default();
                reply.today = when::today().number();
                Ok(NodeReply::Calendar(reply))
            }
            _ => Err(unsupported),
        }
    }

    /// Starts a streaming request. `None` if the node is too old for it.
    pub(crate) async fn start_if_supported(&self, request: NodeRequest) -> Result<Option<Responses>, ApiError> {
        or_default(self.start(request).await.map(Some))
    }

    /// Stands in for `Account`. The freeze and the metadata are at least as recent as the balance.
    #[boxed(Sync)]
    async fn legacy_account(&self, name: &str, local: bool) -> Result<AccountReply, ApiError> {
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
    async fn legacy_account_metadata(&self, account: &Account) -> Result<Metadata, ApiError> {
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
