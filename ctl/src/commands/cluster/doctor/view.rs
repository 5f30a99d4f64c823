//! The input of all checks: the configuration files and the daemons' responses, gathered once.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use raftbank_api::relay_list::RelayList;
use raftbank_api::{Diagnosis, Finding, NodeReply, RelayDiagnosis, RelayListRequest, StorageReply, codes};
use raftbank_client::availability::Verdict;
use raftbank_client::{ApiError, NodeClient, RelayClient};

use super::blinding::Blinded;
use crate::context::Context;
use crate::local::diagnosis::{self, Absence};
use crate::local::files::{self, FileError, GenesisFile, NodeFile};
use crate::local::paths::NodePaths;
use crate::local::{host, in_time};
use crate::survey::{self, Survey};

/// The packaged configuration of the relay.
const RELAY_CONFIG: &str = "/etc/raftbank/relayd.toml";

/// Selects the installation to check.
#[derive(Clone, Debug, Args)]
pub struct ConfigArgs {
    /// The node's configuration file. Default: inferred from the socket.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The relay's configuration file. Default: inferred from the relay's socket.
    #[arg(long, value_name = "FILE")]
    relay_config: Option<PathBuf>,
}

/// Everything that is gathered before the checks run.
#[derive(Clone, Debug)]
pub struct HostView {
    /// The timeout of each check.
    pub limit: Duration,
    pub paths: NodePaths,
    /// The node's configuration.
    pub node: Result<NodeFile, FileError>,
    /// The genesis file.
    pub genesis: Option<Result<GenesisFile, FileError>>,
    /// The node's own diagnosis.
    pub diagnosis: Result<Diagnosis, String>,
    /// The node's storage figures, once queried.
    pub storage: Option<Result<StorageReply, ApiError>>,
    /// How far its state is blinded, if it responds.
    pub blinded: Option<Blinded>,
    /// Whether its cluster is available, if it responds.
    pub verdict: Option<Verdict>,
    /// The reason why it does not respond.
    pub why: Option<Absence>,
    /// The relay's configuration.
    pub relay_config: PathBuf,
    /// The relay's socket.
    pub relay_socket: PathBuf,
    /// The user specified a relay configuration.
    pub is_relay_specified: bool,
    /// Whether the relay's configuration is readable.
    pub relay: Result<(), FileError>,
    /// The local relay's own diagnosis.
    pub relay_diagnosis: Result<RelayDiagnosis, String>,
    /// The cluster's relay list, if one was set and the node has responded.
    pub relay_list: Option<RelayList>,
}

impl HostView {
    /// Reads the files and queries the daemons, within `total`. Each later check may also take `total`.
    pub async fn gather(context: &mut Context, args: &ConfigArgs, total: Duration) -> Self {
        let socket = context.node.choose().await;
        context.say_who().await;
        let begun = Instant::now();
        let relay_socket = context.relay.socket().await;
        let named = args.clone();
        let at = socket.clone();
        let relay_at = relay_socket.clone();
        let read = in_time(total / 4, move || Self::read(&named, &at, &relay_at)).await;
        let mut view = read.unwrap_or_else(|timed_out| Self::unread(args, socket, relay_socket, &timed_out));
        let node = NodeClient::new(&view.paths.socket, total / 2);
        let relay = RelayClient::new(&view.relay_socket, total / 2);
        let (diagnosis, storage, relay_diagnosis, relays) =
            tokio::join!(node.diagnose(), node.storage(), relay.diagnose(), node.ask(RelayListRequest::Get));
        if let Ok(NodeReply::Relays(relays)) = relays {
            view.relay_list = Some(relays.list).filter(|list| list.version > 0);
        }
        view.storage = Some(storage);
        let message = |error: ApiError| error.message;
        view.diagnosis = diagnosis.map_err(message);
        view.relay_diagnosis = relay_diagnosis.map_err(message);
        if view.diagnosis.is_ok() {
            view.blinded = tokio::time::timeout(total / 4, Blinded::ask(&node)).await.ok().and_then(Result::ok);
            let mut sockets = survey::sockets(context);
            sockets.retain(|socket| *socket != view.paths.socket && args.config.is_none());
            sockets.insert(0, view.paths.socket.clone());
            view.verdict = Survey::take(&sockets, total / 4).await.ok().map(|survey| survey.verdict);
        } else {
            let left = total.saturating_sub(begun.elapsed());
            let paths = args.config.as_ref().map(|_| view.paths.clone());
            view.why = Some(diagnosis::diagnose_at(&view.paths.socket, paths, host::root(), left).await);
        }
        view.limit = total;
        view.without_samples()
    }

