//! Probes the relays of a new list, and refuses a list that would not work.

use std::collections::BTreeMap;
use std::time::Duration;

use raftbank_api::relay_list::is_loopback;
use raftbank_api::relay_problem::{RelayProblem, RelayRefusal};
use raftbank_client::NodeClient;
use tokio::net::lookup_host;
use tokio::time::timeout;

use super::list::{self, Cluster};
use crate::commands::cluster::deployment::address::Address;
use crate::failure::Failure;
use crate::output::note;

const LOOKUP_WAIT: Duration = Duration::from_secs(10);

/// Refuses two names for one relay, which would pass for redundancy.
pub async fn check_distinct(relays: &[Address]) -> Result<(), Failure> {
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

/// The result of probing each address of a new list.
pub struct Probes {
    addresses: Vec<String>,
    /// For each address, why it does not work.
    problems: Vec<Option<RelayRefusal>>,
    /// The index of the address at which this machine's relay is to be started. Its failed probe is no obstacle.
    pub to_start: Option<usize>,
}

impl Probes {
    pub async fn run(node: Option<&NodeClient>, relays: &[Address]) -> Result<Self, Failure> {
        let addresses: Vec<String> = relays.iter().map(Address::to_string).collect();
        let problems = list::probe(node, addresses.clone()).await?;
        Ok(Self { addresses, problems, to_start: None })
    }

    /// Chooses the first of this machine's addresses, whose indexes are `own`, if none of them works and nothing
    /// listens there.
    pub async fn choose_relay_to_start(&mut self, own: &[usize]) {
        if let Some(&first) = own.first()
            && own.iter().all(|index| self.problems[*index].is_some())
            && list::connect(&self.addresses[first]).await.is_err()
        {
            self.to_start = Some(first);
        }
    }

    /// Whether this node reaches every relay by its listed address, once its own relay is started.
    pub fn is_direct(&self) -> bool {
        self.problems.iter().enumerate().all(|(index, problem)| problem.is_none() || self.to_start == Some(index))
    }

    /// Refuses a list that the other members could not use, or could not be told.
    pub fn check_reach(&self, cluster: &Cluster) -> Result<(), Failure> {
        if cluster.status.members.len() == 1 {
            return Ok(());
        }
        let is_one_machine = list::addresses(&cluster.relays.list).all(is_loopback);
        if !is_one_machine && let Some(address) = self.addresses.iter().find(|address| is_loopback(address)) {
            let message = format!("other members cannot reach the loopback address {address}");
            return Err(Failure::usage("bad_relay", message)
                .hint("list the address that they use; a route for this node alone belongs in its relay.addresses"));
        }
        let mut up = cluster.listed().iter().filter(|relay| cluster.is_up(&relay.address)).peekable();
        let is_only_relay = up.peek().is_some() && up.all(|relay| cluster.is_own(relay));
        if self.to_start.is_some() && is_only_relay && self.problems.iter().all(Option::is_some) {
            let message =
                "moving the only working relay would cut the other members off before they learn its new address";
            let hint =
                "first add a relay on another member, or add --force and then repeat the command on every member";
            return Err(Failure::usage("bad_relay", message).hint(hint));
        }
        Ok(())
    }

    /// Refuses a new relay that does not work, and a list in which none does. A listed relay may be down for now.
    pub fn check_working(&self, cluster: Option<&Cluster>, force: bool) -> Result<(), Failure> {
        let mut failures = Vec::new();
        let mut has_new_relay_failed = false;
        for (index, (address, problem)) in self.addresses.iter().zip(&self.problems).enumerate() {
            let Some(why) = problem else { continue };
            if self.to_start == Some(index) || cluster.is_some_and(|cluster| is_rerouted(cluster, address)) {
                continue;
            }
            failures.push(format!("no working relay at {address}: {why}"));
            has_new_relay_failed |= !cluster.is_some_and(|cluster| is_listed(cluster, address));
        }
        let have_all_failed = failures.len() == self.addresses.len();
        if !force && (has_new_relay_failed || have_all_failed) {
            return Err(self.refusal(&failures));
        }
        for failure in &failures {
            note(&format!("warning: {failure}"));
        }
        Ok(())
    }

    fn refusal(&self, failures: &[String]) -> Failure {
        let repair = self.problems.iter().flatten().find_map(RelayRefusal::problem).map(RelayProblem::remedy);
        let start = "to start a relay on a member, run this command there, with one new relay at a time";
        let next = vec![repair.unwrap_or_else(|| start.to_owned()), "to set the list anyway, add --force".to_owned()];
        Failure { next, ..Failure::usage("no_relay", format!("{}; the list is unchanged", failures.join("; "))) }
    }
}

fn is_listed(cluster: &Cluster, address: &str) -> bool {
    cluster.listed().iter().any(|relay| relay.address == address)
}

/// Whether the relay works, and this node is connected to it by another address.
fn is_rerouted(cluster: &Cluster, address: &str) -> bool {
    cluster.is_up(address) && cluster.status.relays.iter().all(|relay| relay.address != address)
}
