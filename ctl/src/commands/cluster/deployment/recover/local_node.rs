//! Finds the packaged node to recover, and what it knows, whether it is running or stopped.

use std::path::PathBuf;
use std::time::Duration;

use raftbank_api::survivor::SurvivorReport;
use raftbank_api::{NodeQuery, NodeReply, codes};
use raftbank_member::data_dir::lacks_ledger;
use tokio::time::{Instant, sleep};

use crate::commands::cluster::deployment::config::ConfigFile;
use crate::commands::cluster::deployment::job::LocalNode;
use crate::commands::cluster::deployment::systemd::{self};
use crate::failure::Failure;
use crate::local::paths::{NodePaths, instances};
use crate::local::{command, host, raftbankd};
use crate::output::note;

/// In this time a node that has just started hears its peers, and one that has just lost its leader notices that.
const SETTLE_TIME: Duration = Duration::from_millis(3_500);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Opening a large ledger takes seconds. This only bounds a disk that hangs.
const OFFLINE_TIMEOUT: Duration = Duration::from_secs(600);
const REPORT_BYTES_MAX: usize = 64 << 10;

/// What a node has to recover from.
#[derive(Clone, Debug)]
pub enum NodeState {
    NoData,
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
            let named = nodes.into_iter().find(|node| node.config.socket == *socket);
            return named.ok_or_else(|| Failure::usage(codes::NOT_INSTALLED, message).hint(hint));
        }
        if nodes.len() > 1 || sockets.len() > 1 {
            let names = nodes.iter().map(Self::name).collect::<Vec<_>>().join(", ");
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
        let file = ConfigFile::node(&host::etc())?;
        let instance = |socket: &PathBuf| Self::of(&file, NodePaths::of_socket(socket, host::root()));
        let mut nodes: Vec<Self> = instances(host::root()).iter().map(instance).collect::<Result<_, _>>()?;
        let plain = Self::plain(&file)?;
        if nodes.is_empty() || plain.has_data() || plain.job()?.is_some() {
            nodes.push(plain);
        }
        Ok(nodes)
    }

    /// The name that `--node` needs on a machine with several nodes.
    pub fn instance(&self) -> Option<&str> {
        (!instances(host::root()).is_empty()).then(|| self.name())
    }

    pub fn is_fenced(&self) -> bool {
        self.dir().join("fenced").exists()
    }

    /// Asks the node, or reads its data directory if it is stopped. Neither changes anything.
    pub async fn look(&self) -> NodeState {
        let looked = match self.ask_running().await {
            Ok(report) => Ok(NodeState::Known(report)),
            Err(failure) if failure.code != codes::UNREACHABLE && systemd::is_up(&self.unit).await => Err(format!(
                "{} does not answer ({}). To read its data instead, run: systemctl stop {}",
                self.name(),
                failure.message,
                self.unit
            )),
            Err(_) => self.read_stopped().await,
        };
        looked.unwrap_or_else(NodeState::Unreadable)
    }

    async fn ask_running(&self) -> Result<SurvivorReport, Failure> {
        let client = self.client();
        let uptime = Duration::from_millis(client.status().await?.uptime_ms);
        note(&format!("asking {} what it and the other members have stored", self.name()));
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
        if lacks_ledger(self.dir()) {
            return Ok(NodeState::NoData);
        }
        note(&format!("reading the data of {}, and listening for the other members", self.name()));
        let mut reader = self.raftbankd(&["--survivor-report".into()]).map_err(|failure| failure.message)?;
        reader.env("BANKCTL_PID", std::process::id().to_string());
        let output = command::output(reader.into(), OFFLINE_TIMEOUT, REPORT_BYTES_MAX).await?;
        if let Some(failure) = raftbankd::failure(output.code, output.stdout.as_bytes(), "no_survivor") {
            return Err(format!("cannot read the data of {}: {}", self.name(), failure.message));
        }
        for line in output.stderr.lines() {
            note(line);
        }
        let report = serde_json::from_str(&output.stdout);
        report.map(NodeState::Known).map_err(|error| format!("the report of raftbankd is malformed: {error}"))
    }
}
