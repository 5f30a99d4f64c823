//! Keeps the gateway connected to a node, and to the leader if it can: that saves a follower forwarding the requests.

use std::future::pending;
use std::path::{Path, PathBuf};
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
    let mut events = client.sibling(socket, client.timeout()).watch(Interest::Node).await?;
    while let Some(event) = events.next().await? {
        if let WatchEvent::Role { role: NodeRole::Leader, .. } = event {
            client.prefer(socket).await;
        }
    }
    Ok(())
}
