//! Dispatches the command line: runs the node, or one of the actions that exit when they are done.
//!
//! The parser admits at most one action. The actions are dispatched in three stages, so that each loads only what it
//! needs: first those that work on a path, then those that need the configuration, then those that need the ledger.

use std::fmt::Display;
use std::path::Path;

use raftbank_ledger::MemberNumber;
use raftbank_proofs::{Join, SignerKey};
use raftbank_service::config::Settings;
use raftbank_service::{EXIT_INTERNAL, Failure, output};
use raftbank_store::SledStore;

use crate::args::Args;
use crate::config::genesis::GenesisBlock;
use crate::config::{Config, node_key, relays};
use crate::data_dir;
use crate::failure::of_store;
use crate::offline::refound::{Caller, LeaderCheck};
use crate::offline::{
    check_config, dump, import, migrate, refound, repair, restore, scratch, staging, survivor_report, verify,
};
use crate::server::{self, NodeIdentity};

/// Runs the command and returns the exit code.
pub fn run(args: &Args) -> Result<u8, Failure> {
    if makes_temporary_copies(args) {
        scratch::remove_on_signal()?;
    }
    check_hashing()?;
    if let Some(old) = &args.migrate {
        return print_result(migrate::run(args, old)?);
    }
    if let Some(dir) = &args.verify {
        check_readable(args, dir)?;
        return verify::run(dir, args.against, args.output);
    }
    if let Some(dir) = &args.dump {
        check_readable(args, dir)?;
        dump::run(dir)?;
        return Ok(0);
    }
    if let Some(backup) = &args.restore
        && args.dry_run
    {
        return print_result(restore::drill(args, backup)?.report(args.output));
    }
    if let Some(export) = &args.import {
        migrate::refuse_export(export)?;
    }
    run_with_config(args, &Config::load(&args.config)?)
}

/// Runs the actions that need the configuration, but not the genesis block.
fn run_with_config(args: &Args, config: &Config) -> Result<u8, Failure> {
    if args.new_key {
        return print_result(node_key::line(&config.node.id, &node_key::rotate(config)?));
    }
    if args.key {
        return print_result(node_key::line(&config.node.id, &node_key::load_newest(&config.node.key)?));
    }
    // This comes before anything reads the data directory, whose files are then in two places.
    if args.refound && refound::is_interrupted(&config.node.data_dir) {
        return print_result(refound::resume(config, caller(args)).map_err(in_data_dir(config))?);
    }
    staging::refuse_unfinished_refound(&config.node.data_dir)?;
    if let Some(backup) = &args.restore {
        let restored = restore::restore(args, config, backup).map_err(in_data_dir(config))?;
        return print_result(restored.report(config, args.output, caller(args)));
    }
    if let Some(export) = &args.import {
        migrate::refuse_directory(&config.node.data_dir, &args.config)?;
        let imported = import::import(config, export).map_err(in_data_dir(config))?;
        return print_result(imported.report(config, args.output));
    }
    // This comes before the key and the genesis file, which a node of format 3 lacks or has in the old form.
    check_data_dir(args, config)?;
    let keys = node_key::load(&config.node.key)?;
    if let Some(file) = data_dir::join_file(args, config, &keys[0])? {
        init_from_join_file(args, config, &file, &keys)?;
        if args.init {
            return Ok(0);
        }
    }
    run_as_member(args, config, keys)
}

/// Runs the node, or one of the actions that need to know which ledger it belongs to.
fn run_as_member(args: &Args, config: &Config, keys: Vec<SignerKey>) -> Result<u8, Failure> {
    let join = data_dir::joined(config)?;
    let (genesis, number) = load_genesis(config, join.as_ref())?;
    if args.check_config {
        return report_config(config, &genesis, number, join.as_ref());
    }
    if args.init {
        return init_from_genesis(config, &genesis, &keys);
    }
    if args.repair {
        return print_result(repair::run(config, &genesis).map_err(in_data_dir(config))?);
    }
    if args.survivor_report {
        let report = survivor_report::run(config, &genesis, &keys).map_err(in_data_dir(config))?;
        return print_result(serde_json::json!(report));
    }
    if args.refound {
        let check = if args.force { LeaderCheck::Skip } else { LeaderCheck::Probe(&keys) };
        return print_result(refound::refound(config, &genesis, check, caller(args)).map_err(in_data_dir(config))?);
    }
    server::serve(args, config, NodeIdentity { genesis, join, keys })
}

