//! The program: what each flag does, and a node's life from start to end.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbank_consensus::NodeId;
use raftbank_ledger::{Block, LEVEL_MAX, Members, Seed};
use raftbank_node::driver::{Driver, Ended};
use raftbank_node::{AHEAD_REQUESTS_MIN, GATHER_CALLS_MIN, NONCES_INLINE, Node, NodeConfig};
use raftbank_proofs::{Join, SignerKey};
use raftbank_service::config::Settings;
use raftbank_service::log::{self, Logging};
use raftbank_service::signals::{self, Signal};
use raftbank_service::watchdog::Watchdog;
use raftbank_service::{EXIT_CORRUPT, Failure, disk, output};
use raftbank_store::{Expected, Meta, Opened, Reader, SledReader, SledStore};
use raftbank_wire::admission::{Hello, NO_SECRET, Secret};
use raftbank_wire::faults::Faults;
use raftbank_wire::link::LinkConfig;
use raftbank_wire::paths::Paths;
use raftbank_wire::server::{self as socket, BindError, ServerConfig};
use raftbank_wire::user_names::UserNames;
use tokio::sync::{Semaphore, mpsc};

use crate::args::Args;
use crate::config::Config;
use crate::folder::of_store;
use crate::genesis::Bank;
use crate::loading::Loading;
use crate::restore::{self, Cut};
use crate::runtime::clients::{Clients, LISTS_MAX, READS_MAX, REPLAYS_MAX, VERIFICATIONS_MAX, Ways};
use crate::runtime::diagnosis::{Around, LOOKS_MAX};
use crate::runtime::disk::Disk;
use crate::runtime::lookups::Lookups;
use crate::runtime::miner::Miner;
use crate::runtime::notices::Notices;
use crate::runtime::rights::{self, Rights};
use crate::runtime::scrub::Scrubber;
use crate::runtime::{self, LOADS_MAX, Report, Runtime, roster};
use crate::status::Status;
use crate::{check, dump, folder, import, marker, migrate, refound, signer, verify};

/// Requests of clients that may wait for the loop.
const INCOMING_MAX: usize = 1_024;
/// How long clients may take to read their last answers.
const GOODBYE: Duration = Duration::from_millis(500);
/// Threads beside the loop: what may be read at a time, a search for a nonce, and one that was replaced.
const THREADS_MAX: usize = READS_MAX + VERIFICATIONS_MAX + REPLAYS_MAX + 2 * LISTS_MAX + LOOKS_MAX + LOADS_MAX + 2;

/// Name and version, as peers, the relay and `status` see it.
pub const SOFTWARE: &str = concat!("raftbankd/", env!("CARGO_PKG_VERSION"));

