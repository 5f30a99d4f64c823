//! The steps after the change of identity. Each looks at what is there, so all can be repeated.

use std::path::Path;
use std::time::Duration;

use raftbank_api::relay_list::is_loopback;
use raftbank_api::{MemberPart, StatusReply};
use raftbank_client::NodeClient;
use raftbank_member::job::{Job, Recovery, Stage};
use raftbank_wire::admission::Secret;

use super::comparison::Origin;
use super::members::{self, Members};
use super::notes::Notes;
use super::report::{self, Recovered};
use super::{RecoverArgs, keys_files};
use crate::commands::cluster::deployment::add::{self, NewMember, Purpose};
use crate::commands::cluster::deployment::address::{Address, Placement};
use crate::commands::cluster::deployment::bundle::{Bundle, NewFile};
use crate::commands::cluster::deployment::config::{ConfigFile, write_secret};
use crate::commands::cluster::deployment::job::LocalNode;
use crate::commands::cluster::deployment::relays::{self, Cluster, machine, member_list};
use crate::commands::cluster::deployment::systemd::{self, BACKUP, BACKUP_TIMER, GATEWAY, RELAY, START_GATEWAY};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::host;
use crate::membership;
use crate::output::note;

/// How long a node that has started gets to elect itself.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(120);

pub async fn run(context: &Context, args: &RecoverArgs, mut node: LocalNode, job: Job) -> Result<(), Failure> {
    let (Stage::Made(made), Some(mut notes), Some(task)) = (&job.stage, Notes::of(&job), &job.task) else {
        unreachable!("a recovery has made its data directory")
    };
    let recovery = made.recovery.clone().unwrap_or_default();
    if let Some(restore) = &notes.restore {
        if !context.out.is_json() {
            context.out.tell(&made.text);
        }
        node = configure_restored(&restore.own).await?;
    }
    let status = start_node(&node, &recovery).await?;
    let client = node.client();
    reset_relay(&status).await?;
    let mut first = Vec::from_iter(start_gateway(&notes).await);

    let mut members = Members::of(&notes.members, &node, Origin::Member).await?;
    members.own_address = members.own_address.or_else(|| Some(notes.restore.clone()?.own.address));
    if status.members.len() == 1 {
        list_own_relay(&client, &members).await?;
    }
    let keys = keys_files::save_new(&status, &notes.dir)?;
    let mut bundles = Vec::new();
    for member in &members.others {
        let path = members::bundle_path(&notes.dir, member);
        bundles.extend(write_bundle(&client, member, &path, &notes, args).await?.map(|bundle| (path, bundle)));
        notes.bundled.push(member.clone());
        node.record(&Job { task: Some(notes.task(task.command.clone())), ..job.clone() })?;
    }
    note("taking the new cluster's first backup. You can install the bundles meanwhile");
    // A run that began before the recovery would not cover the new cluster.
    first.extend(systemd::tolerate(systemd::control(&["restart", BACKUP]).await, BACKUP));
    if notes.restore.is_some() {
        first.extend(systemd::tolerate(systemd::enable("start", &[BACKUP_TIMER]).await, BACKUP_TIMER));
    }

    let is_here = |name: &str| bundles.iter().any(|(_, bundle): &(_, Bundle)| bundle.node.as_str() == name);
    let awaited = status.members.iter().filter(|member| member.part == MemberPart::Joining && !member.reachable);
    let awaited = awaited.map(|member| member.id.clone()).filter(|name| !is_here(name)).collect();
    let recovered = Recovered { status: &status, made, recovery: &recovery, notes: &notes, keys, bundles, awaited };
    first.extend(report::next_steps(&client, &recovered).await);
    report::print(context.out, &recovered, &first);
    node.end_job()
}