    /// Reads the files, without querying a daemon.
    fn read(args: &ConfigArgs, socket: &Path, relay_socket: &Path) -> Self {
        let root = host::root();
        let paths = match &args.config {
            Some(config) => NodePaths::of_config(config, root),
            None => NodePaths::of_socket(socket, root),
        };
        let node = paths.file();
        let genesis = node.as_ref().ok().map(|file| files::genesis(&file.node.genesis));
        let relay_config = args.relay_config.clone().unwrap_or_else(|| config_of_relay(relay_socket));
        let relay = files::socket_of_relay(&relay_config);
        let relay_socket = match &relay {
            Ok(Some(socket)) if args.relay_config.is_some() => socket.clone(),
            _ => relay_socket.to_owned(),
        };
        let relay = relay.map(|_| ());
        Self { node, genesis, relay, ..Self::new(args, paths, relay_config, relay_socket, "") }
    }

    /// The fallback for a hung disk.
    fn unread(args: &ConfigArgs, socket: PathBuf, relay_socket: PathBuf, timed_out: &str) -> Self {
        let relay_config = args.relay_config.clone().unwrap_or_else(|| RELAY_CONFIG.into());
        let paths = NodePaths { socket, config: args.config.clone(), ..NodePaths::default() };
        Self::new(args, paths, relay_config, relay_socket, timed_out)
    }

    /// Creates an empty view, with `why` as the error for each file.
    fn new(args: &ConfigArgs, paths: NodePaths, relay_config: PathBuf, relay_socket: PathBuf, why: &str) -> Self {
        let file_error = |path: &Path| FileError::Invalid(format!("{}: {why}", path.display()));
        Self {
            limit: Duration::ZERO,
            node: Err(file_error(paths.config.as_deref().unwrap_or(&paths.socket))),
            genesis: None,
            diagnosis: Err(String::new()),
            storage: None,
            blinded: None,
            verdict: None,
            why: None,
            relay: Err(file_error(&relay_config)),
            is_relay_specified: args.relay_config.is_some(),
            relay_diagnosis: Err(String::new()),
            relay_list: None,
            paths,
            relay_config,
            relay_socket,
        }
    }

    /// Whether this machine runs a relay, but has no node set up.
    pub fn is_relay_only(&self) -> bool {
        self.relay_diagnosis.is_ok() && self.why.as_ref().is_some_and(|why| why.code == codes::NOT_CONFIGURED)
    }

    /// Ignores the node's sample files on a relay-only machine, where the package installs them too.
    pub fn without_samples(self) -> Self {
        if !self.is_relay_only() {
            return self;
        }
        let node = Err(FileError::Missing(self.paths.config.clone().unwrap_or_default()));
        Self { node, genesis: None, ..self }
    }

    /// Returns the data directory, if the configuration names one.
    pub fn data_dir(&self) -> Option<&Path> {
        Some(&self.node.as_ref().ok()?.node.data_dir)
    }

    /// Returns the node's diagnosis, if it responded.
    pub fn diagnosed(&self) -> Option<&Diagnosis> {
        self.diagnosis.as_ref().ok()
    }

    /// Returns the node's own findings in a group of checks, such as `relay.`.
    pub fn node_findings(&self, group: &str) -> Vec<Finding> {
        let findings = self.diagnosed().map_or(&[][..], |diagnosis| &diagnosis.findings);
        findings.iter().filter(|finding| finding.check.starts_with(group)).cloned().collect()
    }

    /// Whether a packaged unit runs the node.
    pub fn is_packaged(&self) -> bool {
        self.paths.unit.is_some()
    }
}

/// Infers the configuration from a relay's socket.
fn config_of_relay(socket: &Path) -> PathBuf {
    // `bankctl dev up` has it beside the socket.
    let beside = socket.with_extension("toml");
    if beside.is_file() { beside } else { RELAY_CONFIG.into() }
}
