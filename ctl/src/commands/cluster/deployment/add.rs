//! `cluster add` and `cluster replace`: change the members of a running cluster, and write the new member's bundle.

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_api::{MemberPart, codes};
use raftbank_client::NodeClient;
use raftbank_frontend::replacement::{Replacement, Step};
use raftbank_ledger::{MemberKey, NodeName};
use raftbank_proofs::Join;
use serde_json::json;

use super::address::{Address, Placement};
use super::bundle::{self, Bundle, Lifetime, NewFile, Origin};
use super::relays::placement::{self, Arrival};
use super::relays::{Cluster, members};
use super::{copy, next_steps, one_machine};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::tokens::{GATEWAY_CONFIG, cluster_has_tokens, gateway_tokens};
use crate::membership::{self, Overrides, former};
use crate::output::note;

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it as root on a member. It writes NAME.bundle into the current directory.

Example:
  bankctl cluster add n4=10.0.0.14")]
pub struct AddArgs {
    #[command(flatten)]
    pub new: NewMember,
    /// Add a standby that replicates the ledger but does not vote, until `bankctl member replace` or `promote`.
    #[arg(long)]
    pub learner: bool,
}

#[derive(Clone, Debug, Args)]
pub struct NewMember {
    /// The new member and its machine.
    #[arg(value_name = "NAME=ADDRESS")]
    pub member: Placement,
    /// Skip the leader's checks. The cluster may then stall, lock out a running member, or be unable to sign the
    /// change, which breaks backups and new receipts.
    #[arg(long)]
    pub force: bool,
    #[command(flatten)]
    pub lifetime: Lifetime,
}

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it as root on a member. It writes NAME.bundle into the current directory. If OLD does not work, it is removed at \
once. Otherwise, remove it when the new member votes.

Example:
  bankctl cluster replace n2 n4=10.0.0.14")]
pub struct ReplaceArgs {
    /// The member to remove.
    #[arg(value_parser = member_name)]
    pub old: NodeName,
    #[command(flatten)]
    pub new: NewMember,
    /// Do not ask before a working voter is replaced while another voter is down.
    #[arg(long)]
    pub yes: bool,
}

/// What becomes of the new member.
pub enum Purpose {
    /// It is a further member.
    Add { is_learner: bool },
    /// It takes the role of another member.
    Replace { old: NodeName, yes: bool },
}

fn member_name(text: &str) -> Result<NodeName, String> {
    NodeName::parse(text).map_err(|error| format!("expected a member's name: {error}"))
}

pub async fn run(context: &Context, args: NewMember, purpose: Purpose) -> Result<(), Failure> {
    let node = &context.node;
    let name = &args.member.name;
    let path = PathBuf::from(format!("{name}.bundle"));
    let has_old_data = may_have_old_data(node, name).await?;
    let bundle = write_bundle(node, &args, purpose, &path).await?;

    let path = path.display().to_string();
    let arguments = if has_old_data { format!("{path} --rebuild") } else { path.clone() };
    let mut next = install_steps(node, &bundle, &path, &arguments).await;
    if !bundle.shares_machine() {
        next.push(format!(
            "delete the original, which holds a private key and must never be installed twice: rm {path}"
        ));
    }
    next.extend(bundle.next.iter().cloned());
    let expires = bundle.expires();
    let object = json!({
        "id": name, "address": bundle.address, "relay": bundle.runs_relay(), "bundle": path,
        "expires": expires, "next": next,
    });
    context.out.result(object, || format!("{name} was added. Its bundle expires at {expires}. {}", next_steps(&next)));
    Ok(())
}

/// Whether the new member's machine may hold an earlier member, so that its installation needs `--rebuild`.
async fn may_have_old_data(node: &NodeClient, name: &NodeName) -> Result<bool, Failure> {
    let status = node.status().await?;
    // After a restore or a lost quorum, the old cluster's machines usually join under any name.
    let is_recovered = node.block(0).await?.hash().0 != status.cluster_id;
    if is_recovered || membership::member(&status, name).is_some() {
        return Ok(true);
    }
    match former::voted(node, &status, name).await {
        Ok(_) => Ok(true),
        Err(failure) if failure.code == codes::UNKNOWN_MEMBER => Ok(false),
        Err(failure) => Err(failure),
    }
}

/// The steps that take the bundle at `path` to its machine, and run `cluster install` with these arguments.
async fn install_steps(node: &NodeClient, bundle: &Bundle, path: &str, arguments: &str) -> Vec<String> {
    let Bundle { node: name, address, .. } = bundle;
    let install = format!("bankctl cluster install {arguments}");
    let mut steps = Vec::new();
    if bundle.shares_machine() {
        steps.push(one_machine::install_step(arguments));
    } else {
        if bundle.runs_relay() {
            steps.push(format!("{name} runs a relay: make sure that every member can reach {address} by TCP"));
        }
        steps.push(format!("copy {path} to {}, and run there as root: {install}", address.host));
    }
    steps.extend(copy::advice(node, bundle, &install).await);
    steps
}