/// Gives the machine the name of the restored member, and what a blank one lacks to reach a relay.
async fn configure_restored(own: &Placement) -> Result<LocalNode, Failure> {
    let mut file = ConfigFile::node(&host::etc())?;
    file.set("node", "id", own.name.as_str())?;
    file.set_relays(std::slice::from_ref(&own.address))?;
    let secret = file.settings(&[])?.relay.secret;
    if !secret.exists() {
        write_secret(&secret, &Secret::new(rand::random()).to_text())?;
    }
    file.write()?;
    systemd::set_owners().await?;
    LocalNode::plain(&file)
}

/// Returns the node's status once it leads the new cluster.
async fn start_node(node: &LocalNode, recovery: &Recovery) -> Result<StatusReply, Failure> {
    for sibling in node.siblings()? {
        // It may have been rebuilt since an earlier run.
        if !sibling.client().status().await.is_ok_and(|status| hex::encode(status.cluster_id) == recovery.cluster) {
            note(&format!("stopping {}, which belongs to the old cluster", sibling.unit));
            systemd::disable(&[&sibling.unit]).await?;
        }
    }
    systemd::enable("start", &[&node.unit]).await?;
    let status = membership::leader_status(&node.client().within(ELECTION_TIMEOUT).patient()).await?;
    if hex::encode(status.cluster_id) != recovery.cluster {
        let message = format!("{} has started with its old data, not with {}", node.unit, node.dir().display());
        return Err(Failure::internal(message).hint(format!("look for overrides with: systemctl cat {}", node.unit)));
    }
    Ok(node.client().status().await?)
}

/// Has this machine's relay, if it runs one, forget the old cluster.
async fn reset_relay(status: &StatusReply) -> Result<(), Failure> {
    let is_in_use = systemd::is_in_use(RELAY).await;
    if member_list::is_foreign(&status.cluster_id)? {
        note(&format!("resetting {RELAY}, which remembers the old cluster"));
        systemd::control(&["stop", RELAY]).await?;
        member_list::reassign(Some(&status.cluster_id))?;
    }
    // Setting the relay list starts the relay again if this fails, as on a machine whose address has changed.
    if is_in_use && let Err(failure) = systemd::control(&["start", RELAY]).await {
        note(&format!("warning: {}", failure.message));
    }
    Ok(())
}

/// Restarts the gateway, which stays with the cluster that it first saw. Returns the step that starts it, if it is off.
async fn start_gateway(notes: &Notes) -> Option<String> {
    if notes.keeps_gateway_off() {
        return Some(format!(
            "reconcile the dropped payments with your applications, because a retry would now pay again. Repeat the \
             dropped token revocations, freezes and period closes. Only then, run on every member:\n{START_GATEWAY}"
        ));
    }
    if notes.restore.is_none() && !systemd::is_in_use(GATEWAY).await {
        return Some(format!("the gateway here is off. To start it:\n{START_GATEWAY}"));
    }
    systemd::tolerate(systemd::enable("restart", &[GATEWAY]).await, GATEWAY)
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

/// Returns the member's bundle, or `None` if it has been installed or moved away.
async fn write_bundle(
    node: &NodeClient,
    member: &Placement,
    path: &Path,
    notes: &Notes,
    args: &RecoverArgs,
) -> Result<Option<Bundle>, Failure> {
    let status = membership::leader_status(node).await?;
    if let Some(added) = membership::member(&status, &member.name) {
        if added.reachable || added.part != MemberPart::Joining {
            return Ok(None);
        }
        let is_current = |it: &Bundle| it.member_key() == Some(added.key) && it.address.host == member.address.host;
        let bundle = Bundle::read(path).ok().filter(is_current);
        // Adding the member again would invalidate its bundle, wherever that is by now.
        if bundle.is_some() || notes.bundled.iter().rfind(|it| it.name == member.name) == Some(member) {
            return Ok(bundle);
        }
    }
    note(&format!("adding {}, and writing {}", member.name, path.display()));
    NewFile::check(path)?;
    let new = NewMember { member: member.clone(), force: false, lifetime: args.lifetime };
    let bundle = add::add(node, &new, Purpose::Add { is_learner: false }).await?;
    NewFile::reserve(path)?.write(&bundle.to_text())?;
    Ok(Some(bundle))
}
