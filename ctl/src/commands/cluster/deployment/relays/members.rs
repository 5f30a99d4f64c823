//! Keeps enough relays while members are added, installed and removed.

use std::collections::BTreeSet;
use std::time::Duration;

use raftbank_api::MemberPart;
use raftbank_api::relay_list::{ListedRelay, RELAYS_CHANGED, command, is_loopback, needed};
use raftbank_client::NodeClient;
use tokio::time::{Instant, sleep};

use super::list::{self, Cluster};
use super::placement::{self, Arrival};
use super::{STOP_RELAY, machine};
use crate::commands::cluster::deployment::address::{Address, Placement};
use crate::commands::cluster::deployment::bundle::Bundle;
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

/// Updates the list for a member that was added. Returns the result, and the step for members that did not take it.
pub async fn enlist(node: &NodeClient, arrival: Arrival<'_>) -> Result<(Cluster, Option<String>), Failure> {
    let mut attempts = 1;
    loop {
        let cluster = Cluster::read(node).await?;
        let relays = place(&cluster, arrival);
        // Only a list that was set retires the relay of a former member.
        let is_retired = |relay: &ListedRelay| relay.member.as_ref().is_some_and(|name| !cluster.is_member(name));
        if relays == cluster.listed() && (cluster.relays.list.version > 0 || !relays.iter().any(is_retired)) {
            return Ok((cluster, None));
        }
        let is_moved = !relays.iter().map(|relay| relay.address.as_str()).eq(list::addresses(&cluster.relays.list));
        match cluster.set(node, relays).await {
            Err(failure) if failure.code == RELAYS_CHANGED && attempts < ATTEMPTS_MAX => attempts += 1,
            Err(failure) => return Err(failure),
            Ok(cluster) => {
                let advice = if is_moved { cluster.advice_for_stragglers() } else { None };
                return Ok((cluster, advice));
            }
        }
    }
}

/// Catches up with what has happened since a bundle was written: lists its relay if that was dropped, and starts one if
/// the cluster has too few by now. Returns whether it started one.
pub async fn installed(node: &NodeClient, bundle: &Bundle, is_behind_nat: bool) -> Result<bool, Failure> {
    let has_list = |cluster: &Cluster| cluster.status.members.len() > cluster.relays.behind.len() + 1;
    let member = Placement { name: bundle.node.clone(), address: bundle.address.clone() };
    let arrival = Arrival { member: &member, replaces: None, has_relay: bundle.runs_relay() };
    let own = bundle.address.to_string();
    let is_in = |relays: &[ListedRelay]| relays.iter().any(|relay| relay.address == own);
    let is_missing = |cluster: &Cluster| !is_in(cluster.listed()) && is_in(&place(cluster, arrival));
    let cluster = wait(node, |cluster| has_list(cluster) && !is_missing(cluster)).await?;
    // Without a peer's report, a change would overwrite a list that this node has not seen.
    if !has_list(&cluster) || !is_missing(&cluster) {
        return Ok(false);
    }
    if !bundle.runs_relay() {
        machine::start_relay(bundle.address.listen_socket(is_behind_nat)).await?;
    }
    let (_, advice) = enlist(node, Arrival { has_relay: true, ..arrival }).await?;
    if let Some(advice) = &advice {
        note(advice);
    }
    Ok(!bundle.runs_relay())
}

/// Prepares the removal of a member, and returns the advice for afterwards if its machine has a relay.
///
/// `has_standby`: a learner is about to take over the member's vote.
pub async fn before_removal(node: &NodeClient, name: &str, has_standby: bool) -> Result<Option<String>, Failure> {
    let cluster = Cluster::read(node).await?;
    let relays = cluster.listed().to_vec();
    if !cluster.is_member(name) || !relays.iter().any(|relay| relay.member.as_deref() == Some(name)) {
        return Ok(None);
    }
    let advice = advice_on_removal(&cluster, name, has_standby);
    // Only a list that was set retires the relay of a former member.
    if cluster.relays.list.version == 0 {
        cluster.set(node, relays).await?;
    }
    Ok(Some(advice))
}

/// Says whether the cluster can do without the relay of the member that leaves.
fn advice_on_removal(cluster: &Cluster, name: &str, has_standby: bool) -> String {
    let stays = |relay: &ListedRelay| relay.member.as_ref().is_none_or(|id| id != name && cluster.is_member(id));
    let left: Vec<_> = cluster.listed().iter().filter(|relay| stays(relay) && cluster.is_up(&relay.address)).collect();
    let machines: BTreeSet<&str> = left.iter().map(|relay| placement::machine(relay)).collect();
    let voters = cluster.status.members.iter().filter(|other| other.id != name && other.part != MemberPart::Learner);
    if machines.len() >= needed(voters.count() + usize::from(has_standby)) {
        // This node's connections do not show what the others can reach.
        format!(
            "the relay of {name} is no longer needed, unless bankctl status on a member says that a node may still \
             depend on it; on its machine: {STOP_RELAY}"
        )
    } else {
        format!(
            "the cluster has too few relays without the relay of {name}. Before you retire its machine, run this on a \
             member without a relay, with that member's address: {} ADDRESS",
            command(left.iter().map(|relay| relay.address.as_str()))
        )
    }
}

fn place(cluster: &Cluster, arrival: Arrival<'_>) -> Vec<ListedRelay> {
    let members: Vec<_> = cluster.status.members.iter().map(|member| (member.id.as_str(), member.part)).collect();
    placement::place(&cluster.relays, &members, arrival)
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
