//! What a node learns about relays, and which of them it keeps, trusts, shows and warns about.

use std::collections::BTreeSet;

use raftbank_api::Finding;
use raftbank_api::relay_list::{
    LISTED_MAX, LinkState, ListedRelay, RelayList, RelayReport, RelayRoute, check_address, command, host, is_loopback,
    needed,
};
use raftbank_api::relay_problem::{Reason, RelayRefusal};

use super::address::Path;
use super::known::{Configured, Known, Origin};
use crate::rules;

/// A host name and a port. It also bounds a member's name.
const TEXT_BYTES_MAX: usize = 260;

/// A member of the cluster.
pub struct Member<'a> {
    pub name: &'a str,
    pub number: u16,
    pub is_own: bool,
    pub votes: bool,
    pub is_reachable: bool,
    pub report: Option<&'a RelayReport>,
}

/// Everything that the decisions depend on.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub configured: &'a [Configured],
    pub known: &'a Known,
    pub members: &'a [Member<'a>],
    pub links: &'a [LinkState],
    /// Addresses that are not dialled, because the node is connected to their relay by another route.
    pub aliases: &'a [LinkState],
}

/// Checks a list from a client or a peer.
pub fn check(relays: &[ListedRelay]) -> Result<(), String> {
    if !(1..=LISTED_MAX).contains(&relays.len()) {
        return Err(format!("a cluster has 1 to {LISTED_MAX} relays, not {}", relays.len()));
    }
    for (index, ListedRelay { address, member }) in relays.iter().enumerate() {
        if !is_valid(address) || member.as_ref().is_some_and(|name| name.len() > TEXT_BYTES_MAX) {
            return Err(format!("relay {} is not a valid host:port", index + 1));
        }
        if relays[..index].iter().any(|earlier| earlier.address == *address) {
            return Err(format!("the relay {address} is given twice"));
        }
    }
    Ok(())
}

fn is_valid(address: &str) -> bool {
    address.len() <= TEXT_BYTES_MAX && check_address(address).is_ok()
}

impl<'a> View<'a> {
    /// Merges the members' routes into what is known. What an absent member has reported stays.
    pub fn learn(&self) -> Known {
        let mut known = self.known.clone();
        known.list.version = self.version();
        let dialled = self.dialled();
        let is_one_machine = self.configured.iter().all(|configured| is_loopback(&configured.address));
        let is_linked = |address: &str| self.links.iter().any(|link| link.address() == address);
        known.hosts.retain(|address, _| {
            dialled.contains(&address.as_str()) || self.listed(address).is_some() || is_linked(address)
        });
        for (member, report) in self.members.iter().filter_map(|member| Some((member, member.report?))) {
            let before = known.offered.remove(member.name).unwrap_or_default();
            let is_offered = |route: &&RelayRoute| {
                let is_usable = is_valid(&route.address) && (is_one_machine || !is_loopback(&route.address));
                let has_worked = route.is_up || before.contains(&route.address);
                route.is_configured && is_usable && has_worked && self.origin(&route.address).is_none()
            };
            let offered = report.routes.iter().filter(is_offered).map(|route| route.address.clone());
            known.offered.insert(member.name.to_owned(), offered.take(LISTED_MAX).collect());
            for relay in report.old_relays.iter().filter(|relay| is_valid(&relay.address)) {
                known.remember(relay);
            }
        }
        known.offered.retain(|name, offered| !self.is_set() && self.is_member(name) && !offered.is_empty());
        for address in dialled.into_iter().filter(|address| !is_loopback(address)) {
            let hosts = self.members.iter().filter(|member| route(member, address).is_some_and(|route| route.is_local));
            match hosts.collect::<Vec<_>>()[..] {
                [] => {}
                [member] => _ = known.hosts.insert(address.to_owned(), member.name.to_owned()),
                // A machine with several nodes is not retired with one of them.
                _ => _ = known.hosts.remove(address),
            }
        }
        known
    }

