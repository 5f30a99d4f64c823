//! `--refound`: the majority of the voters is lost for good, and this member goes on alone.
//!
//! It takes over all that its folder has, also what it has never heard to be committed: a majority may have promised that.
//! All of it is executed again, and goes into a new folder. The old one stays beside it, for whoever wants to know later what
//! happened.

use std::fs;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use raftbank_ledger::{Block, Hash, Header, MemberChange, Operation, Outcome, Request, RequestId, State, pow};
use raftbank_service::Failure;
use raftbank_store::{Expected, Reader, SledStore, Store};

use crate::config::Config;
use crate::folder::{self, of_store};
use crate::genesis::{Bank, invalid};
use crate::import::{PORTION_BYTES, Portion, beside, remove, sync_folder_of};
use crate::marker;

/// Founds the bank anew. Returns what there is to tell.
pub fn refound(config: &Config, bank: &Bank) -> Result<String, Failure> {
    let dir = &config.node.data_dir;
    let (old, new) = (beside(dir, "before-refounding")?, beside(dir, "refounding")?);
    if folder::exists(&old) {
        let text = format!("{} is left over from an earlier --refound: move it aside", old.display());
        return Err(Failure::Usage(text));
    }
    marker::check(dir)?;
    remove(&new)?;
    let made = fill(config, bank, &new);
    let (state, identity) = match made {
        Ok(made) => made,
        Err(failure) => {
            remove(&new)?;
            return Err(failure);
        }
    };
    for (from, to) in [(dir, &old), (&new, dir)] {
        fs::rename(from, to).map_err(Failure::io(format!("moving {} to {}", from.display(), to.display())))?;
    }
    sync_folder_of(dir)?;
    let (node, height, old) = (&config.node.id, state.tip().height, old.display());
    Ok(format!(
        "the bank is founded anew: {node} is its only member, at block {height}\nits new identity   {identity}\n\
         the old folder     {old}\n\n\
         next: stop each relay, delete the file `members` in its directory, and restart it. \
         Then start this node and add members with `bankctl member add`"
    ))
}

/// Fills a new folder with the chain of the old one and the block that founds the bank anew.
fn fill(config: &Config, bank: &Bank, new: &Path) -> Result<(State, Hash), Failure> {
    let dir = &config.node.data_dir;
    let expected = Expected { cluster_id: bank.cluster_id, node: config.node.id.clone() };
    let (old_store, reader, found) = SledStore::open(dir, &expected).map_err(of_store)?;
    let (number, committed) = (found.meta.number, found.state.tip().height);
    folder::make(new, config, bank, number)?;
    let (mut store, _reader, opened) = SledStore::open(new, &expected).map_err(of_store)?;
    let (mut state, mut portion) = (opened.state, Portion::default());
    for record in reader.walk(1, PORTION_BYTES) {
        let Some(entry) = record.map_err(of_store)?.entry else { continue };
        let block = Block::decode(&entry).map_err(|error| invalid(&error.clone().into(), error.to_string()))?;
        match portion.add(&mut state, &block) {
            Ok(()) => portion.write_if_large(&mut store)?,
            // Stored, but never checked: this node has promised nothing about it.
            Err(Failure::Corrupt(_)) if block.header.height > committed => break,
            Err(failure) => return Err(failure),
        }
    }
    if state.tip().height == 0 {
        return Err(Failure::Usage(
            "this chain contains only the genesis block: there is nothing to recover".to_owned(),
        ));
    }
    let identity = Hash(folder::seed()?);
    let last = last_block(config, &state, MemberChange::Refound { number, identity })?;
    portion.add(&mut state, &last)?;
    portion.write(&mut store)?;
    store.close().map_err(of_store)?;
    folder::copy_join(dir, new)?;
    old_store.close().map_err(of_store)?;
    Ok((state, identity))
}

/// The block that makes this change.
fn last_block(config: &Config, state: &State, change: MemberChange) -> Result<Block, Failure> {
    let id = RequestId::parse(&format!("refound-{:016x}", folder::random()?)).expect("letters, digits and a hyphen");
    let request = Request::new(id, Operation::Member(change)).expect("within its bounds");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let executed = state.execute([request], u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
    let entries = executed.entries();
    if let Some(Outcome::Refused(_)) = entries.first().map(|entry| entry.outcome) {
        let text = format!(
            "{} had been removed from the cluster, according to its own chain: use another survivor",
            config.node.id
        );
        return Err(Failure::Usage(text));
    }
    // The term of the block before: no leader has made this one.
    let header = executed.seal(state, state.tip().term, config.node.id.clone());
    let nonce = pow::mine(&header, 0, u64::MAX).expect("one of so many");
    Ok(Block { header: Header { nonce, ..header }, entries })
}

#[cfg(test)]
mod tests;
