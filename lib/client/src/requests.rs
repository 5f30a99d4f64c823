//! Requests: made out of what people write, looked up in the chain, and given back.

use std::time::Duration;

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{
    Account, Amount, Asset, Block, Day, Entry, Money, Operation, Original, Outcome, PendingStatus, Request, RequestId,
};
use tokio::time::{Instant, sleep};

use crate::bodies::{self, NewMetadata, NewStep};
use crate::{NodeClient, money};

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
        loop {
            let reached = ApiError::unless_reached(self.status().await?.height, newest);
            if reached.is_ok() || begun.elapsed() >= self.timeout() {
                return reached.map(|()| newest);
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// What gives money back along a payment: so much of it, or all that has not gone back yet. For a pending transfer that was
    /// posted, either of its two ids will do. The refund of a transaction, or of a
    /// linked transfer that was refunded in part, is a transaction. `under` is the id that it will have: asked again, it is the same as before. Send
    /// a refund without an amount with [`NodeClient::submit_remainder`].
    ///
    /// # Errors
    /// `not_reversible`, `unknown_request`, `bad_amount`, `id_reused`. As [`Client::ask`](crate::Client::ask).
    pub async fn reversal(
        &self,
        under: Option<&RequestId>,
        id: &RequestId,
        amount: Option<&str>,
        memo: String,
    ) -> Result<Operation, ApiError> {
        amount.map_or(Ok(()), money::check)?;
        let Some((original, whole)) = self.current(|| self.reversible(id)).await? else {
            return self.reversal_of_step(id, None, amount, memo).await;
        };
        let amount = match (whole, amount) {
            (Some(whole), Some(text)) => Some(money::read(text, whole.asset)?),
            (Some(whole), None) => Some(self.rest(under, &original.id, whole).await?),
            (None, None) => None,
            (None, Some(_)) => {
                return Err(misused(
                    "bad_amount",
                    "to refund part of a linked transfer, name the leg; otherwise omit the amount",
                ));
            }
        };
        Ok(Operation::Reverse { original: Box::new(original), amount, memo })
    }

    /// A refund as a transaction of one step: of one step or leg of a payment, or of whatever only a transaction can refund.
    /// Needs feature level 2.
    pub async fn reversal_of_step(
        &self,
        id: &RequestId,
        step: Option<u8>,
        amount: Option<&str>,
        memo: String,
    ) -> Result<Operation, ApiError> {
        let amount = amount.map(|text| bodies::Amount(text.to_owned()));
        let step = NewStep::Reverse { request: id.to_string(), step, amount, asset: None, memo };
        Ok(self.transaction(&[step]).await.map_err(|failed| failed.error)?.operation())
    }

    /// What is left to give back of a payment that moved so much.
    async fn rest(&self, under: Option<&RequestId>, payment: &RequestId, whole: Money) -> Result<Money, ApiError> {
        self.catch_up().await?;
        let returned = async || Ok::<_, ApiError>(self.returned(std::slice::from_ref(payment)).await?.pop().flatten());
        let so_far = returned().await?.map_or(0, |(units, _)| units);
        // Asked for after that: if it was done meanwhile, it is found.
        let before = match under {
            Some(id) => match self.look_up(id).await {
                Err(error) if error.code == "unknown_request" => None,
                before => Some((id, before?)),
            },
            None => None,
        };
        if let Some((id, before)) = before
            && let Operation::Reverse { original, amount: Some(amount), .. } = before.entry.request.operation
            && original.id == *payment
        {
            let was_the_rest = returned().await? == Some((whole.amount.get(), id.to_string()));
            if was_the_rest || before.entry.outcome != Outcome::Committed {
                return Ok(amount);
            }
            let message =
                format!("request id {id} already refunded {amount} of {payment}; use a new id to refund the rest");
            return Err(ApiError::new(FailKind::Refused, "id_reused", message));
        }
        // If nothing is left, the bank says so.
        let rest = Amount::new(whole.amount.get().saturating_sub(so_far)).unwrap_or(whole.amount);
        Ok(Money { amount: rest, ..whole })
    }

    /// The payment as the chain has it, and how much it moved, unless it is several transfers. `None` if the single
    /// verb cannot refund it.
    async fn reversible(&self, id: &RequestId) -> Result<Option<(Original, Option<Money>)>, ApiError> {
        let not = |why: &str| ApiError::new(FailKind::Refused, "not_reversible", format!("{id}: {why}"));
        let mut entry = self.look_up(id).await?.entry;
        // Whoever posts a pending transfer names the one who reserved the money.
        if let Operation::Post { pending, .. } = &entry.request.operation {
            entry = self.look_up(pending).await?.entry;
        }
        if entry.outcome != Outcome::Committed {
            return Err(not("it was refused, so there is nothing to refund"));
        }
        let Request { id: payment, date, metadata, operation, .. } = entry.request;
        let whole = match &operation {
            Operation::Transfer { amount, .. } | Operation::Credit { amount, .. } | Operation::Debit { amount, .. } => {
                Some(*amount)
            }
            Operation::Transaction(_) => return Ok(None),
            Operation::Linked { .. } => match self.refund_totals(std::slice::from_ref(&payment)).await?.pop().flatten()
            {
                Some(total) if !total.parts.is_empty() => return Ok(None),
                _ => None,
            },
            Operation::Pending { .. } => {
                let held = self.held_by_id(vec![payment.to_string()]).await?.rows.pop();
                let posted = held.filter(|(_, pending)| pending.status == PendingStatus::Posted);
                let posted = posted.and_then(|(_, pending)| {
                    Some(Money { amount: Amount::new(pending.posted).ok()?, asset: pending.amount.asset })
                });
                Some(posted.ok_or_else(|| not("the hold was never posted, so there is nothing to refund"))?)
            }
            Operation::Reverse { .. } => return Err(not("a refund cannot be refunded")),
            _ => return Err(not("it moved no money")),
        };
        Ok(Some((Original { id: payment, date, metadata, operation }, whole)))
    }
}
