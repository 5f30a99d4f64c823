//! The lifecycle of a running node: opens the data directory, handles signals, runs the [runtime](crate::runtime) and
//! turns its end into an exit code.
//!
//! A node that stops on corruption leaves the corruption flag, and does not start again while it is set.

mod assemble;
mod loading;

use std::time::Instant;

use raftbank_ledger::Block;
use raftbank_node::driver::NodeExit;
use raftbank_proofs::{Join, SignerKey};
use raftbank_service::config::Settings;
use raftbank_service::log::{self, Logging};
use raftbank_service::signals::{self, Signal};
use raftbank_service::{EXIT_CORRUPT, Failure};
use raftbank_store::{Expected, Opened, Reader, SledReader, SledStore};
use tokio::sync::mpsc;

use self::assemble::{NodeParts, THREADS_MAX, run_node};
use self::loading::StartupProgress;
use crate::SOFTWARE;
use crate::args::Args;
use crate::config::genesis::GenesisBlock;
use crate::config::{Config, node_key, relays};
use crate::data_dir::corruption_flag;
use crate::failure::of_store;
use crate::runtime::{WORKER_EVENTS_MAX, WorkerEvent, story};

/// The node's identity and credentials.
pub struct NodeIdentity {
    pub genesis: GenesisBlock,
    pub join: Option<Join>,
    pub keys: Vec<SignerKey>,
}

/// Runs the node until it stops, and returns the exit code.
pub fn serve(args: &Args, config: &Config, start: NodeIdentity) -> Result<u8, Failure> {
    let about = [("NODE", config.node.id.as_str())];
    // Whoever asks for debug lines wants to see them.
    let is_brief = config.log.blocks && config.log.level.0 <= tracing::Level::INFO;
    let style = if is_brief { log::Style::Brief } else { log::Style::Full };
    let logging = log::init("raftbankd", &about, config.log.level, &config.log.dir, style)?;
    let data_dir = &config.node.data_dir;
    let (exit_code, reason, is_corrupt) = match open_and_run(args, config, start, &logging) {
        Ok(NodeExit { exit_code, reason }) => (exit_code, reason, exit_code == EXIT_CORRUPT),
        Err(failure) => {
            let failure = failure.at("node.data_dir", data_dir);
            (failure.exit_code(), failure.to_string(), matches!(failure, Failure::Corrupt(_)))
        }
    };
    // Keeps both a supervisor and an operator from restarting on this directory.
    if is_corrupt && let Err(error) = corruption_flag::write(data_dir, &reason) {
        tracing::error!("cannot write the corruption flag in {}: {error}", data_dir.display());
    }
    Ok(logging.end(exit_code, &reason))
}

/// Opens the data directory and runs the node on it.
fn open_and_run(args: &Args, config: &Config, start: NodeIdentity, logging: &Logging) -> Result<NodeExit, Failure> {
    let started = Instant::now();
    let (relays, secret) = relays::resolve(config, start.join.as_ref())?;
    let relays = relays::with_origins(relays, config, &args.config);
    let dir = &config.node.data_dir;
    corruption_flag::check(dir)?;
    let expected = Expected { cluster_id: start.genesis.cluster_id, node: config.node.id.clone() };
    let mut loading = StartupProgress::default();
    let (store, reader, opened) =
        SledStore::open_watched(dir, &expected, config.storage.limits(), |progress| loading.report(&progress))
            .map_err(of_store)?;
    announce(config, &start.genesis, &reader, &opened)?;
    if let Some(note) = node_key::restrict_mode(&config.node.key) {
        tracing::warn!("{note}");
    }
    if let Err(warning) = raftbank_member::history::record(&config.node, start.genesis.cluster_id, start.join.as_ref())
    {
        tracing::warn!("{warning}");
    }
    let joined = start.join.map(|join| join.members);
    let genesis = start.genesis.block;
    let (to_loop, worker_events) = mpsc::channel(WORKER_EVENTS_MAX);
    watch_signals(args, logging, to_loop.clone())?;
    let signers = start.keys;
    let logging = logging.clone();
    let parts = NodeParts { store, reader, genesis, signers, joined, relays, secret, opened, started, logging };
    let executor = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(THREADS_MAX)
        .build()
        .map_err(Failure::io("cannot start the async runtime"))?;
    // Spawned as a task: waking the future in `block_on` writes to a descriptor, even from this thread, and costs an
    // extra turn of the runtime.
    let node = executor.spawn(run_node(config.clone(), parts, to_loop, worker_events));
    let result = executor.block_on(node).unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
    executor.shutdown_background();
    result
}

/// Checks that the first and last blocks are readable, and logs the node's identity.
fn announce(config: &Config, genesis: &GenesisBlock, reader: &SledReader, opened: &Opened) -> Result<(), Failure> {
    let tip = opened.state.tip();
    for (height, hash) in [(0, genesis.cluster_id), (tip.height, tip.hash)] {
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
        bank = genesis.name,
        cluster = %genesis.cluster_id,
        number = opened.meta.number,
        feature_level = opened.state.level(),
        height = tip.height,
        head = %tip.hash,
        term = opened.durable.hard.term,
        beyond = opened.durable.tail.len(),
        "{SOFTWARE} starting"
    );
    if config.log.blocks {
        let head = story::short(tip.hash);
        tracing::info!(name: log::STORY, "{} starts at block {}  {head}", config.node.id, tip.height);
    }
    for note in &opened.notes {
        tracing::warn!("{note}");
    }
    Ok(())
}

/// `SIGHUP` reloads only `[log]`. An invalid configuration changes nothing.
fn watch_signals(args: &Args, logging: &Logging, to_loop: mpsc::Sender<WorkerEvent>) -> Result<(), Failure> {
    let path = args.config.clone();
    let logging = logging.clone();
    let reload = move || {
        let log = Config::load(&path)?.log;
        logging.reload(log.level, &log.dir)?;
        tracing::info!(level = %log.level.0, "logging reloaded");
        Ok::<_, Failure>(())
    };
    signals::watch(move |signal| match signal {
        Signal::Stop => {
            // The receiver is gone once the loop has ended.
            let _ = to_loop.blocking_send(WorkerEvent::Shutdown);
        }
        Signal::Reload => reload().unwrap_or_else(|error| tracing::error!("reload failed: {error}")),
    })
}
