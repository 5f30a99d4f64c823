//! `--import`: makes a node's data folder from a complete export of a chain.
//!
//! The folder is made beside its place and moved there when all of it is synced, so that an import that ends early leaves
//! nothing that a node would start from. Whoever made the export had other records between the blocks, so a node that was
//! imported fits no node that was not.

use std::fs::{self, File};
use std::io::{BufReader, IsTerminal};
use std::path::{Path, PathBuf};

use raftbank_consensus::{Entry, HardState, Members, Record, Write};
use raftbank_ledger::{Block, Delta, Genesis, State};
use raftbank_node::roster;
use raftbank_proofs::{Export, ExportError};
use raftbank_service::Failure;
use raftbank_store::{Batch, Expected, SledStore, StateWrite, Store};

use crate::args::Output;
use crate::config::Config;
use crate::folder::{self, of_store};
use crate::genesis::{Bank, invalid};

/// Bytes of blocks that are written and synced together.
pub const PORTION_BYTES: usize = 1 << 20;
/// Blocks between two reports of progress.
const PROGRESS_EVERY: u64 = 256;

/// What was imported.
#[derive(Debug)]
pub struct Imported {
    /// Height of the last block.
    pub height: u64,
    /// The state after it.
    pub state: State,
}

impl Imported {
    /// What was made, for `--output`.
    pub fn told(&self, config: &Config, output: Output) -> String {
        let (dir, node, state) = (config.node.data_dir.display(), &config.node.id, &self.state);
        let (height, head) = (self.height, state.tip().hash);
        match output {
            Output::Table => format!("made {dir} for {node}, height {height}, head {head}"),
            Output::Json => serde_json::json!({
                "schema": 1, "data_dir": dir.to_string(), "node": node, "height": height, "head": head.to_string(),
                "log_root": state.log().root().to_string(), "cluster": state.cluster_id().to_string(),
            })
            .to_string(),
        }
    }
}

/// Makes the data folder of a node from an export.
pub fn import(config: &Config, bank: &Bank, export: &Path) -> Result<Imported, Failure> {
    let dir = &config.node.data_dir;
    if !SledStore::is_vacant(dir).map_err(of_store)? {
        return Err(Failure::Usage(format!(
            "{} already exists: --import needs to create a new data directory",
            dir.display()
        )));
    }
    let file = File::open(export).map_err(|error| Failure::Usage(format!("{}: {error}", export.display())))?;
    let beside = beside(dir, "importing")?;
    // What an earlier import has left; nothing was ever promised on it.
    remove(&beside)?;
    let made = fill(config, bank, &beside, Export::new(BufReader::new(file)));
    let imported = match made {
        Ok(imported) => imported,
        Err(failure) => {
            remove(&beside)?;
            return Err(failure);
        }
    };
    // Over an empty folder, or to where nothing is.
    fs::rename(&beside, dir).map_err(Failure::io(format!("moving the new directory to {}", dir.display())))?;
    sync_folder_of(dir)?;
    Ok(imported)
}

/// Makes it last what was moved there.
pub fn sync_folder_of(dir: &Path) -> Result<(), Failure> {
    let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let synced = File::open(parent).and_then(|parent| parent.sync_all());
    synced.map_err(Failure::io(format!("syncing {}", parent.display())))
}

/// The folder's name with an ending.
pub fn beside(dir: &Path, ending: &str) -> Result<PathBuf, Failure> {
    let name =
        dir.file_name().ok_or_else(|| Failure::Usage(format!("{} is not a valid directory name", dir.display())))?;
    let mut name = name.to_owned();
    name.push(".");
    name.push(ending);
    Ok(dir.with_file_name(name))
}

/// Removes a folder, if it is there.
pub fn remove(dir: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Failure::io(format!("removing {}", dir.display()))(error))
        }
        _ => Ok(()),
    }
}

