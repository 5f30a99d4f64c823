//! Dispatches the command line: runs the node, or one of the actions that exit when they are done.
//!
//! The parser admits at most one action. The actions are dispatched in three stages, so that each loads only what it
//! needs: first those that work on a path, then those that need the configuration, then those that need the ledger.

use std::fmt::Display;
use std::path::Path;

use raftbank_ledger::MemberNumber;
use raftbank_member::job::{Job, Made, Source};
use raftbank_proofs::Join;
use raftbank_service::config::Settings;
use raftbank_service::{EXIT_INTERNAL, Failure, output};
use raftbank_store::SledStore;

use crate::args::{Args, Output};
use crate::config::genesis::GenesisBlock;
use crate::config::{Config, node_key, relays};
use crate::data_dir;
use crate::failure::of_store;
use crate::offline::create::{self, Caller, admission};
use crate::offline::{check_config, dump, import, migrate, refound, repair, restore, scratch, survivor_report, verify};
use crate::server::{self, NodeIdentity};

/// Runs the command and returns the exit code.
pub fn run(args: &Args) -> Result<u8, Failure> {
    if makes_temporary_copies(args) {
        scratch::remove_on_signal()?;
    }
    check_hashing()?;
    if let Some(old) = args.migrate.as_ref().filter(|_| args.inspect) {
        return print_result(migrate::inspect(args, old)?);
    }
    if let Some(dir) = &args.verify {
        check_readable(args, dir)?;
        return verify::run(dir, args.against, args.output);
    }
    if let Some(dir) = &args.dump {
        check_readable(args, dir)?;
        return dump::run(dir).map(|()| 0);
    }
    if let Some(backup) = args.restore.as_ref().filter(|_| args.dry_run) {
        return print_result(restore::drill(args, backup)?.report(args.output));
    }
    if let Some(export) = &args.import {
        migrate::refuse_export(export)?;
    }
    let config = &Config::load(&args.config)?;
    if args.new_key {
        return print_result(node_key::line(&config.node.id, &node_key::rotate(config)?));
    }
    if args.key {
        return print_result(node_key::line(&config.node.id, &node_key::load_newest(&config.node.key)?));
    }
    match make_member(args, config)? {
        Some(_) if args.job => Ok(0),
        Some(made) if args.output == Output::Json => print_result(made.json),
        Some(made) => print_result(made.text),
        None => run_as_member(args, config),
    }
}

/// Runs the action if it is one that makes a data directory.
fn make_member(args: &Args, config: &Config) -> Result<Option<Made>, Failure> {
    let dir = &config.node.data_dir;
    let caller = if args.job { Caller::Bankctl } else { Caller::Operator };
    let source = match args {
        Args { migrate: Some(old), .. } => return migrate::run(args, config, old).map(Some),
        Args { restore: Some(_), .. } => Source::Backup,
        Args { import: Some(_), .. } => Source::Export,
        Args { join: Some(_), .. } => Source::Invitation,
        Args { init: true, .. } => Source::Genesis,
        Args { refound: true, .. } => Source::OwnData,
        Args { job: true, .. } => Job::read(dir).ok().flatten().map_or(Source::OwnData, |job| job.source),
        _ => return Ok(None),
    };
    if !args.job {
        migrate::refuse_directory(dir, &args.config)?;
    }
    let inputs: Vec<&Path> = [&args.restore, &args.import, &args.from].into_iter().flatten().map(|it| &**it).collect();
    let keys = || node_key::load(&config.node.key);
    let made = create::member(config, source, caller, &inputs, |staging| {
        let new = &staging.new_dir();
        match args {
            Args { restore: Some(backup), .. } => restore::take(args, config, backup, new),
            Args { import: Some(export), force, .. } => import::take(config, export, new, *force),
            Args { join: Some(file), from, .. } => admission::join(config, file, &keys()?, from.as_deref(), new),
            Args { init: true, .. } => {
                let keys = keys()?;
                admission::found(config, &GenesisBlock::load(&config.node.genesis)?, &keys, new)
            }
            Args { refound: true, force, .. } => {
                let keys = keys()?;
                let (genesis, _) = load_genesis(config, data_dir::joined(config)?.as_ref())?;
                refound::take(config, &genesis, (!force).then_some(&keys[..]), caller, staging)
            }
            _ => Err(Failure::Usage("--job alone only finishes a job whose files are moving".to_owned())),
        }
    });
    made.map(Some)
}

/// Runs the node, or one of the actions that need to know which ledger it belongs to.
fn run_as_member(args: &Args, config: &Config) -> Result<u8, Failure> {
    let dir = &config.node.data_dir;
    // This comes before the key and the genesis file, which a node of format 3 lacks or has in the old form.
    migrate::refuse_directory(dir, &args.config)?;
    if !args.check_config {
        create::refuse_unfinished(dir)?;
    }
    if args.repair {
        repair::require_data(config)?;
    }
    let keys = node_key::load(&config.node.key)?;
    let join = data_dir::joined(config)?;
    let (genesis, number) = load_genesis(config, join.as_ref())?;
    let in_data_dir = |failure: Failure| failure.at("node.data_dir", dir);
    if args.check_config {
        return report_config(args, config, &genesis, number, join.as_ref());
    }
    if args.repair {
        return print_result(repair::run(config, &genesis).map_err(in_data_dir)?);
    }
    if args.survivor_report {
        return print_result(serde_json::json!(survivor_report::run(config, &genesis, &keys).map_err(in_data_dir)?));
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
    create::refuse_unfinished(dir)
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
    args: &Args,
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
    if args.output == Output::Json {
        let cluster_id = genesis.cluster_id.to_string();
        return print_result(serde_json::json!({ "name": genesis.name, "cluster_id": cluster_id, "number": number }));
    }
    output::text(check_config::report(config, genesis, number, &addresses))?;
    Ok(0)
}

/// Prints the result of an action that has succeeded, and returns its exit code.
fn print_result(result: impl Display) -> Result<u8, Failure> {
    output::line(result)?;
    Ok(0)
}
