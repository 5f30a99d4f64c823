//! The steps after the change of identity. Each looks at what is there, so all can be repeated.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use raftbank_api::relay_list::is_loopback;
use raftbank_api::{MemberPart, StatusReply};
use raftbank_client::NodeClient;

use super::comparison::Origin;
use super::journal::Journal;
use super::local_node::LocalNode;
use super::members::{self, Members};
use super::repeat::LastRecovery;
use super::report::{self, Recovered};
use super::{RecoverArgs, keys_files};
use crate::commands::cluster::deployment::add::{self, NewMember, Purpose};
use crate::commands::cluster::deployment::address::{Address, Placement};
use crate::commands::cluster::deployment::bundle::{Bundle, Lifetime};
use crate::commands::cluster::deployment::install;
use crate::commands::cluster::deployment::relays::{self, Cluster, machine, member_list};
use crate::commands::cluster::deployment::systemd::{self, BACKUP, GATEWAY, RELAY};
use crate::context::Context;
use crate::failure::Failure;
use crate::membership;
use crate::output::note;

/// A little over the limit in raftbank-backup.service.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(13 * 3_600);
/// How long the node gets to load its ledger and to elect itself.
const START_TIMEOUT: Duration = Duration::from_secs(120);

pub async fn run(context: &Context, args: &RecoverArgs, journal: &mut Journal, lock: &File) -> Result<(), Failure> {
    if let Some(bundle) = &journal.bundle {
        install::install_restored(context.out, bundle, None, None, lock).await?;
    }
    // A restore may have given the node another name and data directory.
    let node = LocalNode::select(&context.sockets)?;
    let status = start_node(&node, journal).await?;
    let client = node.client();
    reset_relay(&status).await?;
    // The cluster needs its other voters even if the gateway or the backup fails.
    let gateway = start_gateway(journal).await;

    let members = Members::of(&journal.members, &node, Origin::Member).await?;
    if status.members.len() == 1 {
        list_own_relay(&client, &members).await?;
    }
    let keys = keys_files::save_new(&status, &journal.dir)?;
    let mut bundles = Vec::new();
    for member in &members.others {
        let path = members::bundle_path(&journal.dir, member);
        if let Some(bundle) = write_bundle(&client, member, &path, args.lifetime).await? {
            bundles.push((path, bundle));
        }
    }
    note("taking the new cluster's first backup. You can install the bundles meanwhile");
    // A run that began before the recovery would not cover the new cluster.
    let backup = systemd::control_within(&["restart", BACKUP], BACKUP_TIMEOUT).await;

    let has_gateway = gateway == Ok(true);
    let is_named = |name: &str| members.others.iter().any(|other| other.name.as_str() == name);
    let awaited = status.members.iter().filter(|member| member.part == MemberPart::Joining && !member.reachable);
    let unnamed: Vec<_> = awaited.map(|member| member.id.clone()).filter(|name| !is_named(name)).collect();
    let recovered = Recovered { status: &status, journal, keys, bundles, unnamed, has_gateway };
    let next = report::next_steps(&client, &recovered).await;
    if let Err(failure) = gateway.and(backup) {
        let message = format!("{} leads the new cluster {}, but {}", node.name, recovered.cluster(), failure.message);
        return Err(Failure { message, next: [failure.next, next].concat(), ..failure });
    }
    report::print(context.out, &recovered, &next);
    Journal::remove()
}

/// Returns the node's status once it leads the new cluster, and records that cluster.
async fn start_node(node: &LocalNode, journal: &mut Journal) -> Result<StatusReply, Failure> {
    // Once that is recorded, the other nodes on this machine may be members of the new cluster.
    if journal.cluster.is_none() {
        for sibling in node.siblings()? {
            note(&format!("stopping {}, which belongs to the old cluster", sibling.unit));
            systemd::control(&["disable", "--now", "--quiet", &sibling.unit]).await?;
        }
    }
    if !systemd::is_up(&node.unit).await {
        note(&format!("starting {}", node.unit));
    }
    systemd::control(&["enable", "--now", "--quiet", &node.unit]).await?;
    let status = membership::leader_status(&node.client().within(START_TIMEOUT).patient()).await?;
    let cluster = hex::encode(status.cluster_id);
    if cluster == journal.previous_cluster {
        let message = format!("{} has started with its old data, not with {}", node.unit, node.data_dir.display());
        return Err(Failure::internal(message).hint(format!("look for overrides with: systemctl cat {}", node.unit)));
    }
    LastRecovery { cluster: cluster.clone(), previous_cluster: journal.previous_cluster.clone() }.write()?;
    journal.cluster = Some(cluster);
    journal.write()?;
    Ok(node.client().status().await?)
}

