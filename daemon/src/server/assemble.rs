//! Wires the node to its threads, sockets and relays, runs it, and shuts them down in order.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbank_consensus::NodeId;
use raftbank_ledger::{Block, LEVEL_MAX, Members, Seed};
use raftbank_node::driver::{Driver, NodeExit};
use raftbank_node::relay_list::Configured;
use raftbank_node::{
    BLOCKS_IN_FLIGHT_MAX, BYTES_IN_FLIGHT_MAX, FULL_BLOCK_REQUESTS, GROUP_COMMIT_REQUESTS_MIN, NONCES_INLINE, Node,
    NodeConfig,
};
use raftbank_proofs::SignerKey;
use raftbank_service::Failure;
use raftbank_service::log::Logging;
use raftbank_service::watchdog::Watchdog;
use raftbank_store::{Meta, Opened, SledReader, SledStore};
use raftbank_wire::admission::{Hello, Secret};
use raftbank_wire::faults::Faults;
use raftbank_wire::link::LinkConfig;
use raftbank_wire::paths::Paths;
use raftbank_wire::server::{self as socket, BindError, Bound, ServerConfig};
use raftbank_wire::user_names::UserNames;
use tokio::sync::{Semaphore, mpsc, watch};

use crate::config::Config;
use crate::failure::of_store;
use crate::runtime::clients::rights::{self, Rights};
use crate::runtime::clients::workers::{BLOCKING_THREADS_MAX, Workers};
use crate::runtime::clients::{Clients, JoinSettings};
use crate::runtime::diagnosis::{HostProbe, PROBES_MAX};
use crate::runtime::disk::Disk;
use crate::runtime::fencing::Fencing;
use crate::runtime::lookups::Lookups;
use crate::runtime::miner::Miner;
use crate::runtime::notices::Notices;
use crate::runtime::pace::CpuBudget;
use crate::runtime::ports::{LOADS_MAX, Runtime};
use crate::runtime::relay_list::Relays;
use crate::runtime::relays::roster;
use crate::runtime::scrub::Scrubber;
use crate::runtime::space::SpaceMonitor;
use crate::runtime::supervisor::Supervisor;
use crate::runtime::{WorkerEvent, clock, event_loop, verification};
use crate::{SOFTWARE, random};

/// The capacity of the queue of client requests.
const INCOMING_MAX: usize = 1_024;
/// How long clients may take to read their last responses at shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(500);
/// Blocking threads: all concurrent reads, the current nonce search, one that it replaced, and cache upkeep.
pub const THREADS_MAX: usize = BLOCKING_THREADS_MAX + PROBES_MAX + LOADS_MAX + 3;

/// The inputs of [`run_node`].
pub struct NodeParts {
    pub store: SledStore,
    pub reader: SledReader,
    pub opened: Opened,
    pub genesis: Block,
    pub signers: Vec<SignerKey>,
    pub joined: Option<Members>,
    pub relays: Vec<Configured>,
    pub secret: Secret,
    pub started: Instant,
    pub logging: Logging,
}