    /// The addresses to connect to: the configured ones, and the cluster's.
    pub fn dialled(&self) -> Vec<&'a str> {
        self.known.dialled(self.configured)
    }

    /// Whether a link stays. A dropped relay is left only once its members have reached another.
    pub fn keeps(&self, link: &LinkState) -> bool {
        let dialled = self.dialled();
        let is_dialled = |link: &LinkState| dialled.contains(&link.address());
        let has_moved = |number| self.links.iter().any(|other| is_dialled(other) && other.members.contains(&number));
        let mut reachable = self.members.iter().filter(|member| member.is_reachable);
        is_dialled(link) || reachable.any(|member| link.members.contains(&member.number) && !has_moved(member.number))
    }

    /// Whether the relay refuses a link because this node has reached it by another route. Between two addresses that
    /// are both meant to work, the same refusal is reported: a clone of this node may be running.
    pub fn is_alias(&self, link: &LinkState) -> bool {
        let is_second =
            matches!(link.connection.refused, Some(RelayRefusal { reason: Reason::SecondConnection(_), .. }));
        match self.standing(link.address()).is_expected() {
            true => is_second && self.spare_routes() > 0,
            false => is_second && self.connected().next().is_some(),
        }
    }

    /// Whether `status`, the metrics and the log mention a link. A configuration outlives the relays that it names.
    pub fn shows(&self, link: &LinkState) -> bool {
        let is_configured = self.origin(link.address()).is_some();
        link.connection.connected
            || self.standing(link.address()).is_expected() && self.path(link.address()) != Path::Bypass
            || is_configured && (link.connection.refused.is_some() || self.connected().next().is_none())
    }

    /// This node's part of its report.
    pub fn routes(&self) -> Vec<RelayRoute> {
        let route = |address: &str| RelayRoute {
            address: address.to_owned(),
            is_configured: self.origin(address).is_some(),
            is_local: self.links.iter().chain(self.aliases).any(|link| link.address() == address && link.is_local),
            is_up: self.is_connected(address) || self.aliases.iter().any(|alias| alias.address() == address),
        };
        self.dialled().into_iter().map(route).filter(|route| route.is_configured || route.is_up).collect()
    }

    /// The cluster's list with all known hosts. Until one is set, it has one address for each configured relay.
    pub fn list(&self) -> RelayList {
        let entry = |address: &str| ListedRelay {
            address: address.to_owned(),
            member: self.host_of(address).map(str::to_owned),
        };
        if self.is_set() {
            let relays = self.known.list.relays.iter().map(|relay| entry(&relay.address)).collect();
            return RelayList { version: self.known.list.version, relays };
        }
        let is_distinct = |address: &&str| {
            self.is_connected(address)
                || match self.host_of(address) {
                    Some(name) => !self.connected().any(|link| self.host_of(link.address()) == Some(name)),
                    None => self.standing(address).is_expected() && self.path(address) != Path::Alias,
                }
        };
        let mut relays: Vec<ListedRelay> = self.dialled().into_iter().filter(is_distinct).map(entry).collect();
        if relays.iter().any(|relay| !is_loopback(&relay.address)) {
            relays.retain(|relay| !is_loopback(&relay.address));
        }
        relays.truncate(LISTED_MAX);
        RelayList { version: 0, relays }
    }

    /// Whether the relay at this address serves this node, by any route.
    pub fn is_up(&self, address: &str) -> bool {
        self.path(address) != Path::Down
    }

    /// Warns unless a working relay outlasts every minority of the machines. The survivors may be any quorum, so a
    /// relay counts only if all running voters use it.
    pub fn redundancy(&self) -> Option<Finding> {
        let voters: Vec<&Member<'_>> = self.members.iter().filter(|member| member.votes).collect();
        let running = || voters.iter().filter(|member| member.is_reachable);
        let is_one_machine = !self.is_set() && self.dialled().into_iter().all(is_loopback);
        // A lost quorum has its own finding.
        if is_one_machine || voters.len() < 3 || 2 * running().count() <= voters.len() {
            return None;
        }
        let mut machines = BTreeSet::new();
        let mut causes = String::new();
        let mut is_partly_used = false;
        for link in self.links.iter().filter(|link| self.shows(link)) {
            let address = link.address();
            let absent = running().filter(|member| !member.is_own && !link.members.contains(&member.number));
            let absent: Vec<&str> = absent.map(|member| member.name).collect();
            let cause = if link.connection.refused.is_some() {
                "refuses this node".to_owned()
            } else if !link.connection.connected {
                "is down".to_owned()
            } else if self.standing(address).is_retired() {
                "is on a former member's machine".to_owned()
            } else if self.is_dropped(address) {
                "was dropped from the list".to_owned()
            } else if !absent.is_empty() {
                is_partly_used = true;
                format!("does not reach {}", absent.join(", "))
            } else if machines.contains(self.machine(address)) {
                "shares a machine with another relay".to_owned()
            } else {
                machines.insert(self.machine(address));
                continue;
            };
            causes += &format!("; {address} {cause}");
        }
        let working = machines.len();
        let needed = needed(voters.len());
        if working >= needed {
            return None;
        }
        let message = format!(
            "too few relays: {} voters need {needed} on separate machines and have {working}, so losing a minority of \
             the machines can stop the cluster{causes}",
            voters.len()
        );
        let list = self.list();
        let addresses = list.relays.iter().map(|relay| relay.address.as_str());
        let set = command(addresses.filter(|address| self.is_up(address) && !self.standing(address).is_retired()));
        let add = format!("on a member without a relay, run with that machine's address: {set} ADDRESS");
        let remedy = if is_partly_used {
            "run bankctl doctor on the members that a relay does not reach".to_owned()
        } else if self
            .links
            .iter()
            .any(|link| !link.connection.connected && link.connection.refused.is_none() && self.shows(link))
        {
            format!("start the relay that is down, or replace its member with bankctl cluster replace. Or, {add}")
        } else {
            add
        };
        Some(Finding::warning("relay.redundancy", message, remedy))
    }

    /// Whether the relay at this address may inject faults: a current one, by any route.
    pub fn trusts(&self, address: &str) -> bool {
        rules::may_inject_faults(self.is_dropped(address), self.standing(address).is_retired())
    }

    pub fn origin(&self, address: &str) -> Option<Origin> {
        self.configured.iter().find(|configured| configured.address == address).map(|configured| configured.origin)
    }

    pub fn is_set(&self) -> bool {
        self.known.list.version > 0
    }

    pub fn is_member(&self, name: &str) -> bool {
        self.members.iter().any(|member| member.name == name)
    }

    pub fn listed(&self, address: &str) -> Option<&'a ListedRelay> {
        self.known.list.relays.iter().find(|relay| relay.address == address)
    }

    pub fn host_of(&self, address: &str) -> Option<&'a str> {
        self.known.hosts.get(address).map(String::as_str).or_else(|| self.listed(address)?.member.as_deref())
    }

    /// Relays on loopback addresses stand for separate machines, as their nodes do.
    fn machine(&self, address: &'a str) -> &'a str {
        self.host_of(address).unwrap_or(if is_loopback(address) { address } else { host(address) })
    }

    pub fn connected(&self) -> impl Iterator<Item = &'a LinkState> + use<'a> {
        self.links.iter().filter(|link| link.connection.connected)
    }

    fn is_connected(&self, address: &str) -> bool {
        self.connected().any(|link| link.address() == address)
    }
}

pub fn route<'a>(member: &Member<'a>, address: &str) -> Option<&'a RelayRoute> {
    member.report?.routes.iter().find(|route| route.address == address)
}