/// Has this machine's relay, if it runs one, forget the old cluster.
async fn reset_relay(status: &StatusReply) -> Result<(), Failure> {
    let is_in_use = systemd::is_in_use(RELAY).await;
    if member_list::is_foreign(&status.cluster_id)? {
        note(&format!("resetting {RELAY}, which remembers the old cluster"));
        systemd::control(&["stop", RELAY]).await?;
        member_list::reassign(&status.cluster_id)?;
    }
    // Setting the relay list starts the relay again if this fails, as on a machine whose address has changed.
    if is_in_use && let Err(failure) = systemd::control(&["start", RELAY]).await {
        note(&format!("warning: {}", failure.message));
    }
    Ok(())
}

/// Restarts the gateway, which stays with the cluster that it first saw. Returns false if the operator has disabled it.
async fn start_gateway(journal: &Journal) -> Result<bool, Failure> {
    let is_restored = journal.bundle.is_some();
    if !is_restored && !systemd::is_in_use(GATEWAY).await {
        return Ok(false);
    }
    note(&format!("starting {GATEWAY}"));
    if is_restored {
        systemd::control(&["enable", "--quiet", GATEWAY]).await?;
    }
    systemd::control(&["restart", GATEWAY]).await?;
    Ok(true)
}

/// Drops the old cluster's relays from the list, and starts a relay here if none is left.
async fn list_own_relay(node: &NodeClient, members: &Members) -> Result<(), Failure> {
    note("setting the new cluster's relay");
    let mut listed = Vec::from_iter(members.own_address.clone());
    // Only the node knows by which address it reaches a relay behind NAT.
    if listed.is_empty() && systemd::is_up(RELAY).await {
        let cluster = relays::members::wait(node, |cluster| !cluster.relays.up.is_empty()).await?;
        let is_one_machine = members.others.iter().all(|other| other.address.is_loopback());
        let reachable = cluster.relays.up.iter().filter(|address| is_one_machine || !is_loopback(address));
        listed.extend(reachable.filter_map(|address| address.parse::<Address>().ok()));
    }
    if listed.is_empty() {
        listed.push(own_address(node, members).await?);
    }
    // The advice is for a cluster that has other members.
    relays::change(node, &listed, false).await.map(drop)
}

/// Without other members, the route to the old relays shows which of this machine's addresses the cluster has used.
async fn own_address(node: &NodeClient, members: &Members) -> Result<Address, Failure> {
    let cluster = Cluster::read(node).await?;
    let old_relays = cluster.listed().iter().filter_map(|relay| relay.address.parse::<Address>().ok());
    let mut routes = old_relays.filter_map(|relay| machine::address_towards(&relay));
    match routes.next() {
        Some(address) if members.others.is_empty() => Ok(address),
        _ => Ok(members.own_placement()?.address),
    }
}

/// Returns the member's bundle, or `None` if it has been installed already.
async fn write_bundle(
    node: &NodeClient,
    member: &Placement,
    path: &Path,
    lifetime: Lifetime,
) -> Result<Option<Bundle>, Failure> {
    let status = membership::leader_status(node).await?;
    if let Some(added) = membership::member(&status, &member.name) {
        if added.reachable || added.part != MemberPart::Joining {
            return Ok(None);
        }
        if let Ok(bundle) = Bundle::read(path)
            && bundle.member_key() == Some(added.key)
            && bundle.address.host == member.address.host
        {
            return Ok(Some(bundle));
        }
    }
    note(&format!("adding {}, and writing {}", member.name, path.display()));
    let new = NewMember { member: member.clone(), force: false, lifetime };
    add::write_bundle(node, &new, Purpose::Add { is_learner: false }, path).await.map(Some)
}
