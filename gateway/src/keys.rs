//! The keys file that the gateway publishes. It is kept in memory, so that asking for it costs the nodes nothing.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use raftbank_client::{ApiError, NodeClient};
use raftbank_proofs::Keys;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use crate::problem::Problem;
use crate::witness::Witnesses;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Reading the history is expensive for a node, so the pause after a failure doubles up to this.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);
/// How long a request waits for the history after the start or a change of the members.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The voters' keys with every change.
#[derive(Debug, Default)]
pub struct KeyHistory {
    /// With the version of the member list that they were read at. `None` before the first read.
    newest: watch::Sender<Option<(u64, Arc<Keys>)>>,
    /// Starts the next poll early.
    wanted: Notify,
}

impl KeyHistory {
    /// Reads the history again after each change of the members. Never returns.
    pub async fn follow(&self, client: &NodeClient) {
        let mut delay = POLL_INTERVAL;
        loop {
            // While no node responds, the other tasks say so.
            if let Ok(status) = client.status().await
                && !self.has(status.members_version)
                && !(status.change_under_way && self.has(0))
                && let Err(error) = self.read(client, status.members_version).await
            {
                tracing::warn!("cannot read the history of the voters' keys: {error}");
                sleep(delay).await;
                delay = RETRY_DELAY_MAX.min(2 * delay);
                continue;
            }
            delay = POLL_INTERVAL;
            _ = timeout(POLL_INTERVAL, self.wanted.notified()).await;
        }
    }

    /// The keys file, with the witnesses that the gateway uses.
    ///
    /// # Errors
    /// The history has not been read yet, or the witnesses are those of another cluster.
    pub fn file(&self, witnesses: &Witnesses) -> Result<String, Problem> {
        let Some((_, keys)) = self.newest.borrow().clone() else {
            let why = "this gateway has not read the cluster's keys yet; retry later";
            return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, "lagging", why));
        };
        Ok(witnesses.add_to(Keys::clone(&keys))?.to_string())
    }

    /// Waits briefly until the history covers this version of the member list, and returns whether it does.
    pub async fn reach(&self, version: u64) -> bool {
        if !self.has(version) {
            self.wanted.notify_one();
            _ = timeout(WAIT_MAX, self.newest.subscribe().wait_for(|newest| covers(newest.as_ref(), version))).await;
        }
        self.has(version)
    }

    fn has(&self, version: u64) -> bool {
        covers(self.newest.borrow().as_ref(), version)
    }

    async fn read(&self, client: &NodeClient, version: u64) -> Result<(), ApiError> {
        let keys = client.local().key_history(|_, _| {}).await?;
        self.newest.send_replace(Some((version, Arc::new(keys))));
        Ok(())
    }
}

fn covers(newest: Option<&(u64, Arc<Keys>)>, version: u64) -> bool {
    newest.is_some_and(|(read_at, _)| *read_at >= version)
}
