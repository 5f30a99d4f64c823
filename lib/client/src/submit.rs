//! Writes whose answer stays the same when the caller repeats them.
//!
//! A follower that loses its leader forwards a write several times. If it then finds the write in the chain, it cannot tell
//! whether one of its own copies put it there, and does not call it a duplicate. A linearizable read before the first copy
//! settles that: whatever is at or below that height was written by an earlier call.

use std::future::pending;
use std::time::Duration;

use raftbank_api::{ApiError, Many, NodeRole, WriteResult, Written};
use raftbank_ledger::{Operation, Request, RequestId};
use tokio::time::{Instant, sleep};

use crate::{AccountAfter, NodeClient};

/// How long the node's role is remembered.
const ROLE_TTL: Duration = Duration::from_secs(1);
/// If the quorum has not answered by then, the node is asked whether it has the write already, and still has a leader.
const LOCAL_LOOKUP_AFTER: Duration = Duration::from_millis(50);

/// What concurrent writes of one client share, so that they need one read between them.
#[derive(Debug, Default)]
pub(crate) struct Barrier {
    /// Whether the node would forward a write at once, and when it said so.
    forwards: Option<(Instant, bool)>,
    /// The quorum's height, and when that read started.
    height: Option<(Instant, u64)>,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// As [`NodeClient::write_with_balances`], and a repeat of a confirmed write is reported as a duplicate even by a follower
    /// that has not heard of it yet. At a follower, that costs one linearizable read.
    pub async fn submit(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        let (node, height) = self.before_write(Some(&request.id)).await;
        let (mut written, balances) = node.write_with_balances(request).await?;
        written.duplicate |= written.height <= height;
        Ok((written, balances))
    }

    /// The same for [`NodeClient::write_many`].
    pub async fn submit_many(&self, requests: Many) -> Result<Vec<WriteResult>, ApiError> {
        let (node, height) = self.before_write(None).await;
        let mut results = node.write_many(requests).await?;
        for written in results.iter_mut().flatten() {
            written.duplicate |= written.height <= height;
        }
        Ok(results)
    }

    /// Submits a refund that [`NodeClient::reversal`] built without an amount.
    ///
    /// The ledger needs a number, so two attempts at the same refund differ if another refund commits between them. The
    /// attempt that loses gets the recorded outcome instead of `id_reused`.
    pub async fn submit_remainder(&self, request: &Request) -> Result<(Written, Vec<AccountAfter>), ApiError> {
        let reused = match self.submit(request).await {
            Err(error) if error.code == "id_reused" => error,
            outcome => return outcome,
        };
        let Operation::Reverse { original, memo, .. } = &request.operation else { return Err(reused) };
        // This finds the recorded amount. The ledger still compares payment, memo and value date.
        let operation = self.reversal(Some(&request.id), &original.id, None, memo.clone()).await?;
        if operation == request.operation {
            return Err(reused);
        }
        let (written, balances) = self.write_with_balances(&Request { operation, ..request.clone() }).await?;
        Ok((Written { duplicate: true, ..written }, balances))
    }

    /// A client with the time that is left for the write, and a height that the chain had before it; 0 if none is needed or
    /// known. Without a quorum the write is still sent, so that the node gives its own verdict.
    async fn before_write(&self, id: Option<&RequestId>) -> (Self, u64) {
        let begun = Instant::now();
        // A node that has the write answers a repeat even without a quorum.
        let is_recorded = async {
            sleep(LOCAL_LOOKUP_AFTER).await;
            match id {
                Some(id) if self.find(id.as_str()).await.is_ok() => {}
                _ => pending().await,
            }
        };
        let height = tokio::select! {
            biased;
            height = self.quorum_height_since(begun) => height.unwrap_or(0),
            () = is_recorded => 0,
            () = sleep(self.timeout() * 3 / 4) => 0,
        };
        (self.after(begun.elapsed()), height)
    }

    async fn quorum_height_since(&self, begun: Instant) -> Result<u64, ApiError> {
        let mut barrier = self.barrier.lock().await;
        if barrier.forwards.is_none_or(|(at, _)| at.elapsed() >= ROLE_TTL) {
            let forwards = self.forwards().await?;
            barrier.forwards = Some((Instant::now(), forwards));
        }
        if matches!(barrier.forwards, Some((_, false))) {
            return Ok(0);
        }
        if let Some((_, height)) = barrier.height.filter(|(started, _)| *started >= begun) {
            return Ok(height);
        }
        let started = Instant::now();
        let leader_lost = async {
            sleep(LOCAL_LOOKUP_AFTER).await;
            while self.forwards().await.unwrap_or(true) {
                sleep(LOCAL_LOOKUP_AFTER).await;
            }
        };
        tokio::select! {
            biased;
            height = self.newest_height() => {
                let height = height?;
                barrier.height = Some((started, height));
                Ok(height)
            }
            () = leader_lost => {
                barrier.forwards = Some((Instant::now(), false));
                Ok(0)
            }
        }
    }

    /// A leader forwards nothing. A node without one keeps the write, where `bankctl queue` shows it, so no copy is lost.
    async fn forwards(&self) -> Result<bool, ApiError> {
        let status = self.status().await?;
        Ok(status.role != NodeRole::Leader && status.leader.is_some())
    }
}
