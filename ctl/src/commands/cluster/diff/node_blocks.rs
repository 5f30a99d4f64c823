//! The blocks of a running node. The node drops a client that does not read, as happens while the other side of the
//! comparison is slow, so the stream resumes after its last block.

use raftbank_api::{ApiError, FailKind};
use raftbank_client::{Blocks, NodeClient};
use raftbank_ledger::{Block, Hash};

pub struct NodeBlocks {
    node: NodeClient,
    stream: Blocks,
    /// The height of the last block to read.
    end: u64,
    /// The height and hash of the block that was returned last.
    previous: Option<(u64, Hash)>,
}

impl NodeBlocks {
    pub async fn open(node: NodeClient, end: u64) -> Result<Self, ApiError> {
        let stream = node.blocks(0, Some(end.into())).await?;
        Ok(Self { node, stream, end, previous: None })
    }

    /// Returns the next block, or `None` after the last one. It tries twice for each block.
    pub async fn next(&mut self) -> Result<Option<Block>, ApiError> {
        let height = self.previous.map_or(0, |(height, _)| height + 1);
        if height > self.end {
            return Ok(None);
        }
        let block = match self.stream.next().await {
            Err(error) if error.kind != FailKind::Corruption => {
                self.stream = self.node.blocks(height, Some(self.end.into())).await?;
                self.stream.next().await?
            }
            block => block?,
        };
        let follows = |block: &Block| self.previous.is_none_or(|(_, hash)| hash == block.header.previous);
        let Some(block) = block.filter(follows) else {
            let message = format!("the node's chain changed at block {height} while it was being read");
            return Err(ApiError::new(FailKind::Corruption, "bad_block", message));
        };
        self.previous = Some((height, block.hash()));
        Ok(Some(block))
    }
}
