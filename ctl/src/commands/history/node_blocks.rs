//! The blocks of a running node. The node drops a client that does not read, as happens behind a pager or a slow
//! comparison, so the stream resumes after its last block.

use std::ops::RangeInclusive;

use raftbank_api::{ApiError, FailKind, codes};
use raftbank_client::{Blocks, NodeClient};
use raftbank_ledger::{Block, Hash};

pub struct NodeBlocks {
    node: NodeClient,
    stream: Blocks,
    /// The heights that have not been returned yet.
    heights: RangeInclusive<u64>,
    /// The hash of the block that was returned last.
    previous: Option<Hash>,
}

impl NodeBlocks {
    pub async fn open(node: NodeClient, heights: RangeInclusive<u64>) -> Result<Self, ApiError> {
        let stream = node.blocks(*heights.start(), Some((*heights.end()).into())).await?;
        Ok(Self { node, stream, heights, previous: None })
    }

    /// Returns the next block, or `None` after the last one. It tries twice for each block.
    pub async fn next(&mut self) -> Result<Option<Block>, ApiError> {
        let last = *self.heights.end();
        let Some(height) = self.heights.next() else { return Ok(None) };
        let block = match self.stream.next().await {
            Err(error) if error.kind != FailKind::Corruption => {
                self.stream = self.node.blocks(height, Some(last.into())).await?;
                self.stream.next().await?
            }
            block => block?,
        };
        let Some(block) = block else {
            let message = format!("after a failover, the other node has not reached block {height}");
            return Err(ApiError::new(FailKind::NotExecuted, codes::LAGGING, message));
        };
        if self.previous.is_some_and(|hash| hash != block.header.previous) {
            let message = format!("the node's chain changed at block {height} while it was being read");
            return Err(ApiError::new(FailKind::Corruption, "bad_block", message));
        }
        self.previous = Some(block.hash());
        Ok(Some(block))
    }
}
