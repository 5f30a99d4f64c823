//! Looks up a request in the chain.

use raftbank_api::{ApiError, EntryRow, FailKind, IndexQuery, NodeReply};
use raftbank_ledger::{Block, Day, Entry, Header, RequestId};
use raftbank_query::unknown_request;

use crate::transport::{answer, damaged};
use crate::{NodeClient, boxed};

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
        self.read_immutable(|node| async move { node.read_entry(id).await }).await
    }

    async fn read_entry(&self, id: &RequestId) -> Result<Found, ApiError> {
        let reply = self.read(IndexQuery::Entries(vec![id.to_string()])).await?;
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

    #[boxed(Sync)]
    pub(crate) async fn found_in_block(&self, height: u64, index: u32) -> Result<Found, ApiError> {
        let block = self.block(height).await?;
        let missing =
            || ApiError::new(FailKind::Corruption, "bad_block", format!("block {height} has no request {index}"));
        Ok(Found { entry: block.entries.get(index as usize).cloned().ok_or_else(missing)?, block, index })
    }
}
