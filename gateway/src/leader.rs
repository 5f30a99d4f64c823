//! Directs requests to the leader, which saves a follower forwarding them.

use std::future::pending;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use raftbank_client::api::{Interest, NodeRole, WatchEvent};
use raftbank_client::{ApiError, NodeClient, OTHER_CLUSTER};
use tokio::time::sleep;

/// The delay between attempts to watch a node.
const RETRY_DELAY: Duration = Duration::from_millis(500);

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
