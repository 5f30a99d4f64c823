//! A packaged node on this machine, and what it knows, whether it is running or stopped.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftbank_api::survivor::SurvivorReport;
use raftbank_api::{NodeQuery, NodeReply, codes};
use raftbank_backup::Staged;
use raftbank_client::NodeClient;
use tokio::time::{Instant, sleep};

use crate::commands::cluster::deployment::config::{ConfigFile, ETC};
use crate::commands::cluster::deployment::systemd::{self, NODE};
use crate::failure::Failure;
use crate::local::command;
use crate::local::paths::{NodePaths, instances};
use crate::output::note;

const SOCKET: &str = "/run/raftbank/raftbankd.sock";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// In this time a node that has just started hears its peers, and one that has just lost its leader notices that.
const SETTLE_TIME: Duration = Duration::from_millis(3_500);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Opening a large ledger takes seconds. This only bounds a disk that hangs.
const OFFLINE_TIMEOUT: Duration = Duration::from_secs(600);
const REPORT_BYTES_MAX: usize = 64 << 10;

/// The node of `raftbankd.service`, or an instance of `raftbankd@.service`.
#[derive(Clone, Debug)]
pub struct LocalNode {
    pub name: String,
    pub unit: String,
    pub data_dir: PathBuf,
    paths: NodePaths,
}

/// What a node has to recover from.
#[derive(Clone, Debug)]
pub enum NodeState {
    NoData,
    /// A refound was interrupted while it exchanged the directories.
    HalfRefounded,
    /// The node or its data cannot be read, for this reason.
    Unreadable(String),
    Known(SurvivorReport),
}

impl NodeState {
    /// The id of the cluster that the data belongs to, in hexadecimal.
    pub fn cluster(&self) -> Option<String> {
        match self {
            Self::Known(report) => Some(hex::encode(report.cluster_id)),
            _ => None,
        }
    }
}

impl LocalNode {
    /// Returns the node that these sockets name, or else the machine's only node.
    pub fn select(sockets: &[PathBuf]) -> Result<Self, Failure> {
        let mut nodes = Self::all()?;
        if let [socket] = sockets {
            let message = format!("{} is not the socket of a node that the package runs", socket.display());
            let hint = "see runbook.md, Recover by hand";
            let named = nodes.into_iter().find(|node| node.paths.socket == *socket);
            return named.ok_or_else(|| Failure::usage(codes::NOT_INSTALLED, message).hint(hint));
        }
        if nodes.len() > 1 || sockets.len() > 1 {
            let names = nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
            return Err(Failure::usage("bad_argument", format!("choose one of this machine's nodes: {names}"))
                .hint("add --node NAME, and name a member that still has its data"));
        }
        Ok(nodes.remove(0))
    }

    /// The other nodes of a cluster on one machine.
    pub fn siblings(&self) -> Result<Vec<Self>, Failure> {
        Ok(Self::all()?.into_iter().filter(|node| node.unit != self.unit).collect())
    }

    /// Never empty.
    fn all() -> Result<Vec<Self>, Failure> {
        let root = Path::new("/");
        let mut nodes = Vec::new();
        for socket in instances(root) {
            let paths = NodePaths::of_socket(&socket, root);
            let name = paths.instance.clone().unwrap_or_default();
            let data_dir = paths.variable("RAFTBANKD_NODE__DATA_DIR").unwrap_or_default().into();
            nodes.push(Self { name, unit: paths.unit.clone().unwrap_or_default(), data_dir, paths });
        }
        let config = ConfigFile::node(Path::new(ETC))?;
        let socket = config.get("node", "socket").unwrap_or(SOCKET).into();
        let plain = Self {
            name: config.get("node", "id").unwrap_or_default().to_owned(),
            unit: NODE.to_owned(),
            data_dir: config.get("node", "data_dir").unwrap_or("/var/lib/raftbank").into(),
            paths: NodePaths { socket, ..NodePaths::of_socket(Path::new(SOCKET), root) },
        };
        if nodes.is_empty() || !Staged::lacks_ledger(&plain.data_dir) {
            nodes.push(plain);
        }
        Ok(nodes)
    }

