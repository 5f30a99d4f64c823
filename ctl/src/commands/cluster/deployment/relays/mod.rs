//! `cluster relays`: sets the cluster's relay list, and adapts this machine to it.

mod list;
pub mod machine;
pub mod member_list;
pub mod members;
pub mod placement;
mod probes;

use clap::Args;
use raftbank_api::relay_list::{LISTED_MAX, ListedRelay, command, needed};
use raftbank_api::{MemberPart, codes};
use raftbank_client::NodeClient;
use serde_json::json;

pub use self::list::Cluster;
use self::probes::{Probes, check_distinct};
use super::address::Address;
use super::config::ConfigFile;
use super::next_steps;
use super::systemd::{self, NODE, RELAY};
use crate::context::Context;
use crate::failure::Failure;

pub const STOP_RELAY: &str = "systemctl disable --now raftbank-relayd";

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it once, as root on a member; the others follow without a restart. To add a relay or change its address, run it on \
that relay's machine, where it also configures and starts the relay. Every address is probed first.

Example:
  bankctl cluster relays 10.0.0.11 10.0.0.14")]
pub struct RelaysArgs {
    /// All relays of the cluster, at most eight. The default port is 7400.
    #[arg(required = true, num_args = 1..=LISTED_MAX, value_name = "ADDRESS")]
    relays: Vec<Address>,
    /// Set the list even if a relay does not work, or members may be cut off.
    #[arg(long)]
    force: bool,
}

/// What [`change`] has done.
pub struct Changed {
    /// The list has become the cluster's. Otherwise, only this node's configuration has changed.
    is_shared: bool,
    next: Vec<String>,
}

pub async fn run(context: &Context, args: &RelaysArgs) -> Result<(), Failure> {
    let Changed { is_shared, next } = change(&context.node, &args.relays, args.force).await?;
    let relays: Vec<String> = args.relays.iter().map(Address::to_string).collect();
    context.out.result(json!({ "relays": relays, "next": next }), || {
        let whose = if is_shared { "the cluster's" } else { "this node's" };
        let steps = if next.is_empty() { String::new() } else { format!(". {}", next_steps(&next)) };
        format!("{whose} relays are now {}{steps}", relays.join(", "))
    });
    Ok(())
}

/// Sets the cluster's list, or only this node's configuration if the node cannot pass a list on.
pub async fn change(node: &NodeClient, relays: &[Address], force: bool) -> Result<Changed, Failure> {
    check_distinct(relays).await?;
    let cluster = Cluster::read(node).await;
    let packaged = machine::packaged(node).await;
    match cluster {
        Ok(cluster) => {
            let file = match packaged {
                Ok(file) => Some(file),
                Err(failure) if [codes::NOT_INSTALLED, codes::NOT_ROOT].contains(&failure.code.as_str()) => None,
                Err(failure) => return Err(failure),
            };
            let next = set_list(node, cluster, file, relays, force).await?;
            Ok(Changed { is_shared: true, next })
        }
        Err(failure) if failure.code != codes::UNREACHABLE => Err(failure),
        Err(_) => {
            let step = configure_only(packaged?, relays, force).await?;
            Ok(Changed { is_shared: false, next: vec![step] })
        }
    }
}

/// Sets the cluster's list, and returns the remaining steps. Without `file`, the configuration of the packaged node,
/// this machine's files and units are left alone.
async fn set_list(
    node: &NodeClient,
    before: Cluster,
    file: Option<ConfigFile>,
    relays: &[Address],
    force: bool,
) -> Result<Vec<String>, Failure> {
    let own = if file.is_some() { local(relays).await } else { Vec::new() };
    let mut probes = Probes::run(Some(node), relays).await?;
    probes.choose_relay_to_start(&own).await;
    if !force {
        probes.check_reach(&before)?;
    }
    probes.check_working(Some(&before), force)?;
    if let Some(index) = probes.to_start {
        machine::start_relay(relays[index].listen_socket(false)).await?;
        Probes::run(Some(node), &relays[index..=index]).await?.check_working(None, force)?;
    }

    let entries = with_members(&before, relays, &own);
    let mut dropped = running_but_unlisted(&before, &entries);
    let after = before.set(node, entries).await?.await_move(node).await?;
    // A member that still has a relay in the list has only changed that relay's address.
    dropped.retain(|old| old.member.is_none() || after.listed().iter().all(|relay| relay.member != old.member));

    if let Some(mut file) = file {
        let is_direct = probes.is_direct();
        configure(&mut file, &after, relays, is_direct)?;
        file.write()?;
        if is_direct && is_own_relay_unused(&after) && systemd::is_up(RELAY).await {
            machine::stop_relay().await?;
            dropped.retain(|relay| !after.is_own(relay));
        }
    }
    Ok(advice(&after, &dropped))
}

