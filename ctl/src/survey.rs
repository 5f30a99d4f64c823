//! Asks the nodes on this machine about their cluster, for `status` and `doctor`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_api::StatusReply;
use raftbank_client::availability::{Verdict, stopped_nodes};
use raftbank_client::{ApiError, NodeClient};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::context::Context;
use crate::local::{host, sockets};

/// Once a node has responded, one that stays silent for this long is taken to hang.
const STRAGGLER_WAIT: Duration = Duration::from_millis(500);

/// What the nodes say.
pub struct Survey {
    /// The nodes that have responded, in the order of their sockets. All belong to the cluster of the first.
    pub nodes: Vec<StatusReply>,
    /// An open client for each of `nodes`.
    pub clients: Vec<NodeClient>,
    /// Whether some node belongs to another cluster.
    pub has_strangers: bool,
    pub verdict: Verdict,
}

/// The sockets that the user has selected, or else those of all nodes on this machine.
pub fn sockets(context: &Context) -> Vec<PathBuf> {
    let mut asked = context.node_sockets.clone();
    if context.sockets.is_empty() {
        let root = host::root();
        let working_dir = Path::new("");
        let local = sockets::all_nodes(root, working_dir);
        asked.extend(local.into_iter().filter(|socket| !context.node_sockets.contains(socket)));
    }
    asked
}

impl Survey {
    /// Fails with the first socket's error if no node responds within `limit`. `sockets` must not be empty.
    pub async fn take(sockets: &[PathBuf], limit: Duration) -> Result<Self, ApiError> {
        let clients: Vec<_> = sockets.iter().map(|socket| NodeClient::of_any_cluster(socket, limit)).collect();
        let mut responses = ask_all(&clients).await?;
        let silent = (0..sockets.len()).filter(|at| responses.iter().all(|(other, _)| other != at));
        let stopped = stopped_nodes(silent.map(|at| sockets[at].clone()).collect()).await;
        let (_, first) = &responses[0];
        let cluster = first.cluster_id;
        let has_strangers = responses.iter().any(|(_, node)| node.cluster_id != cluster);
        responses.retain(|(_, node)| node.cluster_id == cluster);
        let clients = responses.iter().map(|(at, _)| clients[*at].clone()).collect();
        let nodes: Vec<_> = responses.into_iter().map(|(_, node)| node).collect();
        Ok(Self { verdict: Verdict::of(&nodes, &stopped), nodes, clients, has_strangers })
    }

    /// The client of the newest leader, or else of one of its followers.
    pub fn closest_to_leader(&self) -> Option<&NodeClient> {
        let all = self.nodes.iter().zip(&self.clients);
        let led = all.filter(|(status, _)| status.leader.is_some());
        let best = led.max_by_key(|(status, _)| (status.term, status.leader.as_ref() == Some(&status.node)));
        best.map(|(_, client)| client)
    }
}

/// Asks the nodes concurrently. Returns the responses in order with their positions, or else the first node's error.
async fn ask_all(clients: &[NodeClient]) -> Result<Vec<(usize, StatusReply)>, ApiError> {
    let mut tasks = JoinSet::new();
    let with_log = false;
    for (at, node) in clients.iter().cloned().enumerate() {
        tasks.spawn(async move { (at, if with_log { node.status_with_log().await } else { node.status().await }) });
    }
    let mut results = Vec::new();
    let mut wait = Duration::MAX;
    while let Ok(Some(joined)) = timeout(wait, tasks.join_next()).await {
        let (at, result) = joined.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
        if result.is_ok() {
            wait = STRAGGLER_WAIT;
        }
        results.push((at, result));
    }
    // Errors sort last, so the first result is an error only if every node has failed.
    results.sort_by_key(|(at, result)| (result.is_err(), *at));
    if let Some((_, Err(error))) = results.first() {
        return Err(error.clone());
    }
    Ok(results.into_iter().filter_map(|(at, result)| Some((at, result.ok()?))).collect())
}
