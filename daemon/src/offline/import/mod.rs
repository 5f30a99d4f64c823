//! `--import`: creates a node's data directory from a complete export of a chain.

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use raftbank_ledger::{Genesis, State};
use raftbank_proofs::{Export, ExportError, ProofError};
use raftbank_service::Failure;

use crate::args::Output;
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::offline::chain_writer::ChainWriter;
use crate::offline::progress::ProgressLine;
use crate::offline::staging;

/// The result of an import.
#[derive(Debug)]
pub struct Imported {
    /// Height of the last block.
    pub height: u64,
    /// The state after it.
    pub state: State,
}

impl Imported {
    /// Renders the result for `--output`.
    pub fn report(&self, config: &Config, output: Output) -> String {
        let dir = config.node.data_dir.display();
        let node = &config.node.id;
        let state = &self.state;
        let height = self.height;
        let head = state.tip().hash;
        match output {
            Output::Table => {
                format!("Created the data directory {dir} for node {node} at height {height}, head {head}")
            }
            Output::Json => serde_json::json!({
                "schema": 1, "data_dir": dir.to_string(), "node": node, "height": height, "head": head.to_string(),
                "log_root": state.log().root().to_string(), "cluster": state.cluster_id().to_string(),
            })
            .to_string(),
        }
    }
}

/// Creates the node's data directory from an export.
pub fn import(config: &Config, genesis: &GenesisBlock, export: &Path) -> Result<Imported, Failure> {
    staging::check_outside(&config.node.data_dir, "importing", export)?;
    staging::create(&config.node.data_dir, "importing", |staged| {
        let file = File::open(export).map_err(|error| Failure::Usage(format!("{}: {error}", export.display())))?;
        fill(config, genesis, staged, Export::new(BufReader::new(file)))
    })
}

fn fill(
    config: &Config,
    genesis: &GenesisBlock,
    dir: &Path,
    mut blocks: Export<BufReader<File>>,
) -> Result<Imported, Failure> {
    let first = blocks.next().ok_or_else(|| Failure::Usage("the export is empty".to_owned()))?.map_err(unreadable)?;
    if let Err(violation) = Genesis::from_block(&first)
        && violation.is_newer()
    {
        return Err(Failure::Usage(format!("the export cannot be imported: block 0: {violation}")));
    }
    if first != genesis.block {
        return Err(Failure::Usage(format!(
            "the export is from a different ledger: it starts with block {} and hash {}, but the genesis file \
             yields {}",
            first.header.height,
            first.hash(),
            genesis.cluster_id
        )));
    }
    let mut writer = ChainWriter::create(dir, config, genesis)?;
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
    let (number, _) = writer.state().members().named(&config.node.id).ok_or_else(|| {
        Failure::Usage(format!(
            "node.id = \"{}\" is not a member of the cluster as of the last exported block",
            config.node.id
        ))
    })?;
    let state = writer.finish(number)?;
    Ok(Imported { height: state.tip().height, state })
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