fn makes_temporary_copies(args: &Args) -> bool {
    let reads_a_path = [&args.verify, &args.dump, &args.migrate, &args.restore].iter().any(|path| path.is_some());
    reads_a_path || args.refound || args.survivor_report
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

/// Refuses a directory that `--verify` and `--dump` would misread.
fn check_readable(args: &Args, dir: &Path) -> Result<(), Failure> {
    migrate::refuse_directory(dir, &args.config)?;
    staging::refuse_unfinished_refound(dir)
}

/// Refuses a data directory that the action cannot work with.
fn check_data_dir(args: &Args, config: &Config) -> Result<(), Failure> {
    if args.repair {
        repair::require_data(config)?;
    }
    migrate::refuse_directory(&config.node.data_dir, &args.config)?;
    let accepts_unfinished = args.check_config || args.rejoin || args.join.is_some();
    if !accepts_unfinished {
        staging::refuse_unfinished(&config.node.data_dir)?;
    }
    Ok(())
}

/// Returns the genesis block, and this node's member number unless the block comes from the genesis file.
fn load_genesis(config: &Config, join: Option<&Join>) -> Result<(GenesisBlock, Option<MemberNumber>), Failure> {
    match (join, data_dir::kept_genesis(config)?) {
        (Some(join), _) => Ok((GenesisBlock::of_block(join.genesis.clone())?, Some(join.number))),
        (None, Some(genesis)) => {
            let meta = SledStore::meta(&config.node.data_dir).map_err(of_store)?;
            Ok((genesis, Some(meta.number)))
        }
        (None, None) => Ok((GenesisBlock::load(&config.node.genesis)?, None)),
    }
}

/// Runs `--check-config`.
fn report_config(
    config: &Config,
    genesis: &GenesisBlock,
    number: Option<MemberNumber>,
    join: Option<&Join>,
) -> Result<u8, Failure> {
    // This is only a warning, because an existing ledger must keep opening.
    if let Err(why) = genesis.check_time(&config.node.genesis) {
        output::note(format_args!("warning: {why}"));
    }
    check_config::check_paths(config)?;
    let number = match number {
        Some(number) => number,
        None => genesis.founder(&config.node.id).map(|(number, _key)| number)?,
    };
    let (addresses, _secret) = relays::resolve(config, join)?;
    output::text(check_config::report(config, genesis, number, &addresses))?;
    Ok(0)
}

fn init_from_genesis(config: &Config, genesis: &GenesisBlock, keys: &[SignerKey]) -> Result<u8, Failure> {
    genesis.check_time(&config.node.genesis).map_err(|why| Failure::Usage(format!("{why}. Nothing was created")))?;
    data_dir::init(config, genesis, keys).map_err(in_data_dir(config))?;
    report_created(config, genesis)?;
    Ok(0)
}

fn init_from_join_file(args: &Args, config: &Config, file: &Path, keys: &[SignerKey]) -> Result<(), Failure> {
    let genesis = data_dir::join(config, file, keys, args.from.as_deref()).map_err(in_data_dir(config))?;
    report_created(config, &genesis)?;
    Ok(())
}

fn caller(args: &Args) -> Caller {
    if args.recovering { Caller::Recovery } else { Caller::Operator }
}

/// Attributes a failure to the setting `node.data_dir`.
fn in_data_dir(config: &Config) -> impl Fn(Failure) -> Failure {
    |failure| failure.at("node.data_dir", &config.node.data_dir)
}

/// Prints the result of an action that has succeeded, and returns its exit code.
fn print_result(result: impl Display) -> Result<u8, Failure> {
    output::line(result)?;
    Ok(0)
}

fn report_created(config: &Config, genesis: &GenesisBlock) -> Result<(), Failure> {
    let dir = config.node.data_dir.display();
    let node = &config.node.id;
    // After a recovery, the cluster id is no longer the hash of block 0.
    let cluster =
        data_dir::joined(config)?.map_or(genesis.cluster_id, |join| join.members.identity(genesis.cluster_id));
    output::line(format_args!(
        "Created the data directory {dir} for node {node} of \"{}\", cluster {cluster}",
        genesis.name
    ))?;
    Ok(())
}
