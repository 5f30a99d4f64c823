//! The sources that admit a member to a cluster: the genesis file for `--init`, and a join file for `--init --join`.

use std::path::Path;

use raftbank_ledger::MemberKey;
use raftbank_member::data_dir::JOIN;
use raftbank_node::has_voted;
use raftbank_proofs::{Join, SignerKey};
use raftbank_service::{Failure, output};
use raftbank_store::Adopted;

use super::{Taken, earlier_use};
use crate::config::genesis::GenesisBlock;
use crate::config::{Config, node_key};
use crate::data_dir;
use crate::offline::adoption;

/// Creates the store of an initial member.
pub fn found(config: &Config, genesis: &GenesisBlock, keys: &[SignerKey], new: &Path) -> Result<Taken, Failure> {
    genesis.check_time(&config.node.genesis).map_err(|why| Failure::Usage(format!("{why}. Nothing was created")))?;
    let (number, key) = genesis.founder(&config.node.id)?;
    let key = check_key(keys, key, "the genesis file")?;
    let earlier_use = earlier_use::find(config, None, genesis.cluster_id, number, key)?;
    data_dir::create(new, config, genesis, number)?;
    Ok(Taken { earlier_use, ..admitted(config, genesis, None) })
}

/// Creates the store of a joining member, from a `copy` of another member's files if there is one.
pub fn join(
    config: &Config,
    path: &Path,
    keys: &[SignerKey],
    copy: Option<&Path>,
    new: &Path,
) -> Result<Taken, Failure> {
    let file = path.display();
    let join = data_dir::read_join(path)?.ok_or_else(|| Failure::Usage(format!("{file}: no such file")))?;
    let node = &join.node;
    if *node != config.node.id {
        return Err(Failure::Usage(format!(
            "{file} was issued for {node}, but this node is {}: correct node.id or use this node's join file",
            config.node.id
        )));
    }
    let member = join.members.get(join.number).expect("parsing has found the member in its list");
    let key = check_key(keys, &member.key, "the join file")?;
    let genesis = GenesisBlock::of_block(join.genesis.clone())?;
    let mut earlier_use = if has_voted(&join.members, &[], join.number) {
        Some(format!("{file} was issued when {node} was already a voter"))
    } else {
        earlier_use::find(config, Some(&join), genesis.cluster_id, join.number, key)?
    };
    match copy {
        Some(copy) if earlier_use.is_none() => earlier_use = adopt(new, config, &join, copy)?,
        _ => data_dir::create(new, config, &genesis, join.number)?,
    }
    data_dir::write_new(new, JOIN, join.to_string().as_bytes())?;
    Ok(Taken { earlier_use, ..admitted(config, &genesis, Some(join)) })
}

/// Returns the evidence if the copy shows that the member has run before.
fn adopt(new: &Path, config: &Config, join: &Join, copy: &Path) -> Result<Option<String>, Failure> {
    let meta = data_dir::new_meta(config, join.genesis.hash(), join.number)?;
    let adopted = adoption::run(new, config, &meta, adoption::donor(config, copy))?;
    let Adopted { identity, height, members, later_voters, .. } = adopted.expect("no height limits a join");
    // A recovery renumbers the log's records, so the member could not follow its leader.
    let expected = join.members.identity(meta.cluster_id);
    if identity != expected {
        let why = format!(
            "it belongs to cluster {identity}, but this node joins cluster {expected}. After a recovery, copy a member of \
             the new cluster"
        );
        return Err(adoption::refusal(copy, &why));
    }
    if has_voted(&members, &later_voters, join.number) {
        let copy = copy.display();
        return Ok(Some(format!(
            "the copy in {copy} shows that {} has already been a voter with this join file",
            join.node
        )));
    }
    output::note(format_args!("took the blocks up to {height} from {}", copy.display()));
    Ok(None)
}

fn admitted(config: &Config, genesis: &GenesisBlock, join: Option<Join>) -> Taken {
    let dir = config.node.data_dir.display();
    // After a recovery, the cluster id is no longer the hash of block 0.
    let cluster = join.as_ref().map_or(genesis.cluster_id, |join| join.members.identity(genesis.cluster_id));
    let text = format!(
        "Created the data directory {dir} for node {} of \"{}\", cluster {cluster}",
        config.node.id, genesis.name
    );
    Taken { membership: Some((genesis.cluster_id, join)), text, ..Taken::default() }
}

/// Checks that this machine has the key by which the cluster knows the node, and returns it.
fn check_key<'a>(keys: &'a [SignerKey], wanted: &MemberKey, what: &str) -> Result<&'a SignerKey, Failure> {
    if let Some(key) = keys.iter().find(|key| node_key::public(key) == *wanted) {
        return Ok(key);
    }
    Err(Failure::Usage(format!(
        "{what} lists a key for this node that does not match node.key: run `raftbankd --key` on this machine to \
         print the correct one"
    )))
}

#[cfg(test)]
mod tests;
