//! `--migrate`: re-executes a ledger of format 3 into a new chain. See `docs/guide/migration.md`.
//!
//! Block 0 now holds the members' keys, so no hash can stay the same. The old chain is read twice: the `survey`
//! verifies its hashes and finds its head, which goes into the new genesis, and the `replay` executes it under
//! today's rules.

mod directory;
mod genesis;
mod names;
mod parameters;
mod peers;
mod replay;
mod report;
mod setup;
mod source;
mod survey;

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use raftbank_member::data_dir::is_format3;
use raftbank_member::job::{self, Made};
use raftbank_os::file::read_prefix;
use raftbank_proofs::{CHECKPOINT_BYTES_MAX, Checkpoint, Export, ExportError, Head, ProofError, normalize, read_limit};
use raftbank_service::{Failure, output};

use self::report::{MigrationReport, REPORT_NAME};
use self::source::{Scratch, Source};
use self::survey::ChainSummary;
use crate::args::Args;
use crate::config::{Config, node_key};
use crate::data_dir;
use crate::offline::chain_writer::ChainWriter;
use crate::offline::create::staging::Staging;
use crate::offline::create::{self, Caller, Taken, earlier_use};

/// Verifies the hashes of `old`, a data directory or an export, and says where it ends.
pub fn inspect(args: &Args, old: &Path) -> Result<String, Failure> {
    let checkpoint = args.checkpoint.as_deref().map(read_checkpoint).transpose()?;
    let scratch = Scratch::temporary()?;
    let source = Source::open(old, &scratch)?;
    Ok(report::inspection(&ChainSummary::of(&source, checkpoint.as_ref())?, args.output))
}

/// Migrates `old`.
pub fn run(args: &Args, config: &Config, old: &Path) -> Result<Made, Failure> {
    let checkpoint = args.checkpoint.as_deref().map(read_checkpoint).transpose()?;
    let dir = &config.node.data_dir;
    if dir.join(REPORT_NAME).exists() && create::refuse_unfinished(dir).is_ok() {
        return Err(Failure::Usage(format!(
            "{} is not empty: it holds a finished migration, and any payments made since. Start the node",
            dir.display()
        )));
    }
    setup::check_target(config, &args.config, old)?;
    create::member(config, job::Source::Format3, Caller::Operator, &[old], |staging| {
        let mut created = Vec::new();
        take(config, old, checkpoint.as_ref(), staging, &mut created).inspect_err(|_| setup::remove(&created))
    })
}

/// Fails with the commands that migrate `dir` if it has format 3.
pub fn refuse_directory(dir: &Path, config_file: &Path) -> Result<(), Failure> {
    if !is_format3(dir) {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "{} has format 3 and must be migrated; it was not modified. On the member with the most \
         recent log, run `{}`. On the others, move the directory aside and join that member (migration.md)",
        dir.display(),
        setup::move_and_migrate_command(dir, config_file)
    )))
}

/// Fails with the command that migrates `export` if it has format 3. Reads only regular files.
pub fn refuse_export(export: &Path) -> Result<(), Failure> {
    if !export.is_file() {
        return Ok(());
    }
    let Ok(file) = File::open(export) else { return Ok(()) };
    match Export::new(BufReader::new(file)).next() {
        Some(Err(ExportError::Line { error: error @ ProofError::Format3, .. })) => {
            Err(Failure::Usage(format!("{}: {error}", export.display())))
        }
        _ => Ok(()),
    }
}

/// Lists in `created` the files that it creates outside the data directory.
fn take(
    config: &Config,
    old: &Path,
    checkpoint: Option<&Head>,
    staging: &Staging,
    created: &mut Vec<PathBuf>,
) -> Result<Taken, Failure> {
    let staged = &staging.new_dir();
    let scratch = Scratch::at(staging.scratch())?;
    let source = Source::open(old, &scratch)?;
    let survey = ChainSummary::of(&source, checkpoint)?;
    let comparison = peers::compare(&source, &survey, &scratch)?;
    let key = setup::credentials(config, created)?;
    let renames = survey.names.renames();
    let genesis = genesis::convert(&survey, &renames, &config.node.id, node_key::public(&key))?;
    // With the same key, a second migration has the first one's cluster id, but none of its later payments.
    let earlier_use = earlier_use::find(config, None, genesis.cluster_id, 1, &key)?;
    if earlier_use.is_some() {
        return Ok(Taken { earlier_use, ..Taken::default() });
    }

    let mut writer = ChainWriter::create(staged, config, &genesis)?;
    replay::replay(&source, &survey, &renames, &mut writer)?;
    let state = writer.finish(1)?;
    data_dir::keep_genesis(staged, &genesis.block)?;
    let report = MigrationReport::new(config, &state, survey, comparison, renames, created.clone());
    data_dir::write_new(staged, REPORT_NAME, format!("{:#}\n", report.json()).as_bytes())?;
    if let Some(warning) = report.warning() {
        output::note(format_args!("raftbankd: warning: {warning}"));
    }
    Ok(Taken { text: report.table(), json: report.json(), ..Taken::default() })
}

fn read_checkpoint(path: &Path) -> Result<Head, Failure> {
    let usage = |why: String| Failure::Usage(format!("--checkpoint {}: {why}", path.display()));
    let read = read_prefix(path, read_limit(CHECKPOINT_BYTES_MAX));
    let bytes = read.map_err(|error| Failure::unreadable(path, error, usage))?;
    let checkpoint = normalize(&bytes, CHECKPOINT_BYTES_MAX).and_then(|text| Checkpoint::parse(&text));
    Ok(checkpoint.map_err(|error| usage(error.to_string()))?.head)
}
