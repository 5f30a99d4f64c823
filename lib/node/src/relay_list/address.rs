//! Classifies a relay's address: its [`Standing`] in the cluster, and this node's [`Path`] to it.
//!
//! The standing follows from the configuration and the list alone. The path also depends on the connections, because a
//! node behind NAT may know a listed relay by another address.

use raftbank_api::relay_list::LinkState;

use super::view::{Member, View, route};
use crate::rules;

/// What an address means to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Meant to work: it is listed or, until a list is set, configured.
    Current,
    /// Configured, and on a former member's machine. It is still meant to work, because only a list can retire it.
    Orphaned,
    /// On a former member's machine. If pinned, it is dialled all the same.
    Retired { is_pinned: bool },
    /// Not listed, but always dialled, because an operator has configured it or may have.
    Pinned,
    /// Dialled only until the members have moved: a seed, an address from an earlier list, or one that a peer offers.
    Transient,
}

impl Standing {
    /// Whether the address is meant to work. The others are merely tried.
    pub fn is_expected(self) -> bool {
        matches!(self, Self::Current | Self::Orphaned)
    }

    /// Whether it is on a former member's machine.
    pub fn is_retired(self) -> bool {
        matches!(self, Self::Orphaned | Self::Retired { .. })
    }

    /// Whether it is given up once one current relay serves all members.
    pub fn is_expendable(self) -> bool {
        matches!(self, Self::Transient | Self::Retired { is_pinned: false })
    }
}

/// How this node reaches the relay at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Path {
    /// By that address.
    Direct,
    /// By another one: the relay has refused this address as a second connection.
    Alias,
    /// Probably by another one: the address is silent here, but works for a peer that this node meets elsewhere.
    Bypass,
    /// Not at all.
    Down,
}

impl<'a> View<'a> {
    pub fn standing(&self, address: &str) -> Standing {
        let is_retired = self.host_of(address).is_some_and(|name| !self.is_member(name));
        let origin = self.origin(address);
        let is_pinned = origin.is_some_and(|origin| rules::is_pinned(origin, is_retired));
        let is_wanted = if self.is_set() { self.listed(address).is_some() } else { origin.is_some() };
        match (is_wanted, is_retired) {
            (true, false) => Standing::Current,
            (true, true) if !self.is_set() => Standing::Orphaned,
            (_, true) => Standing::Retired { is_pinned },
            (false, false) if is_pinned => Standing::Pinned,
            (false, false) => Standing::Transient,
        }
    }

    pub fn path(&self, address: &str) -> Path {
        if self.connected().any(|link| link.address() == address && link.connection.refused.is_none()) {
            Path::Direct
        } else if self.aliases.iter().any(|alias| alias.address() == address) {
            Path::Alias
        } else if self.bypassed().any(|link| link.address() == address) {
            Path::Bypass
        } else {
            Path::Down
        }
    }

    /// Whether an address is neither listed nor can be another route to a listed relay.
    pub fn is_dropped(&self, address: &str) -> bool {
        let may_lead_to = |listed: &str| match self.path(listed) {
            Path::Alias => true,
            Path::Bypass => self.is_own_route(address, listed),
            Path::Direct | Path::Down => false,
        };
        let mut listed = self.known.list.relays.iter();
        self.is_set() && self.listed(address).is_none() && !listed.any(|relay| may_lead_to(&relay.address))
    }

    /// Whether a configured address seems to lead to a listed relay: a peer is there that uses only the listed address.
    pub fn is_own_route(&self, own: &str, listed: &str) -> bool {
        let Some(link) = self.connected().find(|link| link.address() == own) else { return false };
        let is_pinned = matches!(self.standing(own), Standing::Pinned | Standing::Retired { is_pinned: true });
        let uses = |peer: &Member<'_>, address: &str| route(peer, address).is_some_and(|route| route.is_up);
        let mut peers = self.members.iter().filter(|member| link.members.contains(&member.number));
        is_pinned && self.listed(own).is_none() && peers.any(|peer| uses(peer, listed) && !uses(peer, own))
    }

    /// The number of connections that may stand in for an expected address, and do not yet.
    pub fn spare_routes(&self) -> usize {
        let is_own =
            |link: &&LinkState| matches!(self.standing(link.address()), Standing::Pinned | Standing::Transient);
        let aliases = self.aliases.iter().filter(|alias| self.standing(alias.address()).is_expected());
        self.connected().filter(is_own).count().saturating_sub(aliases.count())
    }

    /// The silent links to listed relays for which this node has a route of its own, at most one for each spare route.
    fn bypassed(&self) -> impl Iterator<Item = &'a LinkState> {
        let silent = self.links.iter().filter(|link| !link.connection.connected && link.connection.refused.is_none());
        let listed = silent.filter(|link| self.listed(link.address()).is_some());
        let rerouted =
            listed.filter(|link| self.connected().any(|own| self.is_own_route(own.address(), link.address())));
        rerouted.take(self.spare_routes())
    }
}
