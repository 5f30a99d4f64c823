//! `--refound`: after permanent quorum loss, forces a new cluster with this node as its only member.
//!
//! The whole log is kept, including blocks that this node does not know to be committed, because a quorum may have
//! acknowledged them. All of it is re-executed into a new data directory. The old one is kept beside it as evidence.

use std::path::Path;

use raftbank_ledger::{Block, Hash, MemberChange, Operation, Outcome, Request, RequestId, State};
use raftbank_os::time::now_ms;
use raftbank_service::Failure;
use raftbank_store::{Expected, Reader, SledStore, Store};

use crate::config::Config;
use crate::config::genesis::GenesisBlock;
use crate::data_dir;
use crate::data_dir::corruption_flag;
use crate::failure::{invalid, of_store};
use crate::offline::chain_writer::ChainWriter;
use crate::offline::progress::ProgressLine;
use crate::offline::staging;
use crate::random;

/// The bytes of records that are read at a time.
const READ_BYTES: usize = 1 << 20;

/// Forces the new cluster. Returns the text for standard output.
pub fn refound(config: &Config, genesis: &GenesisBlock) -> Result<String, Failure> {
    let dir = &config.node.data_dir;
    let (old, new) = (staging::beside(dir, "before-refounding")?, staging::beside(dir, "refounding")?);
    if data_dir::exists(&old) {
        let text = format!("{} is left over from an earlier --refound: move it aside", old.display());
        return Err(Failure::Usage(text));
    }
    corruption_flag::check(dir)?;
    let (state, identity) = staging::build(&new, |new| fill(config, genesis, new))?;
    staging::rename(dir, &old)?;
    staging::rename(&new, dir)?;
    let (node, height, old) = (&config.node.id, state.tip().height, old.display());
    Ok(format!(
        "forced a new cluster: {node} is its only member, at block {height}\nits new identity   {identity}\n\
         the old directory  {old}\n\n\
         next: stop each surviving relay, delete the file `members` in its directory, and restart it. \
         Then start this node and add members with `bankctl cluster add`, which starts a relay here if none is left"
    ))
}

/// Fills a new data directory with the old chain, followed by the block that forces the new cluster.
fn fill(config: &Config, genesis: &GenesisBlock, new: &Path) -> Result<(State, Hash), Failure> {
    let dir = &config.node.data_dir;
    let expected = Expected { cluster_id: genesis.cluster_id, node: config.node.id.clone() };
    let (old_store, reader, found) = SledStore::open(dir, &expected).map_err(of_store)?;
    let (number, committed) = (found.meta.number, found.state.tip().height);
    let (mut writer, mut progress) =
        (ChainWriter::create(new, config, genesis)?, ProgressLine::new("copied", Some(committed)));
    for record in reader.walk(1, READ_BYTES) {
        let Some(entry) = record.map_err(of_store)?.entry else { continue };
        let block = Block::decode(&entry).map_err(|error| invalid(&error.clone().into(), error.to_string()))?;
        match writer.append(&block) {
            Ok(()) => progress.set(block.header.height),
            // Stored but never validated, so this node has not acknowledged it.
            Err(Failure::Corrupt(_)) if block.header.height > committed => break,
            Err(failure) => return Err(failure),
        }
    }
    if writer.state().tip().height == 0 {
        return Err(Failure::Usage(
            "this chain contains only the genesis block: there is nothing to recover".to_owned(),
        ));
    }
    if writer.state().members().get(number).is_none() {
        return Err(Failure::Usage(format!(
            "{} had been removed from the cluster, according to its own chain: use another survivor",
            config.node.id
        )));
    }
    let identity = Hash(random::seed()?);
    // Keep the previous block's term, because no leader proposed this one.
    let term = writer.state().tip().term;
    force(&mut writer, config, term, vec![MemberChange::Refound { number, identity }])?;
    let state = writer.finish(number)?;
    data_dir::copy_origin(dir, new)?;
    old_store.close().map_err(of_store)?;
    Ok((state, identity))
}

/// Appends a block of membership changes that no quorum has agreed to.
pub(crate) fn force(
    writer: &mut ChainWriter,
    config: &Config,
    term: u64,
    changes: Vec<MemberChange>,
) -> Result<(), Failure> {
    let request = |change| {
        let id =
            RequestId::parse(&format!("refound-{:016x}", random::number()?)).expect("letters, digits and a hyphen");
        Ok(Request::new(id, Operation::Member(change)).expect("within its bounds"))
    };
    let requests = changes.into_iter().map(request).collect::<Result<_, Failure>>()?;
    let block = writer.execute(requests, now_ms(), term, config.node.id.clone())?;
    match block.entries.iter().find(|entry| entry.outcome != Outcome::Committed) {
        Some(entry) => {
            Err(Failure::Usage(format!("{} cannot become the only member: {}", config.node.id, entry.outcome.code())))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
