//! The move from one list to the next: which list holds, who has yet to follow, and when a relay is given up.

use raftbank_api::relay_list::{MOVING, RelayList};
use raftbank_api::{Finding, Level};

use super::address::Path;
use super::known::{Known, Origin};
use super::view::{Member, View, check, route};
use crate::rules;

impl<'a> View<'a> {
    /// The greatest list that a member reports, if it outranks this node's.
    pub fn greater_list(&self) -> Option<&'a RelayList> {
        let lists = self.members.iter().filter_map(|member| Some(&member.report?.list));
        lists.filter(|list| list.version > 0 && **list > self.known.list && check(&list.relays).is_ok()).max()
    }

    /// Whether a member has this node's list on disk.
    pub fn has_list(&self, member: &Member<'_>) -> bool {
        member.report.is_some_and(|report| report.list == self.known.list)
    }

    /// The list's version, confirmed if a quorum has stored it.
    pub fn version(&self) -> u64 {
        let voters = || self.members.iter().filter(|member| member.votes);
        let stored = voters().filter(|member| self.has_list(member)).count();
        match self.is_set() && rules::confirms_list(stored, voters().count()) {
            true => self.known.list.confirmed_version(),
            false => self.known.list.version,
        }
    }

    /// Gives up the relays that no member needs any more, and takes back those that are wanted again.
    pub fn give_up(&self) -> Known {
        let mut known = self.known.clone();
        // It has to be one relay for all: members that each reach another one do not reach each other. That this node
        // has a route of its own to it is only an inference, on which no relay is given up.
        if self.current().any(|address| self.lagging(address).is_empty() && self.path(address) != Path::Bypass) {
            known.former.clear();
            let expendable = self.dialled().into_iter().filter(|address| self.standing(address).is_expendable());
            known.given_up.extend(expendable.map(str::to_owned));
        }
        known.given_up.retain(|address| match self.origin(address) {
            _ if self.standing(address).is_expected() => false,
            Some(origin) => origin != Origin::Operator,
            None => self.listed(address).is_some(),
        });
        known
    }

    /// Names the members for whose sake relays are kept.
    pub fn moving(&self) -> Option<Finding> {
        let lagging = self.current().map(|address| self.lagging(address)).min_by_key(Vec::len)?;
        let mut kept = self.dialled();
        kept.retain(|address| {
            let is_former = self.known.former.iter().any(|former| former == address);
            is_former || self.standing(address).is_expendable()
        });
        if lagging.is_empty() || kept.is_empty() {
            return None;
        }
        let names = lagging.iter().map(|member| member.name).collect::<Vec<_>>().join(", ");
        let message =
            format!("{names} may still depend on {}: no listed relay is known to serve every member", kept.join(", "));
        let remedy = format!("leave all relays running, and run bankctl doctor on {names}");
        // An absent member has its own finding.
        let level = if lagging.iter().any(|member| member.is_reachable) { Level::Warning } else { Level::Note };
        Some(Finding { level, ..Finding::warning(MOVING, message, remedy) })
    }

    fn current(&self) -> impl Iterator<Item = &'a str> {
        self.known
            .list
            .relays
            .iter()
            .map(|relay| relay.address.as_str())
            .filter(|address| self.standing(address).is_expected())
    }

    /// The members that are not known to work through this listed relay.
    fn lagging(&self, address: &str) -> Vec<&'a Member<'a>> {
        let has_moved = |member: &Member<'_>| rules::has_moved(self.has_list(member), self.serves(address, member));
        self.members.iter().filter(|member| !has_moved(member)).collect()
    }

    fn serves(&self, address: &str, member: &Member<'_>) -> bool {
        if member.is_own {
            return self.is_up(address);
        }
        // Behind NAT, a member knows the relay by another address. Then only the relay can tell that it is there.
        let mut routes = member.report.iter().flat_map(|report| &report.routes);
        let has_own = routes.any(|route| route.is_configured && route.is_up && self.listed(&route.address).is_none());
        let leads_there =
            |other: &str| other == address || self.path(address) == Path::Bypass && self.is_own_route(other, address);
        let is_there =
            || self.links.iter().any(|link| link.members.contains(&member.number) && leads_there(link.address()));
        route(member, address).is_some_and(|route| route.is_up) || has_own && is_there()
    }
}