/// Does what the command line asks for and returns the exit code.
pub fn run(args: &Args) -> Result<u8, Failure> {
    if let Some(old) = &args.migrate {
        output::line(migrate::run(args, old)?)?;
        return Ok(0);
    }
    args.import.iter().try_for_each(|export| migrate::refuse_export(export))?;
    args.verify.iter().chain(&args.dump).try_for_each(|dir| migrate::refuse_directory(dir, &args.config))?;
    if let Some(dir) = &args.verify {
        return verify::folder(dir, args.against, args.output);
    }
    if let Some(dir) = &args.dump {
        return dump::folder(dir).map(|()| 0);
    }
    let config = Config::load(&args.config)?;
    if args.new_key {
        output::line(signer::line(&config.node.id, &signer::rotate(&config)?))?;
        return Ok(0);
    }
    if let Some(backup) = &args.restore {
        let cut = args.to_height.map(Cut::Height).or(args.to_time_ms.map(Cut::Time));
        let restored = restore::restore(&config, backup, cut, args.keys.as_deref());
        let restored = restored.map_err(|failure| failure.at("node.data_dir", &config.node.data_dir))?;
        hand_over(&config)?;
        output::line(restored.report(&config, args.output))?;
        return Ok(0);
    }
    if !args.key {
        // Before the key and the genesis file, which such a node lacks or has in the old form.
        migrate::refuse_directory(&config.node.data_dir, &args.config)?;
    }
    let keys = signer::load(&config.node.key)?;
    if args.key {
        output::line(signer::line(&config.node.id, &keys[0]))?;
        return Ok(0);
    }
    let in_data_dir = |failure: Failure| failure.at("node.data_dir", &config.node.data_dir);
    if let Some(file) = folder::join_file(args, &config, &keys[0])? {
        let bank = folder::join(&config, &file, &keys).map_err(in_data_dir)?;
        made(&config, &bank)?;
        if args.init {
            return Ok(0);
        }
    }
    let join = folder::joined(&config)?;
    let (bank, number) = match (&join, folder::kept_genesis(&config)?) {
        (Some(join), _) => (Bank::of_block(join.genesis.clone())?, Some(join.number)),
        (None, Some(bank)) => (bank, Some(SledStore::meta(&config.node.data_dir).map_err(of_store)?.number)),
        (None, None) => (Bank::load(&config.node.genesis)?, None),
    };
    if args.check_config {
        let number = number.map_or_else(|| bank.founder(&config.node.id).map(|(number, _)| number), Ok)?;
        output::text(check::report(&config, &bank, number, &ways(&config, join.as_ref())?.0))?;
        return Ok(0);
    }
    if args.init {
        folder::init(&config, &bank, &keys).map_err(in_data_dir)?;
        return made(&config, &bank);
    }
    if args.refound {
        let told = refound::refound(&config, &bank).map_err(in_data_dir)?;
        hand_over(&config)?;
        output::line(told)?;
        return Ok(0);
    }
    if let Some(export) = &args.import {
        let imported = import::import(&config, &bank, export).map_err(in_data_dir)?;
        hand_over(&config)?;
        output::line(imported.told(&config, args.output))?;
        return Ok(0);
    }
    serve(args, &config, Start { bank, join, keys })
}

/// Who a node is when it starts.
struct Start {
    bank: Bank,
    join: Option<Join>,
    keys: Vec<SignerKey>,
}

/// The relays, and the secret that the node shares with them. What the configuration does not say, the join file does.
fn ways(config: &Config, join: Option<&Join>) -> Result<(Vec<String>, Secret), Failure> {
    let path = &config.relay.secret;
    let (text, file) = match join {
        Some(join) if !folder::exists(path) => (join.secret.clone(), "the join file".to_owned()),
        _ => {
            let text = std::fs::read_to_string(path).map_err(|source| match source.kind() {
                ErrorKind::NotFound => Failure::Usage(format!("relay.secret, {}: {NO_SECRET}", path.display())),
                _ => Failure::of_setting("relay.secret", path, source),
            })?;
            (text, path.display().to_string())
        }
    };
    let secret = text.parse().map_err(|error| Failure::Usage(format!("relay.secret, {file}: {error}")))?;
    let relays = match join {
        Some(join) if config.relay.addresses.is_empty() => &join.relays,
        _ => &config.relay.addresses,
    };
    if relays.is_empty() {
        return Err(Failure::Usage("relay.addresses is empty: list one to three relays".to_owned()));
    }
    Ok((relays.clone(), secret))
}

fn made(config: &Config, bank: &Bank) -> Result<u8, Failure> {
    hand_over(config)?;
    let (dir, node) = (config.node.data_dir.display(), &config.node.id);
    output::line(format_args!("made {dir} for {node} of bank \"{}\", cluster {}", bank.name, bank.cluster_id))?;
    Ok(0)
}

/// Whoever makes the folder may be another user than the service.
fn hand_over(config: &Config) -> Result<(), Failure> {
    let dir = &config.node.data_dir;
    disk::hand_over(dir).map_err(|source| Failure::of_setting("node.data_dir", dir, source))
}

