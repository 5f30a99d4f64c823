//! `--restore`: creates a data directory from a backup. The node becomes the only member of a cluster with a new
//! identity, because the restored chain may lack blocks that the old members have signed.

mod drill;
mod dropped;
mod plan;
mod refusal;
mod replay;
mod report;
#[cfg(test)]
mod tests;
mod tokens;

use std::path::Path;

use raftbank_ledger::{Hash, MemberChange, MemberKey, MemberNumber, Members, NodeName, State};
use raftbank_service::{EXIT_DISK, Failure};

pub use self::drill::drill;
use self::dropped::Dropped;
use self::plan::Plan;
use self::replay::replay;
use self::report::Restored;
use crate::args::Args;
use crate::config::{Config, node_key};
use crate::offline::chain_writer::ChainWriter;
use crate::offline::{refound, staging};
use crate::{data_dir, random};

/// Restores the backup in `dir`. Creates the node's key if it has none.
pub fn restore(args: &Args, config: &Config, dir: &Path) -> Result<Restored, Failure> {
    for input in args.from.as_deref().into_iter().chain([dir]) {
        staging::check_outside(&config.node.data_dir, "restoring", input)?;
    }
    staging::create(&config.node.data_dir, "restoring", |staged| {
        staging::begin(staged)?;
        let path = &config.node.key;
        let key = if data_dir::exists(path) { Some(node_key::load_newest(path)?) } else { None };
        let (writer, replayed) = replay(config, staged, Plan::new(args, dir)?, Dropped::in_dir(staged), || Ok(()))?;
        let is_key_new = key.is_none();
        let key = match key {
            Some(key) => key,
            None => node_key::generate(path)?,
        };
        let state = take_over(writer, config, node_key::public(&key))?;
        Ok(Restored { replayed, identity: state.members().identity(state.cluster_id()), is_key_new })
    })
    .map_err(|failure| match failure {
        // The usual advice is for a node that runs.
        Failure::Io { what, source, .. } if source.kind() == std::io::ErrorKind::StorageFull => {
            let text = format!("nothing was restored: {what}: {source}. Free some space and run this again");
            Failure::Other { exit_code: EXIT_DISK, text }
        }
        other => other,
    })
}

/// Appends the block that makes this node the only member, and closes the directory.
fn take_over(mut writer: ChainWriter, config: &Config, key: MemberKey) -> Result<State, Failure> {
    let (changes, number) = sole_member(writer.state().members(), &config.node.id, key, Hash(random::seed()?))?;
    // A term of its own, which also works after block 0.
    let term = writer.state().tip().term + 1;
    refound::force(&mut writer, config, term, changes)?;
    writer.finish(number)
}

/// The changes that leave one member with this name and key, and its number.
///
/// `Refound` keeps a member and its key, so the new key goes in before it. That may change the voters, which the ledger
/// refuses while an earlier change is unsigned: a first `Refound` clears that.
fn sole_member(
    members: &Members,
    name: &NodeName,
    key: MemberKey,
    identity: Hash,
) -> Result<(Vec<MemberChange>, MemberNumber), Failure> {
    let refound = |number| MemberChange::Refound { number, identity };
    let name = name.clone();
    match members.named(&name) {
        Some((number, member)) if member.key == key => Ok((vec![refound(number)], number)),
        Some((number, _)) => Ok((vec![refound(number), MemberChange::Rekey { name, key }, refound(number)], number)),
        None => {
            let Some((other, _)) = members.iter().find(|(_, member)| member.key != key) else {
                let owner = members.iter().map(|(_, member)| member.name.as_str()).collect::<String>();
                return Err(Failure::Usage(format!(
                    "in this backup, node.key belongs to {owner}: set node.id = \"{owner}\", or run `raftbankd --new-key`"
                )));
            };
            let number = members.next_number();
            Ok((vec![refound(other), MemberChange::Add { name, key, votes: false }, refound(number)], number))
        }
    }
}
