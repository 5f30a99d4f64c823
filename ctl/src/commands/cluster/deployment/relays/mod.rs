//! `cluster relays`: sets the cluster's relay list, and adapts this machine to it.

mod list;
pub mod machine;
pub mod member_list;
pub mod members;
pub mod placement;

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use raftbank_api::relay_list::{LISTED_MAX, ListedRelay, PORTABLE_MAX, command, is_loopback, needed};
use raftbank_api::relay_problem::RelayProblem;
use raftbank_api::{MemberPart, codes};
use raftbank_client::NodeClient;
use serde_json::json;
use tokio::net::lookup_host;
use tokio::time::timeout;

pub use self::list::Cluster;
use super::address::Address;
use super::config::ConfigFile;
use super::next_steps;
use super::systemd::{self, NODE, RELAY};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::note;

pub const STOP_RELAY: &str = "systemctl disable --now raftbank-relayd";
const LOOKUP_WAIT: Duration = Duration::from_secs(10);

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

pub async fn run(context: &Context, args: &RelaysArgs) -> Result<(), Failure> {
    let (is_shared, next) = change(&context.node, &args.relays, args.force).await?;
    let relays: Vec<String> = args.relays.iter().map(Address::to_string).collect();
    context.out.result(json!({ "relays": relays, "next": next }), || {
        let whose = if is_shared { "the cluster's" } else { "this node's" };
        let steps = if next.is_empty() { String::new() } else { format!(". {}", next_steps(&next)) };
        format!("{whose} relays are now {}{steps}", relays.join(", "))
    });
    Ok(())
}

/// Returns whether the list has become the cluster's, and the remaining steps.
pub async fn change(node: &NodeClient, relays: &[Address], force: bool) -> Result<(bool, Vec<String>), Failure> {
    let addresses: Vec<String> = relays.iter().map(Address::to_string).collect();
    check_distinct(relays).await?;
    let before = Cluster::read(node).await;
    let packaged = machine::packaged(node).await;
    let before = match before {
        Ok(cluster) if cluster.has_list => cluster,
        Err(failure) if failure.code != codes::UNREACHABLE => return Err(failure),
        _ => return configure_only(packaged?, relays, force).await.map(|step| (false, vec![step])),
    };
    let file = match packaged {
        Err(failure) if [codes::NOT_INSTALLED, codes::NOT_ROOT].contains(&failure.code.as_str()) => None,
        file => Some(file?),
    };
    let own = if file.is_some() { local(relays).await } else { Vec::new() };
    let problems = list::probe(Some(node), addresses.clone()).await?;
    let start = to_start(relays, &own, &problems).await;
    if !force {
        check_reach(&before, &addresses, &problems, start)?;
    }
    check_probes(Some(&before), &addresses, &problems, start, force)?;
    if let Some(index) = start {
        machine::start_relay(relays[index].listen_socket(false)).await?;
        let started = &addresses[index..=index];
        check_probes(None, started, &list::probe(Some(node), started.to_vec()).await?, None, force)?;
    }

    let entry = |(index, address): (usize, &String)| {
        let known = before.listed().iter().find(|relay| relay.address == *address);
        let known = known.and_then(|relay| relay.member.clone()).filter(|name| before.is_member(name));
        let member = own.contains(&index).then(|| before.status.node.clone()).or(known);
        ListedRelay { address: address.clone(), member }
    };
    let entries = addresses.iter().enumerate().map(entry).collect();
    let is_dropped = |relay: &&ListedRelay| before.is_up(&relay.address) && !addresses.contains(&relay.address);
    let mut dropped: Vec<ListedRelay> = before.listed().iter().filter(is_dropped).cloned().collect();
    let after = before.set(node, entries).await?.await_move(node).await?;
    dropped.retain(|old| old.member.is_none() || after.listed().iter().all(|relay| relay.member != old.member));

    if let Some(mut file) = file {
        let is_direct = problems.iter().enumerate().all(|(index, problem)| problem.is_none() || start == Some(index));
        configure(&mut file, &after, relays, is_direct)?;
        file.write()?;
        // Behind NAT, a relay without a known member may be this machine's.
        let is_elsewhere = |relay: &ListedRelay| relay.member.is_some() && !after.is_own(relay);
        if is_direct && after.has_moved() && after.listed().iter().all(is_elsewhere) && systemd::is_up(RELAY).await {
            machine::stop_relay().await?;
            dropped.retain(|relay| !after.is_own(relay));
        }
    }
    Ok((true, advice(&after, &dropped)))
}

/// A node that is stopped, or runs 0.4.0, can only be given addresses in its configuration.
async fn configure_only(mut file: ConfigFile, relays: &[Address], force: bool) -> Result<String, Failure> {
    if relays.len() > PORTABLE_MAX {
        return Err(Failure::usage("bad_relay", "more than three relays need a running node that is newer than 0.4.0"));
    }
    let addresses: Vec<String> = relays.iter().map(Address::to_string).collect();
    let problems = list::probe(None, addresses.clone()).await?;
    let start = to_start(relays, &local(relays).await, &problems).await;
    check_probes(None, &addresses, &problems, start, force)?;
    // As seeds, addresses that the node has given up before would not be dialled.
    file.set_relays_pinning(relays, relays)?;
    if let Some(index) = start {
        machine::start_relay(relays[index].listen_socket(false)).await?;
    }
    file.write()?;
    systemd::control(&["try-restart", NODE]).await?;
    Ok("the node was stopped or outdated, so only its configuration has changed. To set the cluster's list, repeat this \
        command on a running member"
        .to_owned())
}

