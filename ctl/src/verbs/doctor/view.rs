//! What the checks look at: the files that are named, and what the daemons answer. Gathered once.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use raftbank_api::{Diagnosis, Finding, RelayDiagnosis, StorageReply};
use raftbank_client::{ApiError, NodeClient, RelayClient};

use super::blinding::Blinded;
use crate::context::Context;
use crate::local::absent::{self, Why};
use crate::local::files::{self, GenesisFile, NodeFile, Unseen};
use crate::local::in_time;
use crate::local::people::Caller;
use crate::local::place::Place;

/// Where the packages have the relay's configuration.
const RELAY_CONFIG: &str = "/etc/raftbank/relayd.toml";

/// Which installation is looked at.
#[derive(Clone, Debug, Args)]
pub struct ConfigArgs {
    /// The node's configuration file. Default: inferred from the socket.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The relay's configuration file. Default: inferred from the relay's socket.
    #[arg(long, value_name = "FILE")]
    relay_config: Option<PathBuf>,
}

/// Everything that is known before the checks begin.
#[derive(Clone, Debug)]
pub struct View {
    /// For each look.
    pub limit: Duration,
    /// Who looks.
    pub caller: Caller,
    /// Where the node has its things.
    pub place: Place,
    /// What its configuration names.
    pub node: Result<NodeFile, Unseen>,
    /// What the genesis file says.
    pub genesis: Option<Result<GenesisFile, Unseen>>,
    /// What the node says of itself.
    pub diagnosis: Result<Diagnosis, String>,
    /// What it says of its data directory, once it was asked.
    pub storage: Option<Result<StorageReply, ApiError>>,
    /// How far its state is blinded, if it answers.
    pub blinded: Option<Blinded>,
    /// Why it does not answer.
    pub why: Option<Why>,
    /// The relay's configuration.
    pub relay_config: PathBuf,
    /// The relay's socket.
    pub relay_socket: PathBuf,
    /// The user asked for the relay of this machine to be looked at.
    pub relay_asked: bool,
    /// The relay's configuration can be read.
    pub relay: Result<(), Unseen>,
    /// What the relay of this machine says of itself.
    pub relay_diagnosis: Result<RelayDiagnosis, String>,
}

impl View {
    /// Reads the files and asks the daemons: all of it within `total`. Each later look may take `total`, too.
    pub async fn gather(context: &mut Context, args: &ConfigArgs, total: Duration) -> Self {
        let socket = context.node.choose().await;
        context.say_who().await;
        let begun = Instant::now();
        let relay_socket = context.relay.socket().await;
        let (named, at, relay_at) = (args.clone(), socket.clone(), relay_socket.clone());
        let read = in_time(total / 4, move || Self::read(&named, &at, &relay_at)).await;
        let mut view = read.unwrap_or_else(|silent| Self::unread(args, socket, relay_socket, &silent));
        let node = NodeClient::new(&view.place.socket, total / 2);
        let relay = RelayClient::new(&view.relay_socket, total / 2);
        let (diagnosis, storage, relay_diagnosis) = tokio::join!(node.diagnose(), node.storage(), relay.diagnose());
        view.storage = Some(storage);
        let told = |error: ApiError| error.message;
        (view.diagnosis, view.relay_diagnosis) = (diagnosis.map_err(told), relay_diagnosis.map_err(told));
        if view.diagnosis.is_ok() {
            view.blinded = tokio::time::timeout(total / 4, Blinded::ask(&node)).await.ok().and_then(Result::ok);
        } else {
            let left = total.saturating_sub(begun.elapsed());
            let place = args.config.as_ref().map(|_| view.place.clone());
            view.why = Some(absent::look_at(&view.place.socket, place, Path::new("/"), left).await);
        }
        view.limit = total;
        view.without_samples()
    }

    /// What the files say. Nobody is asked yet.
    fn read(args: &ConfigArgs, socket: &Path, relay_socket: &Path) -> Self {
        let root = Path::new("/");
        let place = match &args.config {
            Some(config) => Place::of_config(config, root),
            None => Place::of_socket(socket, root),
        };
        let node = place.file();
        let genesis = node.as_ref().ok().map(|node| files::genesis(&node.genesis));
        let relay_config = args.relay_config.clone().unwrap_or_else(|| config_of_relay(relay_socket));
        let relay = files::socket_of_relay(&relay_config);
        let named = relay.as_ref().ok().cloned().flatten().filter(|_| args.relay_config.is_some());
        let relay_socket = named.unwrap_or_else(|| relay_socket.to_owned());
        let relay = relay.map(|_| ());
        Self { caller: Caller::now(), node, genesis, relay, ..Self::new(args, place, relay_config, relay_socket, "") }
    }

    /// The disk hangs: what is known without it.
    fn unread(args: &ConfigArgs, socket: PathBuf, relay_socket: PathBuf, silent: &str) -> Self {
        let relay_config = args.relay_config.clone().unwrap_or_else(|| RELAY_CONFIG.into());
        let place = Place { socket, config: args.config.clone(), ..Place::default() };
        Self::new(args, place, relay_config, relay_socket, silent)
    }

    /// Nothing was read, for this reason, and nobody was asked.
    fn new(args: &ConfigArgs, place: Place, relay_config: PathBuf, relay_socket: PathBuf, why: &str) -> Self {
        let unseen = |path: &Path| Unseen::Wrong { path: path.to_owned(), what: why.to_owned() };
        Self {
            limit: Duration::ZERO,
            caller: Caller::unnamed(),
            node: Err(unseen(place.config.as_deref().unwrap_or(&place.socket))),
            genesis: None,
            diagnosis: Err(String::new()),
            storage: None,
            blinded: None,
            why: None,
            relay: Err(unseen(&relay_config)),
            relay_asked: args.relay_config.is_some(),
            relay_diagnosis: Err(String::new()),
            place,
            relay_config,
            relay_socket,
        }
    }

    /// The relay runs on this machine, and no node was set up.
    pub fn is_relay_only(&self) -> bool {
        self.relay_diagnosis.is_ok() && self.why.as_ref().is_some_and(|why| why.code == "not_configured")
    }

    /// The package leaves the samples of a node beside a relay: nothing that they name is meant to be there.
    pub fn without_samples(self) -> Self {
        if !self.is_relay_only() {
            return self;
        }
        let node = Err(Unseen::Missing(self.place.config.clone().unwrap_or_default()));
        Self { node, genesis: None, ..self }
    }

    /// The data folder, if the configuration names one.
    pub fn data_dir(&self) -> Option<&Path> {
        self.node.as_ref().ok()?.data_dir.as_deref()
    }

    /// What the node says of itself, if it does.
    pub fn diagnosed(&self) -> Option<&Diagnosis> {
        self.diagnosis.as_ref().ok()
    }

    /// What the node says itself about a group of checks, such as `relay.`.
    pub fn told(&self, group: &str) -> Vec<Finding> {
        let findings = self.diagnosed().map_or(&[][..], |diagnosis| &diagnosis.findings);
        findings.iter().filter(|finding| finding.check.starts_with(group)).cloned().collect()
    }

    /// The node is run by a unit of the packages.
    pub fn is_packaged(&self) -> bool {
        self.place.unit.is_some()
    }
}

/// The configuration that belongs to a relay's socket.
fn config_of_relay(socket: &Path) -> PathBuf {
    // `bankctl dev up` has it beside the socket.
    let beside = socket.with_extension("toml");
    if beside.is_file() { beside } else { RELAY_CONFIG.into() }
}