/// The entries of the new list, each with the member on whose machine the relay runs, if that is known.
fn with_members(cluster: &Cluster, relays: &[Address], own: &[usize]) -> Vec<ListedRelay> {
    let mut entries = Vec::new();
    for (index, relay) in relays.iter().enumerate() {
        let address = relay.to_string();
        let member = if own.contains(&index) {
            Some(cluster.status.node.clone())
        } else {
            let listed = cluster.listed().iter().find(|listed| listed.address == address);
            listed.and_then(|listed| listed.member.clone()).filter(|name| cluster.is_member(name))
        };
        entries.push(ListedRelay { address, member });
    }
    entries
}

/// The cluster's running relays that the new list leaves out.
fn running_but_unlisted(cluster: &Cluster, new_list: &[ListedRelay]) -> Vec<ListedRelay> {
    let running = cluster.listed().iter().filter(|relay| cluster.is_up(&relay.address));
    running.filter(|relay| new_list.iter().all(|new| new.address != relay.address)).cloned().collect()
}

/// Whether all members have moved to relays that are known to be on other machines.
fn is_own_relay_unused(cluster: &Cluster) -> bool {
    // Behind NAT, a relay without a known member may be this machine's.
    let is_elsewhere = |relay: &ListedRelay| relay.member.is_some() && !cluster.is_own(relay);
    cluster.has_moved() && cluster.listed().iter().all(is_elsewhere)
}

/// A node that is stopped can only be given addresses in its configuration.
async fn configure_only(mut file: ConfigFile, relays: &[Address], force: bool) -> Result<String, Failure> {
    let mut probes = Probes::run(None, relays).await?;
    probes.choose_relay_to_start(&local(relays).await).await;
    probes.check_working(None, force)?;
    // As seeds, addresses that the node has given up before would not be dialled.
    file.set_relays_pinning(relays, relays)?;
    if let Some(index) = probes.to_start {
        machine::start_relay(relays[index].listen_socket(false)).await?;
    }
    file.write()?;
    systemd::control(&["try-restart", NODE]).await?;
    Ok("the node was stopped, so only its configuration has changed. To set the cluster's list, repeat this \
        command on a running member"
        .to_owned())
}

/// The indexes of this machine's addresses.
async fn local(relays: &[Address]) -> Vec<usize> {
    let mut own = Vec::new();
    for (index, relay) in relays.iter().enumerate() {
        // The probe reports a name that cannot be resolved.
        if relay.is_local().await.unwrap_or(false) {
            own.push(index);
        }
    }
    own
}

/// Rewrites `relay.addresses`: the operator's unlisted addresses, the connections that a member may still need, and then
/// the list. The node learns any others from those.
fn configure(file: &mut ConfigFile, cluster: &Cluster, relays: &[Address], is_direct: bool) -> Result<(), Failure> {
    let connected = cluster.status.relays.iter().filter(|relay| relay.connected);
    let routes = connected.filter_map(|relay| relay.address.parse::<Address>().ok());
    let needs_routes = !is_direct || !cluster.has_moved();
    let routes: Vec<Address> = routes.filter(|route| needs_routes && !relays.contains(route)).collect();
    // Without a record, a connection that stands in for a listed address is taken for the operator's.
    let mut pinned = file.pinned_relays()?.unwrap_or_else(|| if is_direct { Vec::new() } else { routes.clone() });
    pinned.retain(|address| !relays.contains(address));
    let seeds = routes.iter().chain(relays).filter(|address| !pinned.contains(address));
    let all: Vec<Address> = pinned.iter().chain(seeds).take(LISTED_MAX).cloned().collect();
    file.set_relays_pinning(&all, &pinned)
}

fn advice(cluster: &Cluster, dropped: &[ListedRelay]) -> Vec<String> {
    let mut next = Vec::new();
    if !cluster.relays.list.is_confirmed() {
        next.push(
            "no quorum has stored this list yet, so any other list that a quorum has stored meanwhile will replace it"
                .into(),
        );
    }
    let absent = [cluster.behind(true), cluster.behind(false)].concat();
    if !absent.is_empty() {
        next.push(format!(
            "not reached: {}. A member learns the list through any running relay that it knows. If it knows no running \
             relay, run on its machine: {}",
            absent.join(", "),
            command(list::addresses(&cluster.relays.list))
        ));
    }
    let voters = cluster.status.members.iter().filter(|member| member.part == MemberPart::Voter).count();
    if cluster.listed().len() < needed(voters) {
        next.push(format!("add a relay: {voters} voters need {} to survive the loss of any minority", needed(voters)));
    }
    if cluster.has_moved() {
        next.extend(dropped.iter().map(|ListedRelay { address, .. }| {
            format!("unless it is listed by another address, stop the relay at {address}; there: {STOP_RELAY}")
        }));
    } else if let Some(moving) = cluster.moving() {
        next.push(format!(
            "{}. Run bankctl doctor on those members, and leave all relays running while bankctl status reports this",
            moving.message
        ));
    }
    next
}