/// Adds the member to the cluster, and writes its bundle to `path`.
pub async fn write_bundle(
    node: &NodeClient,
    args: &NewMember,
    purpose: Purpose,
    path: &Path,
) -> Result<Bundle, Failure> {
    let (old, learner, yes) = match purpose {
        Purpose::Add { is_learner } => (None, is_learner, false),
        Purpose::Replace { old, yes } => (Some(old), false, yes),
    };
    let Placement { name, address } = &args.member;
    // First, because a membership change cannot be undone.
    let file = NewFile::reserve(path)?;
    let status = membership::leader_status(node).await?;
    let predecessor = old.as_ref().and_then(|old| membership::member(&status, old));
    let votes = !learner && predecessor.is_none_or(|old| old.part != MemberPart::Learner);
    // Adding a name again already replaces its member.
    let old = old.filter(|old| old != name);
    if let Some(old) = old.as_ref().filter(|_| predecessor.is_none()) {
        return Err(Failure::usage("unknown_member", format!("{old} is not a member"))
            .hint(format!("if the old member was removed already, run: bankctl cluster add {name}={address}")));
    }
    let is_member = |name: &NodeName| status.members.iter().any(|other| other.id == name.as_str());
    let key = bundle::new_key();
    let public = MemberKey(key.verifier().public());
    let mut leaves_first = false;
    if let Some(old) = &old {
        let mut seats = membership::checked_seats(node, &status).await?;
        // The bundle has a new key, so a member of the same name is not the successor.
        seats.retain(|seat| seat.name != name.as_str());
        leaves_first = Replacement { old: old.as_str(), new: name.as_str(), votes }.next_step(&seats) == Step::Remove;
        membership::check_successor(&status, old, name, public, leaves_first, args.force)?;
        membership::confirm_choice(&seats, old, Overrides { force: args.force, yes })?;
    }
    let is_configured = gateway_tokens(Path::new(GATEWAY_CONFIG)).is_ok_and(|gateway| gateway.uses_cluster);
    let uses_cluster_tokens = is_configured || cluster_has_tokens(node, true).await?;
    one_machine::check_arrival(node, &args.member).await?;
    members::prepare(node, address).await?;

    let mut afterwards = Vec::new();
    match &old {
        Some(old) if !leaves_first => {
            let ready = if votes { "as a voter" } else { "at the current height" };
            afterwards.push(format!("once bankctl member lists {name} {ready}: bankctl member remove {old}"));
        }
        Some(old) => {
            membership::refuse_on_own_node(node, old).await?;
            membership::remove(node, old, None, args.force).await?;
            note(&membership::removed_first(&status, old));
        }
        None => {}
    }
    membership::add(node, name, public, votes, args.force).await?;
    if votes && membership::member(&status, name).is_some_and(|member| member.part == MemberPart::Learner) {
        note(&format!(
            "warning: {name} was a learner, and will become a voter. To keep a learner, delete its bundle and run: \
             bankctl cluster add {name}={address} --learner"
        ));
    }
    let replaces = old.as_ref().or(is_member(name).then_some(name)).map(NodeName::as_str);
    let enlisted = members::enlist(node, Arrival { member: &args.member, replaces, has_relay: false }).await;
    let flag = if votes { "" } else { " --learner" };
    let again = format!("{name} was added, but has no bundle yet: bankctl cluster add {name}={address}{flag}");
    let (cluster, advice) = enlisted.map_err(|failure| failure.hint(again))?;
    afterwards.extend(advice);
    let (member, relays) = bundled(&cluster, &args.member);
    let text = node.invite(name.as_str()).await?;
    let secret = Join::parse(&text).map_err(|error| Failure::internal(error.to_string()))?.secret;
    let mut bundle = Bundle::new(&member, &key, &relays, &secret, &Origin::Join(text), args.lifetime);
    afterwards.push(match votes {
        true => "anyone who verifies receipts or backups needs a new keys file: bankctl keys --since OLD > NEW".into(),
        false => format!("when a voter fails, {name} takes over with: bankctl member replace VOTER {name}"),
    });
    afterwards.extend(old.iter().filter(|_| bundle.shares_machine()).map(one_machine::retire_step));
    bundle.cluster_tokens = uses_cluster_tokens;
    bundle.next = afterwards;
    file.write(&bundle.to_text())?;
    Ok(bundle)
}

/// Returns the new member with the port of its relay, and the relays for its bundle, working ones first.
fn bundled(cluster: &Cluster, member: &Placement) -> (Placement, Vec<Address>) {
    let own = cluster.listed().iter().find(|relay| relay.member.as_deref() == Some(member.name.as_str()));
    let own = own.and_then(|relay| relay.address.parse::<Address>().ok());
    let address = own.filter(|own| own.host == member.address.host).unwrap_or_else(|| member.address.clone());
    let mut relays: Vec<Address> = cluster.listed().iter().filter_map(|relay| relay.address.parse().ok()).collect();
    relays.sort_by_key(|relay| !cluster.is_up(&relay.to_string()));
    let relays = placement::for_bundle(&relays, &address);
    (Placement { name: member.name.clone(), address }, relays)
}
