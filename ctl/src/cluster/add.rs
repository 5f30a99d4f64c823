//! `cluster add` and `cluster replace`: change the members of a running cluster, and write the new member's bundle.

use std::path::PathBuf;

use clap::Args;
use raftbank_api::{MemberPart, RelayConnection};
use raftbank_ledger::{MemberKey, NodeName};
use raftbank_proofs::Join;
use serde_json::json;

use super::address::{Address, Placement};
use super::bundle::{self, Bundle, Lifetime, NewFile, Origin};
use super::{next_steps, relays};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::note;
use crate::verbs::member;

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it as root on a member. It writes NAME.bundle into the current directory.

Example:
  bankctl cluster add n4=10.0.0.14")]
pub struct AddArgs {
    /// The new member and its machine.
    #[arg(value_name = "NAME=ADDRESS")]
    member: Placement,
    /// Proceed even if the cluster may lose quorum or a running member would be locked out.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    lifetime: Lifetime,
}

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it as root on a member. It writes NAME.bundle into the current directory. If OLD is down, it is removed at once; if \
it is running, remove it when the new member votes.

Example:
  bankctl cluster replace n2 n4=10.0.0.14")]
pub struct ReplaceArgs {
    /// The member to remove.
    #[arg(value_parser = member_name)]
    pub old: NodeName,
    #[command(flatten)]
    pub new: AddArgs,
}

fn member_name(text: &str) -> Result<NodeName, String> {
    NodeName::parse(text).map_err(|error| format!("expected a member's name: {error}"))
}

pub async fn run(context: &Context, old: Option<NodeName>, args: AddArgs) -> Result<(), Failure> {
    let (node, Placement { name, address }) = (&context.node, &args.member);
    let path = PathBuf::from(format!("{name}.bundle"));
    // First, because a membership change cannot be undone.
    let file = NewFile::reserve(&path)?;
    let status = node.status().await?;
    // Adding a name again already replaces its member.
    let old = old.filter(|old| old != name);
    let is_running = |name: &NodeName| status.members.iter().any(|other| other.id == name.as_str() && other.reachable);
    let leaves = |id: &str| id == name.as_str() || old.as_ref().is_some_and(|old| id == old.as_str());
    let staying = status.members.iter().filter(|other| other.part != MemberPart::Learner && !leaves(&other.id));
    let is_replacement = status.members.iter().any(|other| leaves(&other.id));
    let (before, relays) = choose_relays(&status.relays, address, staying.count() + 1, is_replacement)?;

    let key = bundle::new_key();
    let public = MemberKey(key.verifier().public());
    let mut afterwards = Vec::new();
    if relays != before {
        let relays: Vec<String> = relays.iter().map(relays::quoted).collect();
        afterwards.push(format!(
            "{name} runs a new relay. Once it is installed, run on each other member in turn: bankctl cluster relays {}",
            relays.join(" ")
        ));
    }
    match &old {
        Some(old) if is_running(old) => {
            afterwards.push(format!("once bankctl member lists {name} as a voter: bankctl member remove {old}"));
            // The ledger does not know its members' addresses.
            let before: Vec<String> = before.iter().map(relays::quoted).collect();
            afterwards.push(format!(
                "if {old}'s machine has one of the relays, move it before you retire that machine. On {name} and then on \
                 each other member, run this with {} in place of its address: bankctl cluster relays {}",
                relays::quoted(address),
                before.join(" ")
            ));
        }
        Some(old) if status.members.iter().all(|other| other.id != old.as_str()) => {
            return Err(Failure::usage("unknown_member", format!("{old} is not a member"))
                .hint(format!("if it was removed already, run: bankctl cluster add {name}={address}")));
        }
        Some(old) => {
            member::check_successor(&status, old, name, public, args.force)?;
            member::remove(node, old, args.force).await?;
            note(&format!("{old} is unreachable, so it was removed first"));
        }
        None => {}
    }
    member::add(node, name, public, true, args.force).await?;
    let text = node.invite(name.as_str()).await?;
    let secret = Join::parse(&text).map_err(|error| Failure::internal(error.to_string()))?.secret;
    let mut bundle = Bundle::new(&args.member, &key, &relays, &secret, &Origin::Join(text), args.lifetime);
    afterwards.push("anyone who verifies receipts or backups needs a new keys file: bankctl keys --since OLD".into());
    bundle.next.clone_from(&afterwards);
    file.write(&bundle.to_text())?;

    let (path, expires) = (path.display().to_string(), bundle.expires());
    let mut next = vec![
        format!("copy {path} to {}, and run there as root: bankctl cluster install {path}", address.host),
        format!("delete the original, which holds a private key and must never be installed twice: rm {path}"),
    ];
    next.extend(afterwards);
    let object = json!({
        "id": name, "address": address, "relay": bundle.runs_relay(), "bundle": path, "expires": expires, "next": next,
    });
    context.out.result(object, || format!("{name} was added. Its bundle expires at {expires}. {}", next_steps(&next)));
    Ok(())
}

