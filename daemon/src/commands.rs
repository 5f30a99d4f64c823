//! Dispatches the command line: runs the node, or one of the actions that exit when they are done.

use raftbank_ledger::LEVEL_SETTINGS;
use raftbank_service::config::Settings;
use raftbank_service::{EXIT_INTERNAL, Failure, output};
use raftbank_store::SledStore;

use crate::args::Args;
use crate::config::genesis::GenesisBlock;
use crate::config::{Config, gateway, node_key, relays};
use crate::data_dir;
use crate::failure::of_store;
use crate::offline::refound::{Caller, LeaderCheck};
use crate::offline::restore;
use crate::offline::{check_config, dump, import, migrate, refound, repair, staging, survivor_report, verify};
use crate::server::{self, NodeIdentity};

/// Runs the command and returns the exit code.
pub fn run(args: &Args) -> Result<u8, Failure> {
    check_hashing()?;
    if let Some(old) = &args.migrate {
        output::line(migrate::run(args, old)?)?;
        return Ok(0);
    }
    if let Some(export) = &args.import {
        migrate::refuse_export(export)?;
    }
    for dir in args.verify.iter().chain(&args.dump) {
        migrate::refuse_directory(dir, &args.config)?;
        staging::refuse_unfinished_refound(dir)?;
    }
    if let Some(dir) = &args.verify {
        return verify::run(dir, args.against, args.output);
    }
    if let Some(dir) = &args.dump {
        return dump::run(dir).map(|()| 0);
    }
    if let Some(backup) = args.restore.as_ref().filter(|_| args.dry_run) {
        output::line(restore::drill(args, backup)?.report(args.output))?;
        return Ok(0);
    }
    let config = Config::load(&args.config)?;
    if args.new_key {
        output::line(node_key::line(&config.node.id, &node_key::rotate(&config)?))?;
        return Ok(0);
    }
    let in_data_dir = |failure: Failure| failure.at("node.data_dir", &config.node.data_dir);
    let caller = if args.recovering { Caller::Recovery } else { Caller::Operator };
    // Before anything reads the data directory, whose files are then in two places.
    if args.refound && refound::is_interrupted(&config.node.data_dir) {
        output::line(refound::resume(&config, caller).map_err(in_data_dir)?)?;
        return Ok(0);
    }
    if !args.key {
        staging::refuse_unfinished_refound(&config.node.data_dir)?;
    }
    if let Some(backup) = &args.restore {
        let restored = restore::restore(args, &config, backup).map_err(in_data_dir)?;
        output::line(restored.report(&config, args.output, caller))?;
        return Ok(0);
    }
    if args.repair {
        repair::require_data(&config)?;
    }
    if !args.key {
        // Checked before the key and the genesis file, which a node of format 3 lacks or has in the old form.
        migrate::refuse_directory(&config.node.data_dir, &args.config)?;
    }
    if !(args.key || args.check_config || args.rejoin || args.join.is_some() || args.import.is_some()) {
        staging::refuse_unfinished(&config.node.data_dir)?;
    }
    let keys = node_key::load(&config.node.key)?;
    if args.key {
        output::line(node_key::line(&config.node.id, &keys[0]))?;
        return Ok(0);
    }
    if let Some(file) = data_dir::join_file(args, &config, &keys[0])? {
        let genesis = data_dir::join(&config, &file, &keys, args.from.as_deref()).map_err(in_data_dir)?;
        report_created(&config, &genesis)?;
        let has_settings = data_dir::joined(&config)?.is_some_and(|join| join.level >= LEVEL_SETTINGS);
        if args.init && has_settings && !args.keep_gateway_config {
            gateway::enable_cluster_tokens(&args.config);
        }
        if args.init {
            return Ok(0);
        }
    }
    let join = data_dir::joined(&config)?;
    let (genesis, number) = match (&join, data_dir::kept_genesis(&config)?) {
        (Some(join), _) => (GenesisBlock::of_block(join.genesis.clone())?, Some(join.number)),
        (None, Some(genesis)) => (genesis, Some(SledStore::meta(&config.node.data_dir).map_err(of_store)?.number)),
        (None, None) => (GenesisBlock::load(&config.node.genesis)?, None),
    };
    if args.check_config {
        // Only a warning, because an existing ledger must keep opening.
        if let Err(why) = genesis.check_time(&config.node.genesis) {
            output::note(format_args!("warning: {why}"));
        }
        check_config::check_paths(&config)?;
        let number = number.map_or_else(|| genesis.founder(&config.node.id).map(|(number, _)| number), Ok)?;
        output::text(check_config::report(&config, &genesis, number, &relays::resolve(&config, join.as_ref())?.0))?;
        return Ok(0);
    }
    if args.init {
        genesis
            .check_time(&config.node.genesis)
            .map_err(|why| Failure::Usage(format!("{why}. Nothing was created")))?;
        data_dir::init(&config, &genesis, &keys).map_err(in_data_dir)?;
        return report_created(&config, &genesis);
    }
    if args.repair {
        output::line(repair::run(&config, &genesis).map_err(in_data_dir)?)?;
        return Ok(0);
    }
    if args.survivor_report {
        let report = survivor_report::run(&config, &genesis, &keys).map_err(in_data_dir)?;
        output::line(serde_json::json!(report))?;
        return Ok(0);
    }
    if args.refound {
        let check = if args.force { LeaderCheck::Skip } else { LeaderCheck::Probe(&keys) };
        output::line(refound::refound(&config, &genesis, check, caller).map_err(in_data_dir)?)?;
        return Ok(0);
    }
    if let Some(export) = &args.import {
        let imported = import::import(&config, &genesis, export).map_err(in_data_dir)?;
        output::line(imported.report(&config, args.output))?;
        return Ok(0);
    }
    server::serve(args, &config, NodeIdentity { genesis, join, keys })
}

/// With wrong hashes, a node would flag sound data as corrupt, or write blocks that no other machine accepts.
fn check_hashing() -> Result<(), Failure> {
    raftbank_ledger::check_hashing().map_err(|fault| Failure::Other {
        exit_code: EXIT_INTERNAL,
        text: format!(
            "self-test failed: {fault}. The CPU or this build is faulty, and no data was opened. Reinstall raftbankd \
             or use another machine, and report this with the CPU's model"
        ),
    })
}

fn report_created(config: &Config, genesis: &GenesisBlock) -> Result<u8, Failure> {
    let dir = config.node.data_dir.display();
    let node = &config.node.id;
    output::line(format_args!(
        "Created the data directory {dir} for node {node} of \"{}\", cluster {}",
        genesis.name, genesis.cluster_id
    ))?;
    Ok(0)
}
