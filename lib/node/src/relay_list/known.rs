//! What a node knows about relays when it starts: its configuration, and what it has stored.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::relay_list::{LISTED_MAX, OLD_RELAYS_MAX, OldRelay, RelayList};
use serde::{Deserialize, Serialize};

/// Bounds the relays that a series of unfinished moves leaves behind.
const FORMER_MAX: usize = 2 * LISTED_MAX;

/// An address from the node's configuration or join file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configured {
    /// `host:port`.
    pub address: String,
    /// Who wrote it.
    pub origin: Origin,
}

/// Who wrote a configured address, which decides how long it is dialled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It is always dialled.
    Operator,
    /// A program wrote it, and the cluster's list supersedes it.
    Seed,
    /// Either. It is given up only with the member whose machine it leads to.
    Unknown,
}

/// What a node keeps across restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Known {
    /// The greatest list that it has seen.
    pub list: RelayList,
    /// Until a list is set: by member, the working addresses that its configuration has and this node's lacks.
    pub offered: BTreeMap<String, BTreeSet<String>>,
    /// Dropped addresses that a member may still depend on.
    pub former: Vec<String>,
    /// By address: the member, present or past, on whose machine it is.
    pub hosts: BTreeMap<String, String>,
    /// Addresses that are no longer dialled, although the configuration or the list has them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub given_up: BTreeSet<String>,
    /// The relays from before a recovery. The survivor passes them on to the members that join.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub old_relays: Vec<OldRelay>,
}

impl Known {
    /// The addresses to connect to.
    pub fn dialled<'a>(&'a self, configured: &'a [Configured]) -> Vec<&'a str> {
        let configured = configured.iter().map(|configured| &configured.address);
        let listed = self.list.relays.iter().map(|relay| &relay.address);
        let offered: BTreeSet<&String> = self.offered.values().flatten().collect();
        let all = configured.chain(listed).chain(&self.former).chain(offered.into_iter().take(LISTED_MAX));
        let mut seen: BTreeSet<&String> = self.given_up.iter().collect();
        all.filter(|address| seen.insert(address)).map(String::as_str).collect()
    }

    /// Adds an old relay, unless it is known already or the bound is reached.
    pub fn remember(&mut self, relay: &OldRelay) {
        if self.old_relays.len() < OLD_RELAYS_MAX && !self.old_relays.contains(relay) {
            self.old_relays.push(relay.clone());
        }
    }

    /// Replaces the list. Whatever was dialled and is not in the new one becomes a former relay.
    pub(super) fn adopt(&mut self, list: RelayList, configured: &[Configured], is_up: impl Fn(&str) -> bool) {
        let is_listed = |address: &str| list.relays.iter().any(|relay| relay.address == address);
        let dropped = self.dialled(configured).into_iter().filter(|address| !is_listed(address));
        let mut former: Vec<String> = dropped.map(str::to_owned).collect();
        // At the bound, the relays that work stay, and then those that have been waited for longest.
        former.sort_by_key(|address| (!is_up(address), !self.former.contains(address)));
        former.truncate(FORMER_MAX);
        self.former = former;
        self.offered.clear();
        for relay in &self.list.relays {
            if let Some(member) = &relay.member {
                self.hosts.entry(relay.address.clone()).or_insert_with(|| member.clone());
            }
        }
        // The new entries name their hosts. An operator may list a former member's relay as one of its own.
        self.hosts.retain(|address, _| !is_listed(address));
        self.list = list;
    }
}