/// A node's life.
fn serve(args: &Args, config: &Config, start: Start) -> Result<u8, Failure> {
    let about = [("NODE", config.node.id.as_str())];
    let logging = log::init("raftbankd", &about, config.log.level, &config.log.dir)?;
    let data_dir = &config.node.data_dir;
    let (exit_code, reason, is_damaged) = match live(args, config, start, &logging) {
        Ok(Ended { exit_code, reason }) => (exit_code, reason, exit_code == EXIT_CORRUPT),
        Err(failure) => {
            let failure = failure.at("node.data_dir", data_dir);
            (failure.exit_code(), failure.to_string(), matches!(failure, Failure::Corrupt(_)))
        }
    };
    // No supervisor and no impatient hand starts from this folder again.
    if is_damaged && let Err(error) = marker::write(data_dir, &reason) {
        tracing::error!("cannot write the corruption flag in {}: {error}", data_dir.display());
    }
    Ok(logging.end(exit_code, &reason))
}

/// Opens the data folder and runs the node on it.
fn live(args: &Args, config: &Config, start: Start, logging: &Logging) -> Result<Ended, Failure> {
    let started = Instant::now();
    let (relays, secret) = ways(config, start.join.as_ref())?;
    let dir = &config.node.data_dir;
    marker::check(dir)?;
    let expected = Expected { cluster_id: start.bank.cluster_id, node: config.node.id.clone() };
    let mut loading = Loading::default();
    let (store, reader, opened) =
        SledStore::open_watched(dir, &expected, config.storage.limits(), |progress| loading.on(&progress))
            .map_err(of_store)?;
    greet(config, &start.bank, &reader, &opened)?;
    if let Some(note) = signer::narrow(&config.node.key) {
        tracing::warn!("{note}");
    }
    let joined = start.join.map(|join| join.members);
    let genesis = start.bank.block;
    let parts = Parts { store, reader, genesis, signers: start.keys, joined, relays, secret, opened, started };
    let (reporter, reports) = mpsc::channel(runtime::REPORTS_MAX);
    watch_signals(args, logging, reporter.clone())?;
    let executor = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(THREADS_MAX)
        .build()
        .map_err(Failure::io("cannot start the async runtime"))?;
    // A task of its own: what wakes the future that the runtime blocks on is written to a descriptor first, even on this
    // very thread, and costs another turn of it.
    let node = executor.spawn(run_node(config.clone(), parts, reporter, reports));
    let result = executor.block_on(node).unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
    executor.shutdown_background();
    result
}

/// What a run begins with.
struct Parts {
    store: SledStore,
    reader: SledReader,
    opened: Opened,
    genesis: Block,
    signers: Vec<SignerKey>,
    joined: Option<Members>,
    relays: Vec<String>,
    secret: Secret,
    started: Instant,
}

