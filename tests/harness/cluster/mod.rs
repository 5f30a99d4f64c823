//! A cluster of real processes in a temporary directory: relays and nodes to kill, pause and restart.
//!
//! Nodes are addressed by index: node 0 is `n1`.

mod files;
mod membership;
pub mod network;
mod plan;
mod processes;
mod readiness;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use raftbank_api::StatusReply;
use raftbank_client::{NodeClient, RelayClient};
use raftbank_wire::client::NodeConnection;

pub use self::plan::Plan;
use crate::ctl::Ctl;
use crate::process::{Process, free_address};
pub use crate::wait::PATIENCE;

/// The default timeout of a request to a node or relay.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The processes and their files. Dropping it kills the processes and removes the files.
#[derive(Debug)]
pub struct Cluster {
    plan: Plan,
    dir: tempfile::TempDir,
    relays: Vec<Relay>,
    /// `None` while a node is down.
    nodes: Vec<Option<Process>>,
    paused: BTreeSet<usize>,
    /// Nodes that have been removed from the membership.
    retired: BTreeSet<usize>,
}

#[derive(Debug)]
struct Relay {
    listen: SocketAddr,
    process: Option<Process>,
}

impl Cluster {
    /// Starts all relays and nodes, and waits until their sockets are open. Does not wait for a leader.
    pub async fn start(plan: Plan) -> Result<Self> {
        let mut cluster = Self::create(plan)?;
        for relay in 0..cluster.relays.len() {
            cluster.start_relay_at(relay).await?;
        }
        for node in 0..cluster.plan.nodes {
            cluster.start_node(node)?;
        }
        for node in 0..cluster.plan.nodes {
            cluster.responding(node).await?;
        }
        Ok(cluster)
    }

    /// Writes the configuration and initializes the data directories. Starts nothing.
    pub fn create(plan: Plan) -> Result<Self> {
        // A short name, because a socket path is limited to 107 bytes.
        let dir = tempfile::Builder::new().prefix("rb").tempdir().context("a temporary directory")?;
        let relay = |_| free_address().map(|listen| Relay { listen, process: None });
        let relays = (0..plan.relays).map(relay).collect::<Result<_>>()?;
        let nodes = (0..plan.nodes).map(|_| None).collect();
        let cluster = Self { plan, dir, relays, nodes, paused: BTreeSet::new(), retired: BTreeSet::new() };
        cluster.write_shared_files()?;
        for node in 0..cluster.plan.nodes {
            cluster.write_node_files(node)?;
            cluster.init(node)?;
        }
        Ok(cluster)
    }

    /// The number of nodes, including retired ones.
    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    /// The first relay's address.
    pub fn listen(&self) -> SocketAddr {
        self.listen_at(0)
    }

    /// A relay's address.
    pub fn listen_at(&self, relay: usize) -> SocketAddr {
        self.relays[relay].listen
    }

    /// `bankctl` for a node, run in the cluster's directory.
    pub fn ctl(&self, node: usize) -> Ctl {
        Ctl::new(&self.socket(node), &self.relay_socket(), self.dir())
    }

    /// A raw connection to a node, which neither retries nor reconnects.
    pub async fn client(&self, node: usize) -> Result<NodeConnection> {
        Ok(NodeConnection::connect(self.socket(node), TIMEOUT).await?)
    }

    /// A client of a node.
    pub fn node(&self, node: usize) -> NodeClient {
        NodeClient::new(self.socket(node), TIMEOUT)
    }

    /// A client of the first relay.
    pub fn relay(&self) -> RelayClient {
        RelayClient::new(self.relay_socket(), TIMEOUT)
    }

    /// A node's status, if it responds soon. For polling: a busy machine can make a healthy node miss this.
    pub async fn status(&self, node: usize) -> Option<StatusReply> {
        self.node(node).within(Duration::from_secs(2)).status().await.ok()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.logs());
        }
        let _ = self.kill_all();
    }
}

/// The name of a node: `n1` for node 0.
pub fn name(node: usize) -> String {
    format!("n{}", node + 1)
}

fn relay_name(relay: usize) -> String {
    if relay == 0 { "relay".to_owned() } else { format!("relay{}", relay + 1) }
}
