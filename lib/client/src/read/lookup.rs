//! Looks up a request in the chain, and waits for a node that is behind.

use std::time::Duration;

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{Account, Asset, Block, Day, Entry, RequestId};
use tokio::time::{Instant, sleep};

use crate::NodeClient;
use crate::boxed;

/// The pause between polls of a node that is behind.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A request with its position in the chain.
#[derive(Clone, Debug)]
pub struct Found {
    /// Its block.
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
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Looks a request up at this node, which may be behind. The id of a transaction's hold leads to the transaction.
    pub async fn look_up(&self, id: &RequestId) -> Result<Found, ApiError> {
        let (height, index) = self.find(id.as_str()).await?;
        let block = self.block(height).await?;
        let entry = usize::try_from(index).ok().and_then(|index| block.entries.get(index));
        match entry.filter(|entry| entry.ids().any(|own| own == id)).cloned() {
            Some(entry) => Ok(Found { block, index, entry }),
            None => {
                let message =
                    format!("the node reports {id} as request {index} of block {height}, but the block does not match");
                Err(ApiError::new(FailKind::Corruption, "bad_block", message))
            }
        }
    }

    /// Reads something that may be recent. A node that is behind catches up before it reports that there is none.
    pub(crate) async fn current<T, F: Future<Output = Result<T, ApiError>>>(
        &self,
        read: impl Fn() -> F,
    ) -> Result<T, ApiError> {
        match read().await {
            Err(error) if error.kind == FailKind::Refused || error.code == "unknown_block" => self.catch_up().await?,
            found => return found,
        }
        read().await
    }

    /// The committed height, confirmed by a quorum.
    pub async fn newest_height(&self) -> Result<u64, ApiError> {
        let (assets, _) = self.assets(&[]).await?;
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
