//! Whether receipts and balance proofs disclose other customers.

use raftbank_api::{ApiError, Finding};
use raftbank_client::NodeClient;
use raftbank_ledger::{Block, Entry, LEVEL_BLINDED};

const CHECK: &str = "proofs.blinded";

/// How far the state tree is blinded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blinded {
    /// The feature level is too low.
    No,
    /// A new cluster has no block after block 0 yet.
    WithFirstBlock,
    /// The backfill has passed this share of the keys.
    Percent(u8),
    Yes,
}

impl Blinded {
    /// Queries the state as of the node's last block.
    pub async fn ask(node: &NodeClient) -> Result<Self, ApiError> {
        let height = node.status().await?.height;
        let prefix = node.block_prefix(height).await?;
        // The block that raises the feature level is not blinded itself, and only its entries show the new level.
        Ok(Self::after(&if prefix.blinding.is_some() { prefix } else { node.block(height).await? }))
    }

    fn after(block: &Block) -> Self {
        let is_raised = block.entries.iter().filter_map(Entry::raised_level).any(|level| level >= LEVEL_BLINDED);
        match block.blinding.map(|blinding| blinding.cursor) {
            Some(None) => Self::Yes,
            // Keys are hashes, so they are spread evenly.
            Some(Some(cursor)) => Self::Percent((u16::from(cursor.0[0]) * 100 / 256) as u8),
            None if !is_raised => Self::No,
            None if block.header.height == 0 => Self::WithFirstBlock,
            None => Self::Percent(0),
        }
    }

    pub fn finding(self) -> Finding {
        match self {
            Self::No => Finding::warning(
                CHECK,
                "below feature level 3, the hashes in a receipt or balance proof let its holder guess other customers' \
                 payments and balances",
                "upgrade every node and run `bankctl upgrade finalize`; until then, give proofs only to those who may \
                 read the whole ledger",
            ),
            Self::Percent(percent) => Finding::warning(
                CHECK,
                format!(
                    "{percent}% of the state is blinded; until blinding finishes, a balance proof can disclose other \
                     balances"
                ),
                "wait: the leader blinds the rest by itself",
            ),
            Self::WithFirstBlock => Finding::note(CHECK, "the state is blinded from the first write on"),
            Self::Yes => Finding::ok(CHECK, "new receipts and balance proofs are blinded"),
        }
    }
}
