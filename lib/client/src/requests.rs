//! Requests: made out of what people write, looked up in the chain, and given back.

use std::time::Duration;

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{Account, Asset, Block, Day, Entry, Operation, Request, RequestId};
use tokio::time::{Instant, sleep};

use crate::NodeClient;
use crate::bodies::NewMetadata;

/// Between two looks at a node that is behind.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Reads an account's name.
///
/// # Errors
/// `bad_name`.
pub fn account(text: &str) -> Result<Account, ApiError> {
    Account::parse(text).map_err(|error| misused("bad_name", error))
}

/// Reads the id of a request.
///
/// # Errors
/// `bad_id`.
pub fn request_id(text: &str) -> Result<RequestId, ApiError> {
    RequestId::parse(text).map_err(|error| misused("bad_id", error))
}

/// Makes a request, with a value date if it is given one.
///
/// # Errors
/// `bad_argument`: memo, key or value are too long. `bad_date`: it moves no money.
pub fn request(id: RequestId, date: Option<Day>, operation: Operation) -> Result<Request, ApiError> {
    let request = Request::new(id, operation).map_err(|error| misused("bad_argument", error))?;
    request.dated(date).map_err(|error| misused("bad_date", error))
}

/// Adds metadata to a request.
///
/// # Errors
/// `bad_metadata`.
pub fn with_metadata(request: Request, metadata: NewMetadata) -> Result<Request, ApiError> {
    request.with_metadata(metadata.check()?).map_err(|error| misused("bad_metadata", error))
}

/// What was asked for cannot be.
pub(crate) fn misused(code: &str, message: impl ToString) -> ApiError {
    ApiError::new(FailKind::Usage, code, message.to_string())
}

/// A request where it stands.
#[derive(Clone, Debug)]
pub struct Found {
    /// Its block.
    pub block: Block,
    /// Its place in the block, from 0.
    pub index: u32,
    /// The request with its outcome.
    pub entry: Entry,
}

impl Found {
    /// The day that it counts for.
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

    /// Reads something that may be new. This node may be behind, so only after catching up may it say that there is none.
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

    /// The height of the bank, as a majority knows it now.
    pub async fn newest_height(&self) -> Result<u64, ApiError> {
        let (assets, _) = self.assets(&[]).await?;
        let asset = assets.iter().next().unwrap_or(Asset::NONE);
        Ok(self.balance(Account::world(asset).as_str(), false).await?.height)
    }

    /// Waits until this node has all that is confirmed by now.
    ///
    /// # Errors
    /// `lagging`: it does not get there in time. As [`Client::ask`](crate::Client::ask).
    pub async fn catch_up(&self) -> Result<(), ApiError> {
        self.caught_up_height().await.map(|_| ())
    }

    /// As [`NodeClient::catch_up`], and returns the quorum's height.
    ///
    /// # Errors
    /// The same.
    pub async fn caught_up_height(&self) -> Result<u64, ApiError> {
        let begun = Instant::now();
        let newest = self.newest_height().await?;
        self.wait_for_height(newest, begun).await?;
        Ok(newest)
    }

    /// Waits until this node has applied a block. The timeout counts from `begun`.
    pub(crate) async fn wait_for_height(&self, height: u64, begun: Instant) -> Result<(), ApiError> {
        loop {
            let reached = ApiError::unless_reached(self.status().await?.height, height);
            if reached.is_ok() || begun.elapsed() >= self.timeout() {
                return reached;
            }
            sleep(LOOK_EVERY).await;
        }
    }
}