/// Returns the current relays, and those for a new member at `address`. It runs a relay if its address already has one,
/// or if the cluster has too few. In a replacement, a relay that is down is taken for the old member's.
fn choose_relays(
    connections: &[RelayConnection],
    address: &Address,
    voters: usize,
    is_replacement: bool,
) -> Result<(Vec<Address>, Vec<Address>), Failure> {
    let (mut current, mut kept) = (Vec::new(), Vec::new());
    for connection in connections {
        let unusable = |why: &str| {
            let message = format!("a new member cannot use this node's relay {}: {why}", connection.address);
            Failure::usage("bad_relay", message).hint(
                "set relay.listen in relayd.toml to an address that other machines can reach, restart the relay, and \
                 run: bankctl cluster relays ADDRESS",
            )
        };
        let relay: Address = connection.address.parse().map_err(|why: String| unusable(&why))?;
        if relay.is_loopback() && !address.is_loopback() {
            return Err(unusable("it is a loopback address"));
        }
        kept.extend((connection.connected || !is_replacement).then(|| relay.clone()));
        current.push(relay);
    }
    let has_relay = current.iter().any(|relay| relay.host == address.host);
    if has_relay || kept.len() >= relays::wanted(voters) {
        return Ok((current.clone(), current));
    }
    kept.push(address.clone());
    Ok((current, kept))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Relays are given by host name; a `!` marks one that is down.
    fn choose(relays: &str, host: &str, voters: usize, is_replacement: bool) -> Result<String, String> {
        let connection = |relay: &str| RelayConnection {
            address: format!("{}:7400", relay.trim_end_matches('!')),
            connected: !relay.ends_with('!'),
            refused: None,
        };
        let connections: Vec<_> = relays.split(' ').map(connection).collect();
        let chosen = choose_relays(&connections, &host.parse()?, voters, is_replacement);
        let (_, relays) = chosen.map_err(|failure| failure.code)?;
        Ok(relays.into_iter().map(|relay| relay.host).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn new_member_runs_a_relay_only_if_the_cluster_needs_one() {
        for (relays, host, voters, is_replacement, expected) in [
            ("a", "b", 2, false, "a b"),
            ("a b", "c", 3, false, "a b"),
            ("a b!", "d", 4, false, "a b"),
            ("a b", "e", 5, false, "a b e"),
            ("a b c", "g", 7, false, "a b c"),
            ("a b!", "b", 3, true, "a b"),
            ("a b!", "d", 3, true, "a d"),
            ("a b", "d", 3, true, "a b"),
        ] {
            assert_eq!(choose(relays, host, voters, is_replacement).as_deref(), Ok(expected), "{relays} + {host}");
        }
        assert_eq!(choose("127.0.0.1", "b", 2, false), Err("bad_relay".to_owned()));
    }
}