    /// The name that `--node` needs on a machine with several nodes.
    pub fn instance(&self) -> Option<&str> {
        (!instances(Path::new("/")).is_empty()).then_some(&self.name)
    }

    pub fn socket(&self) -> &Path {
        &self.paths.socket
    }

    pub fn is_fenced(&self) -> bool {
        self.data_dir.join("fenced").exists()
    }

    /// A client that binds itself to whichever identity the node has at its first request.
    pub fn client(&self) -> NodeClient {
        NodeClient::new(self.socket(), REQUEST_TIMEOUT)
    }

    /// `raftbankd` with this node's configuration.
    pub fn raftbankd(&self, options: &[&str]) -> Result<Command, Failure> {
        let config = format!("--config={ETC}/raftbankd.toml");
        let arguments = [config.as_str()].into_iter().chain(options.iter().copied());
        Ok(command::prepare(&command::binary("raftbankd")?, arguments, &self.paths.environment).into_std())
    }

    /// Asks the node, or reads its data directory if it is stopped. Neither changes anything.
    pub async fn look(&self) -> NodeState {
        let looked = match self.ask_running().await {
            Ok(report) => Ok(NodeState::Known(report)),
            Err(failure) if failure.code != codes::UNREACHABLE && systemd::is_up(&self.unit).await => Err(format!(
                "{} does not answer ({}). To read its data instead, run: systemctl stop {}",
                self.name, failure.message, self.unit
            )),
            Err(_) => self.read_stopped().await,
        };
        looked.unwrap_or_else(NodeState::Unreadable)
    }

    async fn ask_running(&self) -> Result<SurvivorReport, Failure> {
        let client = self.client();
        let uptime = Duration::from_millis(client.status().await?.uptime_ms);
        note(&format!("asking {} what it and the other members have stored", self.name));
        let deadline = Instant::now() + SETTLE_TIME;
        let heard_at = Instant::now() + SETTLE_TIME.saturating_sub(uptime);
        loop {
            let NodeReply::Survivor(report) = client.ask(NodeQuery::Survivor).await? else {
                return Err(Failure::internal("the node sent an unexpected response"));
            };
            let is_leaderless = report.leader.is_none() && Instant::now() >= heard_at;
            let leads_alone = report.leader.is_some() && report.is_sole_voter;
            if is_leaderless || leads_alone || Instant::now() >= deadline {
                return Ok(*report);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn read_stopped(&self) -> Result<NodeState, String> {
        if Staged::is_refound_unfinished(&self.data_dir) {
            return Ok(NodeState::HalfRefounded);
        }
        if Staged::lacks_ledger(&self.data_dir) {
            return Ok(NodeState::NoData);
        }
        note(&format!("reading the data of {}, and listening for the other members", self.name));
        let mut raftbankd = self.raftbankd(&["--survivor-report"]).map_err(|failure| failure.message)?;
        raftbankd.env("BANKCTL_PID", std::process::id().to_string());
        let output = command::output(raftbankd.into(), OFFLINE_TIMEOUT, REPORT_BYTES_MAX).await?;
        if output.code != Some(0) {
            // Progress lines may come first.
            let why = output.stderr.split_once("raftbankd: ").map_or(&*output.stderr, |(_, why)| why);
            return Err(format!("cannot read the data of {}: {}", self.name, why.trim()));
        }
        for warning in output.stderr.lines().filter(|line| line.starts_with("warning: ")) {
            note(warning);
        }
        let report = serde_json::from_str(&output.stdout);
        report.map(NodeState::Known).map_err(|error| format!("the report of raftbankd is malformed: {error}"))
    }
}