/// Puts node, threads and sockets together, and takes them apart when the node has ended.
async fn run_node(
    config: Config,
    parts: Parts,
    reporter: mpsc::Sender<Report>,
    reports: mpsc::Receiver<Report>,
) -> Result<Ended, Failure> {
    let bound = socket::bind(&config.node.socket).await.map_err(|error| match error {
        BindError::Io { path, source } => Failure::of_setting("node.socket", &path, source),
        error => Failure::Usage(format!("node.socket: {error}")),
    })?;
    let Parts { store, reader, genesis, opened, signers, joined, relays, secret, started } = parts;
    let disk = Disk::start(store).map_err(Failure::io("cannot start the store thread"))?;
    let Opened { meta, durable, applied, state, peers, .. } = opened;
    let now = runtime::now(started);
    let (node, opening) =
        Node::open(node_config(&config, &meta, signers, joined)?, durable, applied, state, peers, now);
    let driver = Driver::new(&node, opening, folder::seed()?, now);

    let hello = Hello {
        cluster_id: node.cluster().0,
        number: meta.number,
        node: config.node.id.to_string(),
        incarnation: meta.incarnation,
        software: SOFTWARE.to_owned(),
        roster: roster(node.members()),
        faults: Faults::default(),
    };
    let keys = node.decryption_keys();
    let link = |address: &String| LinkConfig::new(address, secret.clone(), keys.clone());
    let (paths, link_events) = Paths::spawn(relays.iter().map(link).collect(), hello);

    let (requests, incoming) = mpsc::channel(INCOMING_MAX);
    let user_names = Some(UserNames::new(rights::name_of));
    let cluster = Some(node.cluster().0);
    let bounds =
        ServerConfig { patience: config.timers.patience(), user_names, cluster, ..ServerConfig::new(SOFTWARE) };
    let server = socket::spawn(bound, bounds, requests);
    let (ways, rights) = (Ways { relays, secret, genesis }, Rights::new(config.node.gateways));
    let lookups =
        Lookups::start(reader.index().clone(), &reporter).map_err(Failure::io("starting the lookup threads"))?;
    let scrubber = Scrubber::start(reader.clone(), &config.node.data_dir, config.storage, reporter.clone())
        .map_err(Failure::io("starting the scrub thread"))?;
    let clients =
        Clients::new(reader.clone(), scrubber, node.state(), reporter.clone(), ways, rights, server.old_clients());
    let runtime = Runtime {
        node,
        lookups,
        tick_ms: config.timers.tick_ms,
        disk,
        loads: Arc::new(Semaphore::new(LOADS_MAX)),
        miner: Miner::default(),
        look: None,
        paths,
        link_events,
        incoming,
        clients,
        reader,
        notices: Notices::default(),
        reports,
        reporter,
        // From here on, not from the start of the process: the chain may have taken minutes to load.
        status: Status::new(Instant::now()),
        watchdog: Watchdog::from_env(),
        around: Around::new(&config.node.data_dir),
        started,
    };
    let (result, disk) = runtime.run(driver).await;
    server.shutdown(GOODBYE).await;
    match &result {
        // Whatever was promised is durable already; this writes the rest, so that the next start has less to do.
        Ok(Ended { exit_code: 0, .. }) => disk.close().map_err(of_store)?,
        // Damage or a failed disk: nothing more is written on purpose.
        _ => std::mem::forget(disk),
    }
    result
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
        seed: folder::random()?,
        tick_ms: config.timers.tick_ms,
        timers: config.timers.ticks(),
        batch_requests_max: config.batch.requests_max,
        batch_bytes_max: config.batch.bytes_max,
        incarnation: meta.incarnation,
        nonces_inline: NONCES_INLINE,
        ahead_requests_min: AHEAD_REQUESTS_MIN,
        gather_calls_min: GATHER_CALLS_MIN,
        signers,
        checkpoint_ms: config.checkpoints.interval_ms,
        software: SOFTWARE.to_owned(),
        level_max: LEVEL_MAX,
    })
}

/// Says who this is, and checks that the chain's ends are readable.
fn greet(config: &Config, bank: &Bank, reader: &SledReader, opened: &Opened) -> Result<(), Failure> {
    let tip = opened.state.tip();
    for (height, hash) in [(0, bank.cluster_id), (tip.height, tip.hash)] {
        let found = reader
            .block(height)
            .map_err(of_store)?
            .and_then(|bytes| Block::decode(&bytes).ok())
            .map(|block| block.hash());
        if found != Some(hash) {
            return Err(Failure::Corrupt(format!(
                "block {height} in {} does not have the hash {hash} that the state was built from",
                config.node.data_dir.display()
            )));
        }
    }
    tracing::info!(
        node = %config.node.id,
        bank = bank.name,
        cluster = %bank.cluster_id,
        number = opened.meta.number,
        feature_level = opened.state.level(),
        height = tip.height,
        head = %tip.hash,
        term = opened.durable.hard.term,
        beyond = opened.durable.tail.len(),
        "{SOFTWARE} starting"
    );
    for note in &opened.notes {
        tracing::warn!("{note}");
    }
    Ok(())
}

/// `SIGHUP` takes over only `[log]`. A configuration that is wrong changes nothing.
fn watch_signals(args: &Args, logging: &Logging, reporter: mpsc::Sender<Report>) -> Result<(), Failure> {
    let (path, logging) = (args.config.clone(), logging.clone());
    let reload = move || {
        let log = Config::load(&path)?.log;
        logging.reload(log.level, &log.dir)?;
        tracing::info!(level = %log.level.0, "logging reloaded");
        Ok::<_, Failure>(())
    };
    signals::watch(move |signal| match signal {
        Signal::Stop => {
            // The loop has ended if nobody listens.
            let _ = reporter.blocking_send(Report::Shutdown);
        }
        Signal::Reload => reload().unwrap_or_else(|error| tracing::error!("reload failed: {error}")),
    })
}
