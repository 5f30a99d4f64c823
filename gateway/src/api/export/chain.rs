//! Reads the chain for an export, one page of blocks at a time.
//!
//! A single stream would do for `bankctl`. Here a slow client would stall it, and with it the connection to the node
//! that all requests share.

use raftbank_client::api::{FailKind, When};
use raftbank_client::ledger::{Block, Hash};
use raftbank_client::{ApiError, Consistency, NodeClient, Span};
use raftbank_proofs::block_json;

/// Fewer than a connection buffers for a stream, so that an unread page blocks no other request.
const PAGE_BLOCKS_MAX: usize = 32;
/// A page ends with the block that brings it to this size.
const PAGE_BYTES: usize = 256 << 10;
/// The end of every line. It is held back until the next piece, because any whole lines would verify as a chain.
const LINE_END: &str = "}\n";

/// The rest of an export.
pub struct ChainExport {
    client: NodeClient,
    /// The blocks of the next piece. Empty at the end.
    page: Vec<Block>,
    height_max: u64,
    time_ms_max: u64,
    has_begun: bool,
}

impl ChainExport {
    /// Begins an export that includes every write in `span` that was acknowledged before the call.
    pub async fn open(client: NodeClient, span: Span) -> Result<Self, ApiError> {
        let head = client.caught_up_height().await?;
        let client = client.reading(Consistency::AtLeast(head));
        let calendar = client.calendar().await?;
        let from = calendar.in_blocks(span.from.unwrap_or(When::Height(0)), true)?;
        let to = span.to.map(|to| calendar.in_blocks(to, false)).transpose()?;
        // The node validates the span, and finds its start.
        let first = client.blocks(from, to).await?.next().await?;
        let (height_max, time_ms_max) = match to {
            Some(When::Height(height)) => (height.min(head), u64::MAX),
            Some(When::Time(time_ms)) => (head, time_ms),
            _ => (head, u64::MAX),
        };
        Ok(Self { client, page: Vec::from_iter(first), height_max, time_ms_max, has_begun: false })
    }

    /// The next piece. Only the last one ends with a whole line.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, ApiError> {
        let Some(last) = self.page.last() else { return Ok(None) };
        let height = last.header.height;
        let hash = last.hash();
        let bytes: usize = self.page.iter().map(|block| block.encode().len()).sum();
        let count = (self.page.len() * PAGE_BYTES / bytes).clamp(1, PAGE_BLOCKS_MAX.min(2 * self.page.len()));
        let mut following = match self.read_after(height, hash, count).await {
            // The client may have failed over, and to a node that is behind.
            Err(error) if error.kind != FailKind::Corruption => {
                tracing::debug!("reading the blocks after {height} again: {error}");
                self.client = self.client.catch_up().await?;
                self.read_after(height, hash, count).await?
            }
            page => page?,
        };
        following.retain(|block| block.header.time_ms <= self.time_ms_max);

        let page = std::mem::replace(&mut self.page, following);
        let start = if std::mem::replace(&mut self.has_begun, true) { LINE_END } else { "" };
        // A full block takes too long for a thread that also serves payments.
        let text = tokio::task::spawn_blocking(move || {
            page.iter().fold(start.to_owned(), |text, block| text + block_json(block).to_string().as_str() + "\n")
        });
        let failed = |error| ApiError::new(FailKind::Internal, "internal", format!("cannot format a block: {error}"));
        let mut text = text.await.map_err(failed)?;
        if !self.page.is_empty() {
            text.truncate(text.len() - LINE_END.len());
        }
        Ok(Some(text.into_bytes()))
    }

    /// Up to `count` blocks that follow the one with this height and hash. None only at the end.
    async fn read_after(&self, height: u64, hash: Hash, count: usize) -> Result<Vec<Block>, ApiError> {
        let mut page = Vec::new();
        let mut bytes = 0;
        if height >= self.height_max {
            return Ok(page);
        }
        let last = self.height_max.min(height + count as u64);
        let mut blocks = self.client.blocks(height + 1, Some(When::Height(last))).await?;
        while bytes < PAGE_BYTES
            && let Some(block) = blocks.next().await?
        {
            bytes += block.encode().len();
            page.push(block);
        }
        if page.first().is_none_or(|block| block.header.previous != hash) {
            let message = format!("the node sent no block that extends block {height} of this export");
            return Err(ApiError::new(FailKind::Corruption, "bad_block", message));
        }
        Ok(page)
    }
}
