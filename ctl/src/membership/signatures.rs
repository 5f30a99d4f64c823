//! Waits for proof that the previous voters have signed the last change.

use raftbank_api::relay_problem::is_delisted;
use raftbank_api::{FailKind, StatusReply};
use raftbank_client::NodeClient;
use tokio::time::{Instant, sleep};

use super::POLL_INTERVAL;
use crate::failure::Failure;

/// Whether the node that reports this status has applied its own removal.
pub(super) fn has_left(status: &StatusReply) -> bool {
    status.members.iter().all(|member| member.id != status.node)
}

/// Waits until the node has reached `height`, and knows that the last change is signed. Returns false on timeout.
pub async fn wait_until_signed(node: &NodeClient, height: u64, deadline: Instant) -> Result<bool, Failure> {
    loop {
        let status = node.status().await?;
        // A removed node is cut off by the very block that records the signatures.
        let is_signed = !status.change_under_way || has_left(&status) && is_delisted(&status.relays);
        if is_signed && status.height >= height {
            return Ok(true);
        }
        if Instant::now() >= deadline {
            return Ok(false);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Fails unless the last change is signed within the timeout.
pub async fn require_signed(node: &NodeClient) -> Result<(), Failure> {
    if wait_until_signed(node, 0, Instant::now() + node.timeout()).await? {
        return Ok(());
    }
    let message = "a quorum of the previous voters has not signed the last membership change yet";
    let hint = "start them, including one that was removed; bankctl doctor names them";
    Err(Failure::new(FailKind::Refused, "change_under_way", message).hint(hint))
}