/// The indexes of this machine's addresses.
async fn local(relays: &[Address]) -> Vec<usize> {
    let mut own = Vec::new();
    for (index, relay) in relays.iter().enumerate() {
        // The probe reports a name that cannot be resolved.
        own.extend(relay.is_local().await.unwrap_or(false).then_some(index));
    }
    own
}

/// The address to run this machine's relay at: its own, if nothing listens there.
async fn to_start(relays: &[Address], own: &[usize], problems: &[Option<String>]) -> Option<usize> {
    let first = *own.first().filter(|_| own.iter().all(|index| problems[*index].is_some()))?;
    list::connect(&relays[first].to_string()).await.is_err().then_some(first)
}

/// Refuses two names for one relay, which would pass for redundancy.
async fn check_distinct(relays: &[Address]) -> Result<(), Failure> {
    let mut seen = BTreeMap::new();
    for (index, relay) in relays.iter().enumerate() {
        // The probe reports a name that cannot be resolved.
        let Ok(Ok(sockets)) = timeout(LOOKUP_WAIT, lookup_host(relay.to_string())).await else { continue };
        if let Some(other) = sockets.filter_map(|socket| seen.insert(socket, index)).find(|other| *other != index) {
            return Err(Failure::usage("bad_relay", format!("{} and {relay} are the same relay", relays[other])));
        }
    }
    Ok(())
}

/// Refuses a list that the other members could not use, or could not be told.
fn check_reach(
    cluster: &Cluster,
    addresses: &[String],
    problems: &[Option<String>],
    start: Option<usize>,
) -> Result<(), Failure> {
    if cluster.status.members.len() == 1 {
        return Ok(());
    }
    let is_one_machine = list::addresses(&cluster.relays.list).all(is_loopback);
    if let Some(address) = addresses.iter().find(|address| is_loopback(address) && !is_one_machine) {
        return Err(Failure::usage("bad_relay", format!("other members cannot reach the loopback address {address}"))
            .hint("list the address that they use; a route for this node alone belongs in its relay.addresses"));
    }
    let mut up = cluster.listed().iter().filter(|relay| cluster.is_up(&relay.address)).peekable();
    let is_only_relay = up.peek().is_some() && up.all(|relay| cluster.is_own(relay));
    if start.is_some() && is_only_relay && problems.iter().all(Option::is_some) {
        let message = "moving the only working relay would cut the other members off before they learn its new address";
        return Err(Failure::usage("bad_relay", message)
            .hint("first add a relay on another member, or add --force and then repeat the command on every member"));
    }
    Ok(())
}

/// Refuses a new relay that does not work, and a list in which none does. A listed relay may be down for now.
fn check_probes(
    cluster: Option<&Cluster>,
    addresses: &[String],
    problems: &[Option<String>],
    start: Option<usize>,
    force: bool,
) -> Result<(), Failure> {
    let mut failures = Vec::new();
    let mut is_new = false;
    for (index, (address, problem)) in addresses.iter().zip(problems).enumerate() {
        let is_listed = cluster.is_some_and(|cluster| cluster.listed().iter().any(|relay| relay.address == *address));
        let is_rerouted = cluster.is_some_and(|cluster| {
            cluster.is_up(address) && cluster.status.relays.iter().all(|relay| relay.address != *address)
        });
        if let Some(why) = problem.as_ref().filter(|_| start != Some(index) && !is_rerouted) {
            failures.push(format!("no working relay at {address}: {why}"));
            is_new |= !is_listed;
        }
    }
    if force || !is_new && failures.len() < addresses.len() {
        for failure in &failures {
            note(&format!("warning: {failure}"));
        }
        return Ok(());
    }
    let repair = problems.iter().flatten().find_map(|why| RelayProblem::of(why)).map(RelayProblem::remedy);
    let start = "to start a relay on a member, run this command there, with one new relay at a time";
    let next = vec![repair.unwrap_or_else(|| start.to_owned()), "to set the list anyway, add --force".to_owned()];
    Err(Failure { next, ..Failure::usage("no_relay", format!("{}; the list is unchanged", failures.join("; "))) })
}

/// Rewrites `relay.addresses`: the operator's unlisted addresses, the connections that a member may still need, and then
/// the list, within the limit of a rollback to 0.4.0.
fn configure(file: &mut ConfigFile, cluster: &Cluster, relays: &[Address], is_direct: bool) -> Result<(), Failure> {
    let connected = cluster.status.relays.iter().filter(|relay| relay.connected);
    let routes = connected.filter_map(|relay| relay.address.parse::<Address>().ok());
    let needs_routes = !is_direct || !cluster.has_moved();
    let routes: Vec<Address> = routes.filter(|route| needs_routes && !relays.contains(route)).collect();
    // Without a record, a connection that stands in for a listed address is taken for the operator's.
    let mut pinned = file.pinned_relays()?.unwrap_or_else(|| if is_direct { Vec::new() } else { routes.clone() });
    pinned.retain(|address| !relays.contains(address));
    let seeds = routes.iter().chain(relays).filter(|address| !pinned.contains(address));
    let all: Vec<Address> = pinned.iter().chain(seeds).take(PORTABLE_MAX.max(pinned.len())).cloned().collect();
    file.set_relays_pinning(&all, &pinned)
}

fn advice(cluster: &Cluster, dropped: &[ListedRelay]) -> Vec<String> {
    let mut next = Vec::from_iter(cluster.advice_for_old_members());
    if !cluster.relays.list.is_confirmed() {
        next.push(
            "no quorum has stored this list yet, so any other list that a quorum has stored meanwhile will replace it"
                .into(),
        );
    }
    let absent = cluster.behind(false);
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
    if !dropped.is_empty() {
        next.push(
            "before you roll a node back to 0.4.0, put up to three of these relays in its relay.addresses".into(),
        );
    }
    next
}
