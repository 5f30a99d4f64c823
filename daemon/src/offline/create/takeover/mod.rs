//! Gives a chain a new identity, with this node as its only member.

use std::os::unix::net::UnixStream;

use raftbank_ledger::{
    Hash, MemberChange, MemberKey, MemberNumber, Members, NodeName, Operation, Outcome, Request, RequestId,
};
use raftbank_member::job::{Made, Recovery};
use raftbank_os::time::now_ms;
use raftbank_proofs::SignerKey;
use raftbank_service::Failure;

use super::old_relays;
use crate::config::{Config, node_key};
use crate::offline::chain_writer::ChainWriter;
use crate::{data_dir, random};

/// A takeover that waits for its chain.
pub struct Takeover<'a> {
    config: &'a Config,
    /// `None` if the node has no key yet.
    key: Option<SignerKey>,
}

impl<'a> Takeover<'a> {
    /// Reads the node's key, so that a corrupt one is reported before any block is executed.
    pub fn prepare(config: &'a Config) -> Result<Self, Failure> {
        let path = &config.node.key;
        let key = if data_dir::exists(path) { Some(node_key::load_newest(path)?) } else { None };
        Ok(Self { config, key })
    }

    /// Appends the block that makes this node the only member, closes the directory, and completes the report. Creates
    /// the node's key if it has none.
    pub fn finish(self, mut writer: ChainWriter, made: &mut Made) -> Result<(), Failure> {
        let Self { config, key } = self;
        let node = &config.node.id;
        old_relays::record(config, writer.state(), writer.dir())?;
        let is_key_new = key.is_none();
        let key = key.map_or_else(|| node_key::generate(&config.node.key), Ok)?;
        let identity = Hash(random::seed()?);
        let old = writer.state();
        let tip = old.tip().clone();
        let previous_cluster = old.members().identity(old.cluster_id()).to_string();
        let (changes, number) = sole_member(old.members(), node, node_key::public(&key), identity)?;
        let requests = changes.into_iter().map(request).collect::<Result<_, _>>()?;
        // No quorum has agreed to this block. It has a term of its own, which also works after block 0.
        let block = writer.execute(requests, now_ms(), tip.term + 1, node.clone())?;
        if let Some(entry) = block.entries.iter().find(|entry| entry.outcome != Outcome::Committed) {
            return Err(Failure::Usage(format!("{node} cannot become the only member: {}", entry.outcome.code())));
        }
        let level = writer.finish(number)?.level();

        made.text += &format!("\n{node} is the only member of cluster {identity}, at feature level {level}");
        if is_key_new {
            made.text += &format!("\ncreated its private key {}", config.node.key.display());
        }
        made.json["data_dir"] = config.node.data_dir.to_string_lossy().into();
        made.json["node"] = node.as_str().into();
        made.json["cluster"] = identity.to_string().into();
        made.json["previous_cluster"] = previous_cluster.as_str().into();
        made.recovery = Some(Recovery {
            cluster: identity.to_string(),
            previous_cluster,
            height: tip.height,
            time_ms: tip.time_ms,
        });
        Ok(())
    }
}

fn request(change: MemberChange) -> Result<Request, Failure> {
    let id = RequestId::parse(&format!("refound-{:016x}", random::number()?)).expect("letters, digits and a hyphen");
    Ok(Request::new(id, Operation::Member(change)).expect("within its bounds"))
}

/// The lines that tell an operator what is left to do after a takeover.
pub fn next_steps(config: &Config) -> String {
    let mut text = String::new();
    if UnixStream::connect(&config.node.socket).is_ok() {
        let socket = config.node.socket.display();
        text += &format!("\nwarning: the node at {socket} is still serving another ledger, until it is restarted");
    }
    text += "\n\nif the old cluster is still in production, keep this node away from its relays and clients, because the \
             ledger would fork.\nif this node replaces it:";
    if !data_dir::exists(&config.relay.secret) && !config.node.data_dir.join(raftbank_member::data_dir::JOIN).exists() {
        let secret = config.relay.secret.display();
        text += &format!("\n- copy {secret} from a relay; for new relays, `raftbank-relayd --new-secret` prints one");
    }
    text + "\n- never start a node of the old cluster again\n\
            - on each of its relays that you keep, delete the file `members` in the data directory and restart it\n\
            - once this node runs, add members with `bankctl cluster add`\n\
            - check that raftbank-backup.timer is enabled; it begins a new backup beside the old one"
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
