//! The view of the members by which commands decide.
//!
//! It is the leader's. The local node may lag, or be cut off from a member that the cluster still relies on.

use raftbank_api::{ApiError, StatusReply, codes};
use raftbank_client::NodeClient;
use raftbank_client::replacement::{Seat, seats};
use raftbank_ledger::NodeName;

use crate::failure::Failure;

/// Returns the leader's status, once the local node has caught up.
pub async fn leader_status(node: &NodeClient) -> Result<StatusReply, Failure> {
    node.caught_up_height().await.map_err(without_leader)?;
    node.leader_status().await.map_err(without_leader)
}

/// Returns the members in the leader's status, after the leader has probed which of them work.
pub async fn checked_seats(node: &NodeClient, status: &StatusReply) -> Result<Vec<Seat>, Failure> {
    let report = node.check_members().await.map_err(without_leader)?.consensus.report;
    Ok(seats(status, report.as_ref()))
}

/// Returns the members as the local node knows them. It needs no quorum, and so works on a node that was removed.
pub async fn known_seats(node: &NodeClient) -> Result<Vec<Seat>, Failure> {
    let status = node.status().await?;
    Ok(seats(&status, status.consensus.report.as_ref()))
}

/// The read is the first step of a change, so it fails with the code that the change would get.
fn without_leader(error: ApiError) -> Failure {
    if error.code == codes::TIMEOUT { ApiError { code: "no_leader".to_owned(), ..error }.into() } else { error.into() }
}

/// Explains why a member was removed before its successor was added.
pub fn removed_first(status: &StatusReply, old: &NodeName) -> String {
    let is_reachable = status.members.iter().any(|member| member.id == old.as_str() && member.reachable);
    let state =
        if is_reachable { "does not keep up with the leader or is out of disk space" } else { "is unreachable" };
    format!("{old} {state}, so it was removed first")
}
