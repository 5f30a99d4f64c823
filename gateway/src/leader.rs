//! Of several nodes the gateway asks the leader. The others would only pass a payment on to it.

use std::future::pending;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use raftbank_client::api::{Interest, NodeRole, WatchEvent};
use raftbank_client::{ApiError, NodeClient, OTHER_CLUSTER};
use tokio::time::sleep;

/// Between two tries to watch a node.
const PAUSE: Duration = Duration::from_millis(500);

/// Turns `bank` to each of these nodes that begins to lead, for ever. Only speed depends on it.
pub async fn follow(bank: &NodeClient, sockets: &[PathBuf]) {
    if sockets.len() < 2 {
        return pending().await;
    }
    let each = sockets.iter().map(async |socket| {
        loop {
            match watch(bank, socket).await {
                Err(error) if error.code == OTHER_CLUSTER => tracing::warn!("{error}"),
                Err(error) => tracing::debug!("cannot watch a node's role: {error}"),
                Ok(()) => {}
            }
            sleep(PAUSE).await;
        }
    });
    join_all(each).await;
}

async fn watch(bank: &NodeClient, socket: &Path) -> Result<(), ApiError> {
    let mut events = bank.sibling(socket, bank.timeout()).watch(Interest::Node).await?;
    while let Some(event) = events.next().await? {
        if let WatchEvent::Role { role: NodeRole::Leader, .. } = event {
            bank.prefer(socket).await;
        }
    }
    Ok(())
}