/// Starts the threads and sockets, runs the node, and shuts them down.
pub async fn run_node(
    config: Config,
    parts: NodeParts,
    to_loop: mpsc::Sender<WorkerEvent>,
    worker_events: mpsc::Receiver<WorkerEvent>,
) -> Result<NodeExit, Failure> {
    let bound = bind_socket(&config).await?;
    let NodeParts { store, reader, genesis, opened, signers, joined, relays, secret, started, logging } = parts;
    let space = SpaceMonitor::new(&config.node.data_dir);
    let probed = space.clone();
    let disk = Disk::start(store, move || probed.measure()).map_err(Failure::io("cannot start the store thread"))?;
    let Opened { meta, durable, applied, state, peers, .. } = opened;
    let now = clock::now(started);
    let (mut node, opening) =
        Node::open(node_config(&config, &meta, signers, joined)?, durable, applied, state, peers, now);
    let driver = Driver::new(&node, opening, random::seed()?, now);

    let link =
        LinkConfig { cache_dir: Some(config.node.data_dir.clone()), ..LinkConfig::new("", secret.clone(), Vec::new()) };
    let (paths, link_events) = Paths::spawn(Vec::new(), hello(&config, &meta, &node));
    let fencing = Fencing::open(&config.node.data_dir, &mut node, &paths)?;
    let relays = Relays::open(NodeId(meta.number), relays, link, &config.node.data_dir);

    let (requests, incoming) = mpsc::channel(INCOMING_MAX);
    let knows_leader = watch::Sender::new(node.serves_under_leader());
    let server = socket::spawn(bound, server_config(&config, &node, knows_leader.subscribe()), requests);

    let lookups =
        Lookups::start(reader.index().clone(), &to_loop).map_err(Failure::io("starting the lookup threads"))?;
    let scrubber =
        Scrubber::start(reader.clone(), &config.node.data_dir, config.storage, space.clone(), to_loop.clone())
            .map_err(Failure::io("starting the scrub thread"))?;
    let cpu_budget = CpuBudget::new(raftbank_index::parallel::cores());
    verification::start_if_due(reader.clone(), scrubber.clone(), cpu_budget.clone(), to_loop.clone())
        .map_err(Failure::io("starting the verification thread"))?;
    let workers = Workers::new(reader.clone(), scrubber.clone(), cpu_budget.clone(), node.state(), to_loop.clone());
    let rights = Rights::new(config.node.gateways);
    let clients = Clients::new(workers, JoinSettings { secret, genesis }, rights);

    let runtime = Runtime {
        node,
        lookups,
        cpu_budget,
        tick_ms: config.timers.tick_ms,
        disk,
        loads: Arc::new(Semaphore::new(LOADS_MAX)),
        miner: Miner::default(),
        window_deadline: None,
        relays,
        paths,
        fencing,
        link_events,
        incoming,
        clients,
        knows_leader,
        reader,
        scrubber,
        space,
        notices: Notices::new(logging, config.log.blocks),
        worker_events,
        to_loop,
        // Timed from here, because loading the chain may have taken minutes.
        supervisor: Supervisor::new(Instant::now()),
        watchdog: Watchdog::from_env(),
        host: HostProbe::new(&config.node.data_dir),
        started,
    };
    let (result, disk) = event_loop::run(runtime, driver).await;
    server.shutdown(SHUTDOWN_GRACE).await;
    close_disk(disk, &result)?;
    result
}

async fn bind_socket(config: &Config) -> Result<Bound, Failure> {
    socket::bind(&config.node.socket).await.map_err(|error| match error {
        BindError::Io { path, source } => Failure::of_setting("node.socket", &path, source),
        error => Failure::Usage(format!("node.socket: {error}")),
    })
}

/// Closes the store, but only if the node has stopped cleanly.
fn close_disk(disk: Disk, result: &Result<NodeExit, Failure>) -> Result<(), Failure> {
    if let Ok(NodeExit { exit_code: 0, .. }) = result {
        // Everything acknowledged is already durable. This writes the rest, to shorten the next start.
        return disk.close().map_err(of_store);
    }
    // After corruption or a disk failure, write nothing more.
    std::mem::forget(disk);
    Ok(())
}

/// How the node introduces itself to the relays.
fn hello(config: &Config, meta: &Meta, node: &Node) -> Hello {
    Hello {
        fenced: None,
        cluster_id: node.cluster().0,
        number: meta.number,
        node: config.node.id.to_string(),
        incarnation: meta.incarnation,
        software: SOFTWARE.to_owned(),
        roster: roster(node.members()),
        faults: Faults::default(),
    }
}

fn server_config(config: &Config, node: &Node, knows_leader: watch::Receiver<bool>) -> ServerConfig {
    ServerConfig {
        patience: config.timers.patience(),
        user_names: Some(UserNames::new(rights::name_of)),
        cluster: Some(node.cluster().0),
        knows_leader: Some(knows_leader),
        ..ServerConfig::new(SOFTWARE)
    }
}

fn node_config(
    config: &Config,
    meta: &Meta,
    signers: Vec<SignerKey>,
    joined: Option<Members>,
) -> Result<NodeConfig, Failure> {
    Ok(NodeConfig {
        secret: Seed(rand::random()),
        id: NodeId(meta.number),
        name: config.node.id.clone(),
        joined,
        seed: random::number()?,
        tick_ms: config.timers.tick_ms,
        timers: config.timers.ticks(),
        batch_requests_max: config.batch.requests_max,
        batch_bytes_max: config.batch.bytes_max,
        incarnation: meta.incarnation,
        nonces_inline: NONCES_INLINE,
        full_block_requests: FULL_BLOCK_REQUESTS,
        blocks_in_flight_max: BLOCKS_IN_FLIGHT_MAX,
        bytes_in_flight_max: BYTES_IN_FLIGHT_MAX,
        group_commit_requests_min: GROUP_COMMIT_REQUESTS_MIN,
        signers,
        checkpoint_ms: config.checkpoints.interval_ms,
        software: SOFTWARE.to_owned(),
        level_max: LEVEL_MAX,
        utc_offset_s: raftbank_os::zone::utc_offset_s,
    })
}
