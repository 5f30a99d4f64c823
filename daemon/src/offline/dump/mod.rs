//! `--dump`: prints whatever is readable in a stopped node's data directory as JSON lines, to compare it with another
//! node's.
//!
//! Blocks are printed as in an export, with `"uncommitted":true` if they are not known to be committed. The last line
//! has the reason from the corruption flag, and lists what could not be read.

use std::io::{self, BufWriter, Write};
use std::path::Path;

use raftbank_ledger::Block;
use raftbank_os::stream::Blocking;
use raftbank_proofs::block_json;
use raftbank_service::{Failure, output};
use raftbank_store::Salvage;
use serde_json::{Value, json};

use crate::data_dir::corruption_flag;
use crate::failure::of_store;

/// Prints the data directory to standard output. It reads a copy, so the directory does not change.
pub fn run(dir: &Path) -> Result<(), Failure> {
    let reason = corruption_flag::read(dir)?;
    let salvage = Salvage::open(dir).map_err(of_store)?;
    output::written(write(&salvage, reason.as_deref(), &mut BufWriter::new(Blocking(io::stdout().lock()))))
}

fn write(salvage: &Salvage, reason: Option<&str>, out: &mut impl Write) -> io::Result<()> {
    let mut line = |value: &Value| writeln!(out, "{value}");
    let mut problems = Vec::new();
    if let Err(problem) = &salvage.applied {
        problems.push(problem.clone());
    }
    let mut height = None;
    for index in 0.. {
        match salvage.record(index) {
            Ok(None) => break,
            Ok(Some(record)) => match record.entry.as_deref().map(Block::decode) {
                None => {}
                Some(Ok(block)) => {
                    let mut object = block_json(&block);
                    if salvage.applied.as_ref().map_or(true, |applied| index > *applied) {
                        object["uncommitted"] = true.into();
                    } else {
                        height = Some(block.header.height);
                    }
                    line(&object)?;
                }
                Some(Err(error)) => problems.push(format!("record {index} does not contain a valid block: {error}")),
            },
            Err(error) => {
                problems.push(error.to_string());
                break;
            }
        }
    }
    line(&json!({ "stored": "tip", "height": height, "stopped": reason, "damage": problems }))?;
    out.flush()
}

#[cfg(test)]
mod tests;
