//! `cluster add` and `cluster replace`: change the members of a running cluster, and write the new member's bundle.

use std::path::PathBuf;

use clap::Args;
use raftbank_api::{MemberPart, StatusReply, codes};
use raftbank_client::NodeClient;
use raftbank_client::replacement::{Replacement, Step};
use raftbank_ledger::{MemberKey, NodeName};
use raftbank_proofs::Join;
use serde_json::json;

use super::address::{Address, Placement};
use super::bundle::{self, Bundle, Lifetime, NewFile, Origin};
use super::relays::{Cluster, machine, members};
use super::systemd::{self, GATEWAY, START_GATEWAY};
use super::{copy, next_steps, one_machine};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::tokens::{cluster_has_tokens, gateway_tokens};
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

impl Purpose {
    /// Whether the new member is to become a voter.
    fn votes(&self, status: &StatusReply) -> bool {
        match self {
            Self::Add { is_learner } => !is_learner,
            Self::Replace { old, .. } => {
                membership::member(status, old).is_none_or(|old| old.part != MemberPart::Learner)
            }
        }
    }
}

fn member_name(text: &str) -> Result<NodeName, String> {
    NodeName::parse(text).map_err(|error| format!("expected a member's name: {error}"))
}

pub async fn run(context: &Context, args: NewMember, purpose: Purpose) -> Result<(), Failure> {
    let node = &context.node;
    let name = &args.member.name;
    let path = PathBuf::from(format!("{name}.bundle"));
    let has_old_data = may_have_old_data(node, name).await?;
    // The file is reserved first, because a membership change cannot be undone.
    let file = NewFile::reserve(&path)?;
    let bundle = add(node, &args, purpose).await?;
    file.write(&bundle.to_text())?;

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

/// Whether the cluster has another identity than it was founded with.
async fn is_recovered(node: &NodeClient) -> Result<bool, Failure> {
    Ok(node.block(0).await?.hash().0 != node.status().await?.cluster_id)
}

/// Whether the new member's machine may hold an earlier member, so that its installation needs `--rebuild`.
async fn may_have_old_data(node: &NodeClient, name: &NodeName) -> Result<bool, Failure> {
    let status = node.status().await?;
    // After a restore or a lost quorum, the old cluster's machines usually join under any name.
    if is_recovered(node).await? || membership::member(&status, name).is_some() {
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

/// Adds the member to the cluster, and returns its bundle.
pub async fn add(node: &NodeClient, args: &NewMember, purpose: Purpose) -> Result<Bundle, Failure> {
    let key = bundle::new_key();
    let addition = Addition::plan(node, args, purpose, MemberKey(key.verifier().public())).await?;
    let is_configured =
        gateway_tokens(&crate::local::host::etc().join("httpd.toml")).is_ok_and(|gateway| gateway.uses_cluster);
    let uses_cluster_tokens = is_configured || cluster_has_tokens(node, true).await?;
    // After a restore to an earlier point, one gateway is enough to let a client repeat a dropped payment.
    let keeps_gateway_off =
        is_recovered(node).await? && machine::packaged(node).await.is_ok() && !systemd::is_in_use(GATEWAY).await;
    one_machine::check_arrival(node, &args.member).await?;
    addition.check_address().await?;
    members::prepare(node, &args.member.address).await?;

    addition.change_members().await?;
    let cluster = addition.update_relays().await?;

    let (member, relays) = bundled(&cluster, &args.member);
    let text = node.invite(member.name.as_str()).await?;
    let secret = Join::parse(&text).map_err(|error| Failure::internal(error.to_string()))?.secret;
    let mut bundle = Bundle::new(&member, &key, &relays, &secret, &Origin::Join(text), args.lifetime);
    bundle.cluster_tokens = uses_cluster_tokens;
    bundle.keeps_gateway_off = keeps_gateway_off;
    bundle.next = addition.steps_after_install(&bundle);
    Ok(bundle)
}

/// The membership change that adds one member.
struct Addition<'a> {
    node: &'a NodeClient,
    args: &'a NewMember,
    key: MemberKey,
    votes: bool,
    predecessor: Option<Predecessor>,
    /// The leader's status before the change.
    status: StatusReply,
}

/// The member of another name that the new one replaces.
struct Predecessor {
    name: NodeName,
    /// It is removed before the new member is added. Otherwise, the operator removes it later.
    leaves_first: bool,
}

impl<'a> Addition<'a> {
    /// Decides the new member's role and when its predecessor leaves. Changes nothing.
    async fn plan(
        node: &'a NodeClient,
        args: &'a NewMember,
        purpose: Purpose,
        key: MemberKey,
    ) -> Result<Self, Failure> {
        let status = membership::leader_status(node).await?;
        let mut addition = Self { node, args, key, votes: purpose.votes(&status), predecessor: None, status };
        let name = &args.member.name;
        let is_learner = membership::member(&addition.status, name).is_some_and(|old| old.part == MemberPart::Learner);
        if is_learner && matches!(purpose, Purpose::Add { is_learner: false }) {
            let message =
                format!("{name} is a learner, and would become a voter; add --learner, and promote it later if needed");
            return Err(Failure::usage("bad_argument", message));
        }
        // Adding a name again already replaces its member.
        if let Purpose::Replace { old, yes } = purpose
            && old != args.member.name
        {
            addition.predecessor = Some(addition.plan_replacement(old, yes).await?);
        }
        Ok(addition)
    }

    /// Checks that the new member can replace `old`, and asks the operator if that looks like a mistake.
    async fn plan_replacement(&self, old: NodeName, yes: bool) -> Result<Predecessor, Failure> {
        let Placement { name, address } = &self.args.member;
        let force = self.args.force;
        if membership::member(&self.status, &old).is_none() {
            return Err(Failure::usage("unknown_member", format!("{old} is not a member"))
                .hint(format!("if the old member was removed already, run: bankctl cluster add {name}={address}")));
        }
        let mut seats = membership::checked_seats(self.node, &self.status).await?;
        // The bundle has a new key, so a member of the same name is not the successor.
        seats.retain(|seat| seat.name != name.as_str());
        let replacement = Replacement { old: old.as_str(), new: name.as_str(), votes: self.votes };
        let leaves_first = replacement.next_step(&seats) == Step::Remove;
        membership::check_successor(&self.status, &old, name, self.key, leaves_first, force)?;
        membership::confirm_choice(&seats, &old, Overrides { force, yes })?;
        Ok(Predecessor { name: old, leaves_first })
    }

    /// Refuses the address of another member's relay, which is most likely a slip.
    async fn check_address(&self) -> Result<(), Failure> {
        let Placement { name, address } = &self.args.member;
        let cluster = Cluster::read(self.node).await?;
        let is_replaced = |other: &str| {
            other == name.as_str() || self.predecessor.as_ref().is_some_and(|old| old.name.as_str() == other)
        };
        let relay =
            cluster.listed().iter().find(|relay| relay.address == address.to_string() && !address.is_loopback());
        match relay.and_then(|relay| relay.member.as_deref()) {
            Some(other) if cluster.is_member(other) && !is_replaced(other) && !self.args.force => {
                let message = format!("nothing was changed, because {} is the machine of {other}", address.host);
                let hint = format!(
                    "check the address. To replace {other}: bankctl cluster replace {other} {name}={}",
                    address.host
                );
                Err(Failure::usage("bad_argument", message).hint(hint))
            }
            _ => Ok(()),
        }
    }

    async fn change_members(&self) -> Result<(), Failure> {
        let name = &self.args.member.name;
        if let Some(Predecessor { name: old, leaves_first: true }) = &self.predecessor {
            membership::refuse_on_own_node(self.node, old).await?;
            membership::remove(self.node, old, None, self.args.force).await?;
            note(&membership::removed_first(&self.status, old));
        }
        // `member replace` can then finish this replacement.
        let marker = match &self.predecessor {
            Some(old) if !old.leaves_first => membership::addition_id(&self.status, &old.name, self.key)?,
            _ => None,
        };
        membership::add(self.node, name, self.key, self.votes, marker, self.args.force).await?;
        Ok(())
    }

    async fn update_relays(&self) -> Result<Cluster, Failure> {
        let Placement { name, address } = &self.args.member;
        members::update(self.node, Some(&self.args.member), None).await.map_err(|failure| {
            let flag = if self.votes { "" } else { " --learner" };
            failure.hint(format!("{name} was added, but has no bundle yet: bankctl cluster add {name}={address}{flag}"))
        })
    }

    /// The steps that the bundle carries to its machine, where `cluster install` prints them.
    fn steps_after_install(&self, bundle: &Bundle) -> Vec<String> {
        let name = &self.args.member.name;
        let mut steps = Vec::new();
        if let Some(Predecessor { name: old, leaves_first: false }) = &self.predecessor {
            let ready = if self.votes { "as a voter" } else { "at the current height" };
            steps.push(format!("once bankctl member lists {name} {ready}: bankctl member remove {old}"));
        }
        steps.push(if self.votes {
            "anyone who verifies receipts or backups needs a new keys file: bankctl keys --since OLD > NEW".to_owned()
        } else {
            format!("when a voter fails, {name} takes over with: bankctl member replace VOTER {name}")
        });
        if bundle.keeps_gateway_off {
            steps.push(format!(
                "the gateway stays off, as on the member that wrote this bundle. Once any payments that the recovery has dropped \
                 are reconciled: {START_GATEWAY}"
            ));
        }
        if let Some(old) = &self.predecessor
            && bundle.shares_machine()
        {
            steps.push(one_machine::retire_step(&old.name));
        }
        steps
    }
}

/// Returns the new member with the port of its relay, and the relays for its bundle, working ones first.
fn bundled(cluster: &Cluster, member: &Placement) -> (Placement, Vec<Address>) {
    let own = cluster.listed().iter().find(|relay| relay.member.as_deref() == Some(member.name.as_str()));
    let own = own.and_then(|relay| relay.address.parse::<Address>().ok());
    let address = own.filter(|own| own.host == member.address.host).unwrap_or_else(|| member.address.clone());
    let mut relays: Vec<Address> = cluster.listed().iter().filter_map(|relay| relay.address.parse().ok()).collect();
    relays.sort_by_key(|relay| !cluster.is_up(&relay.to_string()));
    (Placement { name: member.name.clone(), address }, relays)
}
