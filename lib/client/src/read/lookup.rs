//! Looks up a request in the chain, and waits for a node that is behind.

use std::time::Duration;

use raftbank_api::{ApiError, EntryRow, FailKind, NodeReply, NodeRequest, codes};
use raftbank_ledger::{Account, Asset, Block, Day, Entry, Header, RequestId};
use raftbank_query::unknown_request;
use tokio::time::{Instant, sleep};

use crate::NodeClient;
use crate::boxed;
use crate::transport::{answer, damaged};

/// The pause between polls of a node that is behind.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A request with its position in the chain.
#[derive(Clone, Debug)]
pub struct Found {
    /// Its block. [`NodeClient::look_up_entry`] and [`NodeClient::details`] may fill in only the header.
    pub block: Block,
    /// Its zero-based index in the block.
    pub index: u32,
    /// The request with its outcome.
    pub entry: Entry,
}

impl Found {
    /// Its value date.
    pub fn date(&self) -> Day {
        self.entry.request.date.unwrap_or_else(|| Day::of(self.block.header.time_ms))
    }

    /// A request without the rest of its block.
    fn alone(header: Header, index: u32, entry: Entry) -> Self {
        Self { block: Block { header, blinding: None, entries: Vec::new() }, index, entry }
    }

    pub(super) fn decode(EntryRow { header, index, entry }: &EntryRow) -> Result<Self, ApiError> {
        Ok(Self::alone(Header::decode(header).map_err(damaged)?, *index, Entry::decode(entry).map_err(damaged)?))
    }

    /// Checks that it is the request that was asked for.
    pub(super) fn having(self, id: &RequestId) -> Result<Self, ApiError> {
        if self.entry.ids().any(|own| own == id) {
            return Ok(self);
        }
        let height = self.block.header.height;
        let index = self.index;
        let message =
            format!("the node reports {id} as request {index} of block {height}, but the block does not match");
        Err(ApiError::new(FailKind::Corruption, "bad_block", message))
    }
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Looks a request up, and does not read the rest of its block. The id of a transaction's hold leads to the
    /// transaction. Like all lookups by id, it reports `unknown_request` only after catching up with a quorum.
    pub async fn look_up_entry(&self, id: &RequestId) -> Result<Found, ApiError> {
        self.current(|| self.local_entry(id)).await
    }

    /// Like [`NodeClient::look_up_entry`], but it needs no quorum, and so may miss a recent request.
    #[doc(hidden)]
    pub async fn local_entry(&self, id: &RequestId) -> Result<Found, ApiError> {
        let reply = self.ask(NodeRequest::Entries { ids: vec![id.to_string()] }).await?;
        let mut reply = answer!(reply, NodeReply::Entries(reply) => reply)?;
        Found::decode(&reply.rows.pop().ok_or_else(|| unknown_request(id, reply.height))?)?.having(id)
    }

    /// Like [`NodeClient::look_up_entry`], but it downloads the whole block.
    pub async fn look_up(&self, id: &RequestId) -> Result<Found, ApiError> {
        let (height, index) = self.find(id.as_str()).await?;
        self.found_in_block(height, index).await?.having(id)
    }

    /// Adds the rest of its block to a request, unless it has that already.
    pub(super) async fn with_block(&self, mut found: Found) -> Result<Found, ApiError> {
        if found.block.entries.is_empty() {
            found.block = self.found_in_block(found.block.header.height, found.index).await?.block;
        }
        Ok(found)
    }

    /// The entry at a position. A node that is behind catches up first.
    pub(crate) async fn entry_at(&self, height: u64, index: u32) -> Result<Entry, ApiError> {
        let reply = self.current(|| self.ask(NodeRequest::EntryAt { height, index })).await?;
        Entry::decode(&answer!(reply, NodeReply::Entry(row) => row.entry)?).map_err(damaged)
    }

    #[boxed(Sync)]
    pub(crate) async fn found_in_block(&self, height: u64, index: u32) -> Result<Found, ApiError> {
        let block = self.block(height).await?;
        let missing =
            || ApiError::new(FailKind::Corruption, "bad_block", format!("block {height} has no request {index}"));
        Ok(Found { entry: block.entries.get(index as usize).cloned().ok_or_else(missing)?, block, index })
    }

    /// Reads something that may be recent. A node that is behind catches up before it reports that there is none.
    pub async fn current<T, F: Future<Output = Result<T, ApiError>>>(
        &self,
        read: impl Fn() -> F,
    ) -> Result<T, ApiError> {
        match read().await {
            Err(error) if error.kind == FailKind::Refused || error.code == codes::UNKNOWN_BLOCK => {
                self.catch_up().await?
            }
            found => return found,
        }
        read().await
    }

    /// Fails if the node is forked or fenced. Such a node still serves whole blocks, which may be another ledger's.
    #[doc(hidden)]
    #[boxed(Sync)]
    pub async fn check_serving(&self) -> Result<(), ApiError> {
        if self.current_connection().await.is_ok_and(|connection| connection.knows_leader()) {
            return Ok(());
        }
        self.ask(NodeRequest::HeldById { ids: Vec::new() }).await.map(drop)
    }

    /// The committed height, confirmed by a quorum.
    pub async fn newest_height(&self) -> Result<u64, ApiError> {
        let assets = self.all_assets().await?;
        let asset = assets.iter().next().unwrap_or(Asset::NONE);
        Ok(self.balance(Account::world(asset).as_str(), false).await?.height)
    }

    /// Waits until this node has applied every write acknowledged before the call.
    ///
    /// # Errors
    /// `lagging` if it does not catch up in time. As [`Client::ask`](crate::Client::ask).
    pub async fn catch_up(&self) -> Result<(), ApiError> {
        self.caught_up_height().await.map(|_| ())
    }

    /// Like [`NodeClient::catch_up`], and returns the committed height.
    ///
    /// # Errors
    /// As [`NodeClient::catch_up`].
    pub async fn caught_up_height(&self) -> Result<u64, ApiError> {
        let begun = Instant::now();
        let newest = self.newest_height().await?;
        self.wait_for_height(newest, begun).await?;
        Ok(newest)
    }

    /// Waits until this node has applied a block. The timeout counts from `begun`.
    #[boxed(Sync)]
    pub(crate) async fn wait_for_height(&self, height: u64, begun: Instant) -> Result<(), ApiError> {
        loop {
            let reached = ApiError::unless_reached(self.status().await?.height, height);
            if reached.is_ok() || begun.elapsed() >= self.timeout() {
                return reached;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
