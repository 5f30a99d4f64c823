//! The last step of a restore and of an import: the node becomes the only member of a cluster with a new identity.
//!
//! A backup or an export may lack blocks that the old members have acknowledged. Under the old identity, neither they
//! nor a client that is pinned to the cluster would notice that loss.

use std::os::unix::net::UnixStream;

use raftbank_ledger::{Hash, MemberChange, MemberKey, MemberNumber, Members, NodeName};
use raftbank_proofs::SignerKey;
use raftbank_service::Failure;

use super::chain_writer::ChainWriter;
use super::{old_relays, refound};
use crate::config::{Config, node_key};
use crate::{data_dir, random};

/// A takeover that waits for its chain.
pub struct Takeover<'a> {
    config: &'a Config,
    /// `None` if the node has no key yet.
    key: Option<SignerKey>,
}

/// The result of a takeover.
#[derive(Debug)]
pub struct NewCluster {
    pub identity: Hash,
    level: u32,
    is_key_new: bool,
}

impl<'a> Takeover<'a> {
    /// Reads the node's key, so that a corrupt one is reported before any block is executed.
    pub fn prepare(config: &'a Config) -> Result<Self, Failure> {
        let path = &config.node.key;
        let key = if data_dir::exists(path) { Some(node_key::load_newest(path)?) } else { None };
        Ok(Self { config, key })
    }

    /// Appends the block that makes this node the only member, and closes the directory. Creates the node's key if it
    /// has none.
    pub fn finish(self, mut writer: ChainWriter) -> Result<NewCluster, Failure> {
        let Self { config, key } = self;
        old_relays::record(config, writer.state(), writer.dir())?;
        let is_key_new = key.is_none();
        let key = match key {
            Some(key) => key,
            None => node_key::generate(&config.node.key)?,
        };
        let identity = Hash(random::seed()?);
        let (changes, number) =
            sole_member(writer.state().members(), &config.node.id, node_key::public(&key), identity)?;
        // A term of its own, which also works after block 0.
        let term = writer.state().tip().term + 1;
        refound::force(&mut writer, config, term, changes)?;
        let level = writer.finish(number)?.level();
        Ok(NewCluster { identity, level, is_key_new })
    }
}

impl NewCluster {
    /// The lines of a report that name the cluster, and a key that was created for it.
    pub fn describe(&self, config: &Config) -> Vec<String> {
        let Self { identity, level, is_key_new } = self;
        let node = &config.node.id;
        let mut lines = vec![format!("{node} is the only member of cluster {identity}, at feature level {level}")];
        if *is_key_new {
            lines.push(format!("created its private key {}", config.node.key.display()));
        }
        lines
    }
}

/// Tells an operator what is left to do after a takeover.
pub fn next_steps(config: &Config) -> Vec<String> {
    let mut lines = Vec::new();
    if UnixStream::connect(&config.node.socket).is_ok() {
        let socket = config.node.socket.display();
        lines.push(format!("warning: the node at {socket} is still serving another ledger, until it is restarted"));
    }
    lines.push(
        "\nif the old cluster is still in production, keep this node away from its relays and clients.".to_owned(),
    );
    lines.push("if this node replaces it:".to_owned());
    if !data_dir::exists(&config.relay.secret) {
        let secret = config.relay.secret.display();
        lines.push(format!("- copy {secret} from a relay; for new relays, `raftbank-relayd --new-secret` prints one"));
    }
    lines.extend(
        [
            "- never start a node of the old cluster again",
            "- on each of its relays that you keep, delete the file `members` in the data directory and restart it",
            "- once this node runs, add members with `bankctl cluster add`, or by hand with `bankctl member add`",
            "- check that raftbank-backup.timer is enabled; it begins a new backup beside the old one",
        ]
        .map(str::to_owned),
    );
    lines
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
                    "in this ledger, node.key belongs to {owner}: set node.id = \"{owner}\", or run `raftbankd --new-key`"
                )));
            };
            let number = members.next_number();
            Ok((vec![refound(other), MemberChange::Add { name, key, votes: false }, refound(number)], number))
        }
    }
}

#[cfg(test)]
mod tests;