fn fill(config: &Config, bank: &Bank, dir: &Path, mut blocks: Export<BufReader<File>>) -> Result<Imported, Failure> {
    let first = blocks.next().ok_or_else(|| Failure::Usage("the export is empty".to_owned()))?.map_err(unreadable)?;
    if let Err(violation) = Genesis::from_block(&first)
        && violation.is_newer()
    {
        return Err(Failure::Usage(format!("the export cannot be imported: block 0: {violation}")));
    }
    if first != bank.block {
        return Err(Failure::Usage(format!(
            "the export is from a different ledger: it starts with block {} and hash {}, but the genesis file \
             yields {}",
            first.header.height,
            first.hash(),
            bank.cluster_id
        )));
    }
    // The chain says which number the node has now.
    folder::make(dir, config, bank, 1)?;
    let expected = Expected { cluster_id: bank.cluster_id, node: config.node.id.clone() };
    let (mut store, _reader, opened) = SledStore::open(dir, &expected).map_err(of_store)?;
    let (mut state, mut portion) = (opened.state, Portion::default());
    let show = std::io::stderr().is_terminal();
    for block in blocks {
        let block = block.map_err(unreadable)?;
        portion.add(&mut state, &block)?;
        portion.write_if_large(&mut store)?;
        let height = block.header.height;
        if show && height.is_multiple_of(PROGRESS_EVERY) {
            eprint!("\rimported {height} blocks");
        }
    }
    if show {
        eprintln!();
    }
    portion.write(&mut store)?;
    store.close().map_err(of_store)?;
    let (number, _) = state.members().named(&config.node.id).ok_or_else(|| {
        Failure::Usage(format!(
            "node.id = \"{}\" is not a member of the cluster as of the last exported block",
            config.node.id
        ))
    })?;
    SledStore::renumber(dir, number).map_err(of_store)?;
    Ok(Imported { height: state.tip().height, state })
}

fn unreadable(error: ExportError) -> Failure {
    match error {
        ExportError::Io(error) => Failure::io("reading the export")(error),
        ExportError::Line { error: ref why, .. } if why.is_newer() => Failure::Usage(format!("the export, {error}")),
        ExportError::Line { .. } => Failure::Corrupt(format!("the export is not a valid chain: {error}")),
    }
}

/// Blocks that are verified and wait to be written.
#[derive(Default)]
pub struct Portion {
    records: Vec<Record>,
    state: Vec<StateWrite>,
    bytes: usize,
    /// Of the newest record.
    index: u64,
    term: u64,
}

impl Portion {
    /// Verifies and executes the next block.
    pub fn add(&mut self, state: &mut State, block: &Block) -> Result<(), Failure> {
        let header = &block.header;
        let wrong = |violation: raftbank_ledger::Violation| {
            let what = if violation.is_newer() { "cannot be imported" } else { "is not a valid chain" };
            invalid(&violation, format!("the export {what}: block {}: {violation}", header.height))
        };
        block.check_static(state.difficulty(), state.cluster_id()).map_err(wrong)?;
        let executed = state.check(block).map_err(wrong)?;
        let members = executed.members().map(|members| Box::new(roster(members)));
        let delta = state.commit(executed, header).map_err(wrong)?;
        // No leader changes the members before its first record, which has no entry, is committed.
        if members.is_some() && header.term != self.term {
            self.push(header.term, None, None, None);
        }
        let bytes = block.encode();
        self.bytes += bytes.len();
        self.push(header.term, Some(Entry::from(bytes)), members, Some((header.height, delta)));
        Ok(())
    }

    fn push(&mut self, term: u64, entry: Option<Entry>, members: Option<Box<Members>>, done: Option<(u64, Delta)>) {
        let index = self.index + 1;
        (self.index, self.term) = (index, term);
        self.records.push(Record { index, term, entry, members });
        let (height, delta) = done.unzip();
        self.state.push(StateWrite { index, term, height, delta });
    }

    /// The same if it is time for it.
    pub fn write_if_large(&mut self, store: &mut SledStore) -> Result<(), Failure> {
        if self.bytes >= PORTION_BYTES { self.write(store) } else { Ok(()) }
    }

    /// Writes and syncs what waits.
    pub fn write(&mut self, store: &mut SledStore) -> Result<(), Failure> {
        let (Some(first), Some(last)) = (self.records.first(), self.records.last()) else { return Ok(()) };
        let hard = HardState { term: last.term, vote: None };
        let splice = Write::Splice { from: first.index, records: std::mem::take(&mut self.records) };
        let batch = Batch { writes: vec![Write::Hard(hard), splice], ..Batch::default() };
        let state = Batch { state: std::mem::take(&mut self.state), ..Batch::default() };
        for batch in [batch, state] {
            store.write(&batch).and_then(|()| store.sync()).map_err(of_store)?;
        }
        self.bytes = 0;
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests;
