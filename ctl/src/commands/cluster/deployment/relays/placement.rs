//! Which members run relays. The rule: a new member runs one unless the cluster has enough without it.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::MemberPart;
use raftbank_api::relay_list::{LISTED_MAX, ListedRelay, RelaysReply, SEEDS_MAX, host, is_loopback, needed};

use crate::commands::cluster::deployment::address::{Address, Placement, RELAY_PORT};

/// A member that joins.
#[derive(Clone, Copy)]
pub struct Arrival<'a> {
    pub member: &'a Placement,
    /// The member that it replaces, which may have the same name.
    pub replaces: Option<&'a str>,
    /// Its relay is running already.
    pub has_relay: bool,
}

/// The number of relays to set up. Two voters tolerate no failure, but are usually about to become three.
pub fn wanted_relay_count(voters: usize) -> usize {
    if voters == 2 { 2 } else { needed(voters) }
}

/// Whether this is the list of a cluster on one machine, which has a single relay on a loopback address.
pub fn is_one_machine(relays: &[ListedRelay]) -> bool {
    matches!(relays, [only] if is_loopback(&only.address))
}

/// The relays for the bundle of the member at `own`: the first ones, and its own. It learns the rest.
pub fn relays_for_bundle(relays: &[Address], own: &Address) -> Vec<Address> {
    let mut first: Vec<Address> = relays.iter().take(SEEDS_MAX).cloned().collect();
    if relays.contains(own) && !first.contains(own) {
        first[SEEDS_MAX - 1] = own.clone();
    }
    first
}

/// Returns the list once the member has joined. Its relay, if it gets one, carries its name.
pub fn place(relays: &RelaysReply, members: &[(&str, MemberPart)], arrival: Arrival<'_>) -> Vec<ListedRelay> {
    // A member that joins the others on their machine shares their relay.
    if arrival.member.address.is_loopback() && is_one_machine(&relays.list.relays) {
        return relays.list.relays.clone();
    }
    let name = arrival.member.name.as_str();
    let staying = members.iter().filter(|(id, _)| *id != name && Some(*id) != arrival.replaces);
    let change = Change { relays, arrival, staying: staying.copied().collect() };
    let own = |address: String| ListedRelay { address, member: Some(name.to_owned()) };

    let taken_over = relays.list.relays.iter().position(|relay| change.is_on_new_machine(relay));
    let mut list = Vec::new();
    for (at, relay) in relays.list.relays.iter().enumerate() {
        list.extend(if Some(at) == taken_over { Some(own(relay.address.clone())) } else { change.kept(relay) });
    }
    if taken_over.is_none() && (arrival.has_relay || change.lacks_relays(&list)) {
        if list.len() >= LISTED_MAX {
            list.remove(list.iter().position(|relay| !change.counts(relay)).unwrap_or(0));
        }
        list.push(own(arrival.member.address.to_string()));
    }
    list
}

/// The relays and the members around an arrival.
struct Change<'a> {
    relays: &'a RelaysReply,
    arrival: Arrival<'a>,
    /// The members other than the new one and the one that it replaces.
    staying: BTreeMap<&'a str, MemberPart>,
}

/// Whose machine a listed relay is on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    /// The arriving member's, before it moved.
    Arriving,
    Staying(MemberPart),
    /// That of a member who is being replaced, or has left.
    Leaving,
    /// No member has found it on its own machine, as behind NAT.
    Unknown,
}

