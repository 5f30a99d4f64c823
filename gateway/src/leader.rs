//! Keeps the gateway connected to a node, and to the leader if it can: that saves a follower forwarding the requests.

use std::convert::Infallible;
use std::future::pending;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use raftbank_client::api::{Interest, NodeRole, WatchEvent};
use raftbank_client::{ApiError, NodeClient, OTHER_CLUSTER};
use tokio::time::sleep;

/// The delay between attempts to reach a node.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Reconnects between requests, so that the first one in an outage knows how long that has lasted. Never returns.
pub async fn stay_connected(client: &NodeClient) {
    loop {
        if let Err(error) = client.connect().await {
            tracing::debug!("cannot connect to a node: {error}");
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Points `client` at whichever of these nodes becomes the leader. Never returns. Only latency depends on it.
pub async fn follow(client: &NodeClient, sockets: &[PathBuf]) {
    if sockets.len() < 2 {
        return pending().await;
    }
    let each = sockets.iter().map(async |socket| {
        loop {
            match watch(client, socket).await {
                Err(error) if error.code == OTHER_CLUSTER => tracing::warn!("{error}"),
                Err(error) => tracing::debug!("cannot watch a node's role: {error}"),
                Ok(()) => {}
            }
            sleep(RETRY_DELAY).await;
        }
    });
    join_all(each).await;
}

async fn watch(client: &NodeClient, socket: &Path) -> Result<(), ApiError> {
    let node = client.sibling(socket, client.timeout());
    let mut events = node.watch(Interest::Node).await?;
    let leads = AtomicBool::new(false);
    let track_role = async {
        while let Some(event) = events.next().await? {
            let WatchEvent::Role { role, .. } = event else { continue };
            let is_leader = role == NodeRole::Leader;
            leads.store(is_leader, Ordering::Relaxed);
            if is_leader {
                client.prefer(socket).await;
            }
        }
        Ok(())
    };
    tokio::select! {
        ended = track_role => ended,
        never = return_to_leader(client, &node, socket, &leads) => match never {},
    }
}

/// Points `client` at this node again while the node leads. The client leaves the leader if a connection to it fails,
/// or has not yet heard of the election, and no change of role follows that would bring the client back.
async fn return_to_leader(client: &NodeClient, node: &NodeClient, socket: &Path, leads: &AtomicBool) -> Infallible {
    loop {
        sleep(RETRY_DELAY).await;
        // A leader that hangs or is cut off has not reported another role yet, so it must show that it still works.
        if leads.load(Ordering::Relaxed) && client.socket().await != socket && node.has_quorum().await {
            client.prefer(socket).await;
        }
    }
}
