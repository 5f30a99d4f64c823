//! `--import`: takes the chain from a complete export.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use raftbank_ledger::{Genesis, Members, Tip};
use raftbank_os::time::utc_seconds;
use raftbank_proofs::{Export, ExportError, ProofError};
use raftbank_service::Failure;

use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir;
use crate::failure::invalid;
use crate::offline::chain_writer::ChainWriter;
use crate::offline::create::Taken;
use crate::offline::progress::ProgressLine;

/// Executes the export into the directory `new`.
pub fn take(config: &Config, export: &Path, new: &Path, force: bool) -> Result<Taken, Failure> {
    let file = File::open(export).map_err(|error| Failure::Usage(format!("{}: {error}", export.display())))?;
    let writer = replay(config, new, Export::new(BufReader::new(file)))?;
    if !force {
        refuse_further_voter(config, writer.state().members())?;
    }
    let Tip { height, hash, time_ms, .. } = writer.state().tip();
    let log_root = writer.state().log().root().to_string();
    let json = serde_json::json!({ "schema": 1, "height": height, "head": hash.to_string(), "log_root": log_root });
    let dir = config.node.data_dir.display();
    let text = format!(
        "imported {dir} up to block {height}, made at {}\nthat block has the hash {hash}",
        utc_seconds(*time_ms)
    );
    Ok(Taken { writer: Some(writer), text, json, ..Taken::default() })
}

/// Each import makes a ledger of its own, and no machine can see the others' imports. So only one of the old voters may
/// import unasked, or the same command on every member would let each balance be spent once on each.
fn refuse_further_voter(config: &Config, members: &Members) -> Result<(), Failure> {
    let own = &config.node.id;
    let mut voters = members.voters().map(|(_, voter)| &voter.name);
    let Some(first) = voters.next() else { return Ok(()) };
    if voters.all(|voter| voter != own) {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "nothing was imported, because an import on several members forks the ledger. Import only on {first}, and add \
         {own} with bankctl cluster add. If no other machine imports this ledger, add --force"
    )))
}

/// Executes all blocks into a new data directory.
fn replay(config: &Config, dir: &Path, mut blocks: Export<BufReader<File>>) -> Result<ChainWriter, Failure> {
    let first = blocks.next().ok_or_else(|| Failure::Usage("the export is empty".to_owned()))?.map_err(unreadable)?;
    if first.header.height != 0 {
        return Err(Failure::Usage(format!(
            "the export is incomplete: it starts with block {}, but an import needs every block from 0 on",
            first.header.height
        )));
    }
    if let Err(violation) = Genesis::from_block(&first) {
        return Err(invalid(&violation, format!("the export cannot be imported: block 0: {violation}")));
    }
    let genesis = GenesisBlock::of_block(first)?;
    let mut writer = ChainWriter::create(dir, config, &genesis)?;
    data_dir::keep_genesis(dir, &genesis.block)?;
    let mut progress = ProgressLine::new("imported", None);
    loop {
        // An export of 0.4.0 lacks each block's movement root. The reader then has the block executed, and takes the
        // root from the violation that this causes.
        let mut store_failure = None;
        let next = blocks.next_with(|block| match writer.violation(block) {
            Ok(violation) => violation,
            Err(failure) => {
                store_failure = Some(failure);
                None
            }
        });
        if let Some(failure) = store_failure {
            return Err(failure);
        }
        let Some(block) = next else { break };
        let block = block.map_err(unreadable)?;
        writer.append(&block).map_err(|failure| match failure {
            Failure::Corrupt(why) => Failure::Corrupt(format!("the export is not a valid chain: {why}")),
            other => other,
        })?;
        progress.set(block.header.height);
    }
    Ok(writer)
}

fn unreadable(error: ExportError) -> Failure {
    match error {
        ExportError::Io(error) => Failure::io("reading the export")(error),
        // An export of format 3 needs `--migrate` instead, which this error says.
        ExportError::Line { error: why @ ProofError::Format3, .. } => Failure::Usage(format!("the export was {why}")),
        ExportError::Line { error: ref why, .. } if why.is_newer() => Failure::Usage(format!("the export, {error}")),
        ExportError::Line { .. } => Failure::Corrupt(format!("the export is not a valid chain: {error}")),
    }
}

#[cfg(test)]
pub(crate) mod tests;
