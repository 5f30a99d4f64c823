//! Which members run relays. The rule: a new member runs one unless the cluster has enough without it.

use std::collections::BTreeSet;

use raftbank_api::MemberPart;
use raftbank_api::relay_list::{LISTED_MAX, ListedRelay, PORTABLE_MAX, RelaysReply, host, is_loopback, needed};

use crate::cluster::address::{Address, Placement, RELAY_PORT};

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
pub fn wanted(voters: usize) -> usize {
    if voters == 2 { 2 } else { needed(voters) }
}

/// The relays for the bundle of the member at `own`: the first ones, and its own. It learns the rest.
pub fn for_bundle(relays: &[Address], own: &Address) -> Vec<Address> {
    let mut first: Vec<Address> = relays.iter().take(PORTABLE_MAX).cloned().collect();
    if relays.contains(own) && !first.contains(own) {
        first[PORTABLE_MAX - 1] = own.clone();
    }
    first
}

/// Returns the list once the member has joined. Its relay, if it gets one, carries its name.
pub fn place(relays: &RelaysReply, members: &[(&str, MemberPart)], arrival: Arrival<'_>) -> Vec<ListedRelay> {
    if crate::cluster::one_machine::is_joined(&relays.list.relays, &arrival.member.address) {
        return relays.list.relays.clone();
    }
    let (name, address) = (arrival.member.name.as_str(), &arrival.member.address);
    let staying = || members.iter().filter(|(id, _)| *id != name && Some(*id) != arrival.replaces);
    let part =
        |relay: &ListedRelay| staying().find(|(id, _)| relay.member.as_deref() == Some(*id)).map(|found| found.1);
    let is_up = |relay: &ListedRelay| relays.up.contains(&relay.address);
    let is_there = |relay: &ListedRelay| {
        let is_same_host = !address.is_loopback() && host(&relay.address) == address.host;
        let keeps_port = !arrival.has_relay && (address.port == RELAY_PORT || is_up(relay));
        relay.address == address.to_string() || is_same_host && keeps_port
    };
    // If the old member's relay is unknown, as behind NAT, any that has no known member may be it.
    let is_listed = |old: &str| relays.list.relays.iter().any(|relay| relay.member.as_deref() == Some(old));
    let mut is_unexplained = arrival.replaces.is_some_and(|old| !is_listed(old));
    let drops_unknown = is_unexplained || staying().count() == 1 && !arrival.has_relay;

    let (mut list, mut is_placed) = (Vec::new(), false);
    for relay in &relays.list.relays {
        if !is_placed && is_there(relay) {
            is_placed = true;
            list.push(ListedRelay { address: relay.address.clone(), member: Some(name.to_owned()) });
        } else if relay.member.as_deref() == Some(name) {
            // A member that moves leaves its relay behind. Its bundle needs that one only if no other works.
            list.extend((relays.up == [relay.address.as_str()]).then(|| ListedRelay { member: None, ..relay.clone() }));
            is_unexplained |= is_up(relay);
        } else if is_up(relay) || part(relay).is_some() || relay.member.is_none() && !drops_unknown {
            list.push(relay.clone());
        }
    }
    // The relay of a bundle that is not installed yet counts, and that of a leaving member does not.
    let counts = |relay: &ListedRelay| {
        part(relay) == Some(MemberPart::Joining) || is_up(relay) && (relay.member.is_none() || part(relay).is_some())
    };
    let counted = || list.iter().filter(|relay| counts(relay));
    let machines: BTreeSet<&str> = counted().map(machine).collect();
    let doubtful = usize::from(is_unexplained && counted().any(|relay| relay.member.is_none()));
    let voters = 1 + staying().filter(|(_, part)| *part != MemberPart::Learner).count();
    if !is_placed && (arrival.has_relay || machines.len() - doubtful < wanted(voters)) {
        if list.len() >= LISTED_MAX {
            list.remove(list.iter().position(|relay| !counts(relay)).unwrap_or(0));
        }
        list.push(ListedRelay { address: address.to_string(), member: Some(name.to_owned()) });
    }
    list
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
            let (address, member) = (format!("{}:7400", &relay[..1]), relay[..1].to_owned());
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