impl Change<'_> {
    fn owner(&self, relay: &ListedRelay) -> Owner {
        match relay.member.as_deref() {
            None => Owner::Unknown,
            Some(name) if name == self.arrival.member.name.as_str() => Owner::Arriving,
            Some(name) => self.staying.get(name).map_or(Owner::Leaving, |part| Owner::Staying(*part)),
        }
    }

    fn is_up(&self, relay: &ListedRelay) -> bool {
        self.relays.up.contains(&relay.address)
    }

    fn is_on_new_machine(&self, relay: &ListedRelay) -> bool {
        let address = &self.arrival.member.address;
        let is_same_host = !address.is_loopback() && host(&relay.address) == address.host;
        let keeps_port = !self.arrival.has_relay && (address.port == RELAY_PORT || self.is_up(relay));
        relay.address == address.to_string() || is_same_host && keeps_port
    }

    /// The entry of a relay on another machine in the new list, if it stays.
    fn kept(&self, relay: &ListedRelay) -> Option<ListedRelay> {
        let stays = match self.owner(relay) {
            // A member that moves leaves its relay behind. Its bundle needs that one only if no other works.
            Owner::Arriving => {
                let is_needed = self.relays.up == [relay.address.as_str()];
                return is_needed.then(|| ListedRelay { member: None, ..relay.clone() });
            }
            Owner::Staying(_) => true,
            Owner::Leaving => self.is_up(relay),
            Owner::Unknown => {
                let is_second_member = self.staying.len() == 1 && !self.arrival.has_relay;
                self.is_up(relay) || !(self.replaces_member_without_relay() || is_second_member)
            }
        };
        stays.then(|| relay.clone())
    }

    /// Any relay without a known owner may then be that of the replaced member.
    fn replaces_member_without_relay(&self) -> bool {
        let has_relay = |name: &str| self.relays.list.relays.iter().any(|relay| relay.member.as_deref() == Some(name));
        self.arrival.replaces.is_some_and(|old| !has_relay(old))
    }

    /// Whether the cluster can rely on a relay. That of a bundle which is not installed yet counts.
    fn counts(&self, relay: &ListedRelay) -> bool {
        match self.owner(relay) {
            Owner::Staying(MemberPart::Joining) => true,
            Owner::Staying(_) | Owner::Unknown => self.is_up(relay),
            Owner::Arriving | Owner::Leaving => false,
        }
    }

    /// Whether this list has too few relays for the voters after the arrival.
    fn lacks_relays(&self, list: &[ListedRelay]) -> bool {
        let counted = || list.iter().filter(|relay| self.counts(relay));
        let machines: BTreeSet<&str> = counted().map(machine).collect();
        let leaves_own_relay =
            self.relays.list.relays.iter().any(|relay| self.owner(relay) == Owner::Arriving && self.is_up(relay));
        // One of the relays without a known owner may be on the machine that is being left.
        let may_lose_one = (leaves_own_relay || self.replaces_member_without_relay())
            && counted().any(|relay| self.owner(relay) == Owner::Unknown);
        let voters = 1 + self.staying.values().filter(|part| **part != MemberPart::Learner).count();
        machines.len() - usize::from(may_lose_one) < wanted_relay_count(voters)
    }
}

/// Relays on loopback addresses stand for separate machines, as their nodes do.
pub fn machine(relay: &ListedRelay) -> &str {
    let address = relay.address.as_str();
    relay.member.as_deref().unwrap_or(if is_loopback(address) { address } else { host(address) })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each member is a letter, which is also its host; a capital one is not installed yet. A relay is its host, with
    /// `!` if it is down, and `?` if its member is unknown.
    fn placed(members: &str, relays: &str, new: &str, replaces: Option<&str>) -> String {
        let mut reply = RelaysReply::default();
        for relay in relays.split(' ') {
            let address = format!("{}:7400", &relay[..1]);
            let member = relay[..1].to_owned();
            reply.up.extend((!relay.contains('!')).then(|| address.clone()));
            reply.list.relays.push(ListedRelay { address, member: (!relay.contains('?')).then_some(member) });
        }
        let names = members.to_lowercase();
        let part = |letter: char| if letter.is_uppercase() { MemberPart::Joining } else { MemberPart::Voter };
        let members: Vec<_> = members.char_indices().map(|(at, letter)| (&names[at..=at], part(letter))).collect();
        let arrival = Arrival { member: &new.parse().expect("valid"), replaces, has_relay: false };
        place(&reply, &members, arrival).iter().map(|relay| host(&relay.address)).collect()
    }

    #[test]
    fn new_member_runs_a_relay_unless_the_cluster_has_enough() {
        for (members, relays, new, replaces, expected) in [
            ("a", "a", "b=b", None, "ab"),
            ("ab", "a b", "c=c", None, "ab"),
            ("aB", "a b!", "c=c", None, "ab"),
            ("abc", "a b!", "d=d", None, "abd"),
            ("abcD", "a b", "e=e", None, "abe"),
            ("abcdef", "a b e", "g=g", None, "abeg"),
            // Two lost machines are replaced before either bundle is installed.
            ("abcde", "a! b! e", "f=f", Some("a"), "bef"),
            ("bcdeF", "b! e f!", "g=g", Some("b"), "efg"),
            ("abc", "a b!", "b=b", Some("b"), "ab"),
            ("abc", "a b!", "b=x", Some("b"), "ax"),
            ("abc", "a b", "b=x", Some("b"), "ax"),
            ("abc", "a b", "d=d", Some("c"), "ab"),
            ("abc", "a b", "d=d", Some("b"), "abd"),
            ("abc", "a? b?", "d=d", Some("b"), "abd"),
            ("abc", "a? b?!", "d=d", Some("b"), "ad"),
            // After --refound.
            ("a", "a b?!", "d=d", None, "ad"),
        ] {
            assert_eq!(placed(members, relays, new, replaces), expected, "{members} with {relays}, and {new}");
        }
    }
}
