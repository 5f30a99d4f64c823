//! Keeps a client on one cluster.
//!
//! After `--refound`, nodes with old data directories can form a second cluster with the same accounts. Failing over
//! between the two would mix two ledgers, so a client stays with the cluster that it reached first.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use raftbank_api::Question;
use raftbank_api::relay_problem::TWO_CLUSTERS;
use raftbank_ledger::Hash;
use raftbank_wire::client::{ClientError, Connection};
use tokio::task::JoinSet;

/// The error code for a node of another cluster.
pub const OTHER_CLUSTER: &str = "other_cluster";
/// Bounds how long a frozen node can delay a client's first request.
const SURVEY_LIMIT: Duration = Duration::from_millis(250);

/// The cluster of a client and its clones.
#[derive(Debug)]
pub(crate) struct ClusterPin {
    sockets: Vec<PathBuf>,
    cluster: OnceLock<[u8; 32]>,
}

impl ClusterPin {
    pub fn new(sockets: Vec<PathBuf>) -> Self {
        Self { sockets, cluster: OnceLock::new() }
    }

    pub fn cluster(&self) -> Option<[u8; 32]> {
        self.cluster.get().copied()
    }

    /// Checks a new connection to `socket`. The first one sets the pin, unless the reachable nodes disagree: then the
    /// order of the sockets would choose the ledger.
    pub async fn check<Q: Question>(
        &self,
        socket: &Path,
        connection: &Connection<Q>,
        limit: Duration,
    ) -> Result<(), ClientError> {
        let Some(cluster) = connection.cluster() else { return Ok(()) };
        if self.cluster.get().is_none()
            && let Some((other, its)) = self.dissenter::<Q>(socket, cluster, SURVEY_LIMIT.min(limit / 4)).await
        {
            return Err(refusal(format!(
                "the nodes belong to different clusters: {} to {}, {} to {}. List the sockets of one cluster only, \
                 and {TWO_CLUSTERS}",
                socket.display(),
                short(cluster),
                other.display(),
                short(its)
            )));
        }
        let pinned = *self.cluster.get_or_init(|| cluster);
        if pinned == cluster {
            return Ok(());
        }
        Err(refusal(format!(
            "{} belongs to cluster {}, but this client has been using {}. Restart this client or gateway only if \
             that socket leads to production, and {TWO_CLUSTERS}",
            socket.display(),
            short(cluster),
            short(pinned)
        )))
    }

    /// Another socket whose node belongs to a different cluster.
    async fn dissenter<Q: Question>(
        &self,
        known: &Path,
        cluster: [u8; 32],
        limit: Duration,
    ) -> Option<(PathBuf, [u8; 32])> {
        let mut probes = JoinSet::new();
        for socket in self.sockets.iter().filter(|socket| *socket != known).cloned() {
            probes.spawn(async move {
                let its = Connection::<Q>::connect(&socket, limit).await.ok()?.cluster()?;
                (its != cluster).then_some((socket, its))
            });
        }
        probes.join_all().await.into_iter().flatten().min()
    }
}

/// The error is a refusal by [`ClusterPin::check`].
pub(crate) fn is_other_cluster(error: &ClientError) -> bool {
    matches!(error, ClientError::Refused { code, .. } if code == OTHER_CLUSTER)
}

fn refusal(message: String) -> ClientError {
    ClientError::Refused { code: OTHER_CLUSTER.to_owned(), message }
}

fn short(cluster: [u8; 32]) -> String {
    Hash(cluster).to_string()[..16].to_owned()
}
