//! `--import`: creates a node's data directory from a complete export of a chain. As after a restore, the node is the
//! only member of a cluster with a [new identity](super::takeover).

use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use raftbank_ledger::{Genesis, Hash, Tip};
use raftbank_os::time::utc_seconds;
use raftbank_proofs::{Export, ExportError, ProofError};
use raftbank_service::Failure;

use crate::args::Output;
use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir;
use crate::failure::invalid;
use crate::offline::chain_writer::ChainWriter;
use crate::offline::progress::ProgressLine;
use crate::offline::staging;
use crate::offline::takeover::{NewCluster, Takeover, next_steps};

/// The result of an import.
#[derive(Debug)]
pub struct Imported {
    /// The last block of the export. The block after it gives the cluster its new identity.
    tip: Tip,
    /// The root of the log tree at that block.
    log_root: Hash,
    /// The identity of the cluster that was exported.
    previous_cluster: Hash,
    cluster: NewCluster,
}

impl Imported {
    /// Renders the result for `--output`.
    pub fn report(&self, config: &Config, output: Output) -> String {
        let Self { tip, log_root, previous_cluster, cluster } = self;
        let dir = config.node.data_dir.display();
        if output == Output::Json {
            let object = serde_json::json!({
                "schema": 1, "data_dir": dir.to_string(), "node": config.node.id, "height": tip.height,
                "head": tip.hash.to_string(), "log_root": log_root.to_string(),
                "cluster": cluster.identity.to_string(), "previous_cluster": previous_cluster.to_string(),
            });
            return object.to_string();
        }
        let mut lines = vec![
            format!("imported {dir} up to block {}, made at {}", tip.height, utc_seconds(tip.time_ms)),
            format!("that block has the hash {}", tip.hash),
        ];
        lines.extend(cluster.describe(config));
        lines.extend(next_steps(config));
        lines.join("\n")
    }
}

/// Creates the node's data directory from an export. Creates the node's key if it has none.
pub fn import(config: &Config, export: &Path) -> Result<Imported, Failure> {
    staging::check_outside(&config.node.data_dir, "importing", export)?;
    staging::create(&config.node.data_dir, "importing", |staged| {
        let takeover = Takeover::prepare(config)?;
        let file = File::open(export).map_err(|error| Failure::Usage(format!("{}: {error}", export.display())))?;
        let writer = replay(config, staged, Export::new(BufReader::new(file)))?;
        let state = writer.state();
        let tip = state.tip().clone();
        let log_root = state.log().root();
        let previous_cluster = state.members().identity(state.cluster_id());
        Ok(Imported { tip, log_root, previous_cluster, cluster: takeover.finish(writer)? })
    })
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
