//! The header `Raftbank-Cluster`, which keeps a client with one ledger.
//!
//! After a restore or `--refound`, the old and the new cluster accept the same tokens, but each keeps its own request ids.
//! The id is no secret: `/keys.txt` and every receipt have it.

use std::sync::OnceLock;

use axum::http::{HeaderName, HeaderValue, StatusCode};
use raftbank_client::ledger::Hash;
use raftbank_client::{NodeClient, OTHER_CLUSTER};

use crate::problem::Problem;

/// In a response, the gateway's cluster. In a request, the cluster that the client expects.
pub const HEADER: HeaderName = HeaderName::from_static("raftbank-cluster");

/// The id of the gateway's cluster. It never changes, because the client stays with the first cluster that it reaches.
#[derive(Debug, Default)]
pub struct Identity(OnceLock<HeaderValue>);

impl Identity {
    /// `None` until the gateway has reached a node.
    pub fn get(&self, client: &NodeClient) -> Option<&HeaderValue> {
        let id = client.cluster()?;
        Some(self.0.get_or_init(|| Hash(id).to_string().try_into().expect("it is hexadecimal")))
    }

    /// Rejects a request that is meant for another cluster.
    pub async fn check(&self, client: &NodeClient, expected: &HeaderValue) -> Result<(), Problem> {
        let unavailable = |code: &str, why: String| Problem::new(StatusCode::SERVICE_UNAVAILABLE, code, why);
        if self.get(client).is_none() {
            // This response lacks the header, so it needs a code by which the clients can tell it from a proxy's.
            Box::pin(client.status()).await.map_err(|_| {
                unavailable("no_leader", "this gateway has not reached a node yet. Nothing was executed".to_owned())
            })?;
        }
        if self.get(client).is_some_and(|own| own.as_bytes().eq_ignore_ascii_case(expected.as_bytes())) {
            return Ok(());
        }
        let why = "this gateway does not serve the cluster that the header Raftbank-Cluster names. Nothing was executed. \
                   Use a gateway of that cluster or, after a restore, the new id that `bankctl status` shows";
        Err(unavailable(OTHER_CLUSTER, why.to_owned()))
    }
}
