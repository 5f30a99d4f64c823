//! Changes the relay list when members are added and removed.

use std::time::Duration;

use raftbank_api::MemberPart;
use raftbank_api::relay_list::{ListedRelay, RELAYS_CHANGED, command, is_loopback};
use raftbank_client::NodeClient;
use tokio::time::{Instant, sleep};

use super::list::{self, Cluster};
use super::{STOP_RELAY, machine, placement};
use crate::commands::cluster::deployment::address::{Address, Placement};
use crate::failure::Failure;
use crate::output::note;

/// Attempts at a change that loses against concurrent ones.
const ATTEMPTS_MAX: usize = 4;
/// How long a node that has just started gets to connect to its relays and hear from its peers.
const CONNECT_WAIT: Duration = Duration::from_secs(5);

/// Checks that a new member at `address` can reach a relay. The survivor of a quorum loss starts one if it has none.
pub async fn prepare(node: &NodeClient, address: &Address) -> Result<(), Failure> {
    let cluster = wait(node, |cluster| !cluster.relays.up.is_empty()).await?;
    if cluster.relays.up.is_empty() {
        return start_first_relay(node, &cluster, address).await;
    }
    for relay in list::addresses(&cluster.relays.list) {
        let why = match relay.parse::<Address>() {
            Err(why) => why,
            Ok(_) if is_loopback(relay) && !address.is_loopback() => "it is a loopback address".to_owned(),
            Ok(_) => continue,
        };
        return Err(Failure::usage("bad_relay", format!("a new member cannot use this node's relay {relay}: {why}"))
            .hint("list the relays by addresses that other machines can reach: bankctl cluster relays ADDRESS"));
    }
    Ok(())
}

/// Starts a relay on this machine if its node is the survivor of a quorum loss. Otherwise, the operator must decide.
async fn start_first_relay(node: &NodeClient, cluster: &Cluster, new_member: &Address) -> Result<(), Failure> {
    let own = machine::address_towards(new_member);
    let is_repairable = cluster.status.relays.iter().any(|relay| relay.refused.is_some())
        || cluster.listed().iter().any(|relay| cluster.is_own(relay));
    let is_survivor = cluster.status.members.len() == 1 && !is_repairable;
    if is_survivor
        && let Some(own) = own.clone()
        && machine::packaged(node).await.is_ok()
    {
        note(&format!("no relay works, so this machine runs a relay at {own}"));
        return super::change(node, &[own], false).await.map(drop);
    }
    let own = own.map_or_else(|| "ADDRESS".to_owned(), |own| own.to_string());
    let next = vec![
        "if a relay can be repaired, bankctl doctor says how".to_owned(),
        format!("otherwise, run a relay on this machine: {}", command([own.as_str()])),
    ];
    Err(Failure { next, ..Failure::usage("no_relay", "no relay works, so a new member could not join") })
}

/// The list for the cluster's members, of which one `arrives` and one `leaves`.
fn in_step(cluster: &Cluster, arrives: Option<&Placement>, leaves: Option<&str>) -> Vec<ListedRelay> {
    let staying = cluster.status.members.iter().filter(|member| Some(member.id.as_str()) != leaves);
    let names: Vec<&str> = staying.map(|member| member.id.as_str()).collect();
    let voters = cluster.status.members.iter().filter(|member| member.part != MemberPart::Learner).count();
    placement::in_step(&cluster.relays, &names, voters, arrives)
}

/// Brings the list in step with the members, of which one `arrives` and one `leaves`.
pub async fn update(node: &NodeClient, arrives: Option<&Placement>, leaves: Option<&str>) -> Result<Cluster, Failure> {
    let mut attempts = 1;
    loop {
        let cluster = Cluster::read(node).await?;
        let relays = in_step(&cluster, arrives, leaves);
        // Only a list that was set retires the relay of a former member.
        let is_former = |relay: &ListedRelay| relay.member.as_deref().is_some_and(|name| !cluster.is_member(name));
        if relays == cluster.listed() && (cluster.relays.list.version > 0 || !relays.iter().any(is_former)) {
            return Ok(cluster);
        }
        match cluster.set(node, relays).await {
            Err(failure) if failure.code == RELAYS_CHANGED && attempts < ATTEMPTS_MAX => attempts += 1,
            result => return result,
        }
    }
}

/// Runs the `removal` of a member, and then takes its relay off the list. Also returns the advice for its machine, if it
/// has a relay.
pub async fn follow_removal<T>(
    node: &NodeClient,
    name: &str,
    removal: impl Future<Output = Result<T, Failure>>,
) -> Result<(T, Option<String>), Failure> {
    let has_relay = |relays: &[ListedRelay]| relays.iter().any(|relay| relay.member.as_deref() == Some(name));
    let mut cluster = Cluster::read(node).await?;
    if !has_relay(cluster.listed()) {
        return Ok((removal.await?, None));
    }
    // Only a list that was set retires the relay of a former member.
    if cluster.relays.list.version == 0 {
        let relays = cluster.listed().to_vec();
        cluster = cluster.set(node, relays).await?;
    }
    let removed = removal.await?;
    // A node that is removed can no longer pass a list on. Its relay is retired, and leaves with the next change.
    if cluster.status.node != name
        && let Err(failure) = update(node, None, Some(name)).await
    {
        note(&format!("warning: the relay of {name} is still listed: {}", failure.message));
    }
    let advice = if has_relay(&in_step(&cluster, None, Some(name))) {
        let others = cluster.listed().iter().filter(|relay| relay.member.as_deref() != Some(name));
        format!(
            "the cluster has too few relays without the relay of {name}. Before you retire its machine, run this on a \
             member without a relay, with that member's address: {} ADDRESS",
            command(others.map(|relay| relay.address.as_str()).filter(|address| cluster.is_up(address)))
        )
    } else {
        // This node's connections do not show what the others can reach.
        format!(
            "the relay of {name} is no longer needed, unless bankctl status on a member says that a node may still \
             depend on it; on its machine: {STOP_RELAY}"
        )
    };
    Ok((removed, Some(advice)))
}

/// Returns the cluster once it is ready, or as it is after [`CONNECT_WAIT`].
pub async fn wait(node: &NodeClient, is_ready: impl Fn(&Cluster) -> bool) -> Result<Cluster, Failure> {
    let deadline = Instant::now() + CONNECT_WAIT;
    loop {
        let cluster = Cluster::read(node).await?;
        if is_ready(&cluster) || Instant::now() >= deadline {
            return Ok(cluster);
        }
        sleep(Duration::from_millis(100)).await;
    }
}
