//! All that the bank knows of one request: what became of a pending transfer, and what was given back of a payment.

use raftbank_api::{ApiError, When};
use raftbank_ledger::{Asset, Operation, Outcome, Pending, Request, RequestId, accounts_named};

use crate::NodeClient;
use crate::requests::Found;

/// A request with what came of it later.
#[derive(Clone, Debug)]
pub struct Shown {
    /// The request.
    pub found: Found,
    /// The pending transfer that it made, posted or voided.
    pub hold: Option<Hold>,
    /// What was given back of it.
    pub returned: Option<Returned>,
}

/// A pending transfer, and what became of it.
#[derive(Clone, Debug)]
pub struct Hold {
    /// The id that it was made under.
    pub id: RequestId,
    /// What the bank keeps of it.
    pub pending: Pending,
    /// What it is for.
    pub memo: String,
    /// Height and time of the block that it was posted or voided in.
    pub ended: Option<(u64, u64)>,
}

/// What was given back of a payment.
#[derive(Clone, Debug)]
pub struct Returned {
    /// In all.
    pub amount: String,
    /// The last request that did so.
    pub by: String,
    /// Ids and amounts of all of them.
    pub parts: Vec<(String, String)>,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// A request, and what came of it. `progress` is told how many blocks the node has looked through, and of how many.
    pub async fn show(&self, id: &RequestId, progress: impl FnMut(u64, u64)) -> Result<Shown, ApiError> {
        let found = self.look_up(id).await?;
        let hold = self.hold(&found).await?;
        // What was given back of a posted transfer is counted under the id that reserved it.
        let payment = hold.as_ref().map_or(&found.entry.request.id, |hold| &hold.id);
        let returned = match self.returned(std::slice::from_ref(payment)).await?.pop().flatten() {
            Some((amount, by)) => {
                let parts = self.reversals(&found, payment, progress).await?;
                Some(Returned { amount: given_back(&found, hold.as_ref(), amount), by, parts })
            }
            None => None,
        };
        Ok(Shown { found, hold, returned })
    }

    /// The pending transfer that a request made, posted or voided; a refused one may speak of none.
    async fn hold(&self, found: &Found) -> Result<Option<Hold>, ApiError> {
        let Request { id, operation, .. } = &found.entry.request;
        let id = match operation {
            Operation::Pending { .. } => id,
            Operation::Post { pending, .. } | Operation::Void { pending } => pending,
            _ => return Ok(None),
        };
        let Some((id, pending)) = self.held_by_id(vec![id.to_string()]).await?.rows.pop() else { return Ok(None) };
        let memo = match self.look_up(&id).await?.entry.request.operation {
            Operation::Pending { memo, .. } => memo,
            _ => String::new(),
        };
        let ended = match &pending.ended_by {
            Some(by) => {
                let header = self.look_up(by).await?.block.header;
                Some((header.height, header.time_ms))
            }
            None => None,
        };
        Ok(Some(Hold { id, pending, memo, ended }))
    }

    /// All requests that gave something back of a payment.
    async fn reversals(
        &self,
        found: &Found,
        payment: &RequestId,
        progress: impl FnMut(u64, u64),
    ) -> Result<Vec<(String, String)>, ApiError> {
        let indexed = async {
            let request = raftbank_api::NodeRequest::Refunds { payment: payment.to_string() };
            refunds(self.rows(request, |_, _| {}).await?, payment).await
        };
        let indexed = indexed.await;
        if !crate::reports::is_unsupported(&indexed) {
            return indexed;
        }
        // A 0.2.0 node has no index of refunds.
        let mut accounts = Vec::new();
        accounts_named(&found.entry.request.operation, None, |account| accounts.push(account.clone()));
        // A `world` has more to look through. A post names no account itself.
        let account = accounts.into_iter().find(|account| !account.is_world());
        let span = (Some(When::Height(found.block.header.height)), None);
        refunds(self.movements(account.as_ref(), span, progress).await?, payment).await
    }
}

/// The ids and amounts of a payment's refunds among some rows.
async fn refunds(
    mut stream: crate::Movements<impl FnMut(u64, u64)>,
    payment: &RequestId,
) -> Result<Vec<(String, String)>, ApiError> {
    let mut parts = Vec::new();
    while let Ok(moved) = stream.next().await? {
        let request = moved.entry.request;
        if let (Operation::Reverse { original, amount, .. }, Outcome::Committed) =
            (request.operation, moved.entry.outcome)
            && original.id == *payment
        {
            parts.push((request.id.to_string(), amount.map_or("all".to_owned(), |amount| amount.number())));
        }
    }
    Ok(parts)
}

/// How much was given back, in words.
fn given_back(found: &Found, hold: Option<&Hold>, amount: u64) -> String {
    let asset = match (&found.entry.request.operation, hold) {
        (Operation::Linked { .. }, _) => return "all".to_owned(),
        (_, Some(hold)) => hold.pending.amount.asset,
        (
            Operation::Transfer { amount, .. } | Operation::Credit { amount, .. } | Operation::Debit { amount, .. },
            _,
        ) => amount.asset,
        _ => Asset::NONE,
    };
    asset.show(amount.into())
}
