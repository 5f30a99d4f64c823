//! Keeps the relay list in step with the members. Every member that is installed from a bundle runs a relay.

use raftbank_api::relay_list::{LISTED_MAX, ListedRelay, RelaysReply, host, is_loopback, needed};

use crate::commands::cluster::deployment::address::{Placement, RELAY_PORT};

/// Whether this is the list of a cluster on one machine, which has a single relay on a loopback address.
pub fn is_one_machine(relays: &[ListedRelay]) -> bool {
    matches!(relays, [only] if is_loopback(&only.address))
}

/// The list for a cluster with these `members` and this many `voters`, and with the relay of a member that `arrives`.
///
/// The relay of a former member leaves the list, unless it works and the others are too few. A relay without a known
/// member may have a machine of its own, and stays.
pub fn in_step(relays: &RelaysReply, members: &[&str], voters: usize, arrives: Option<&Placement>) -> Vec<ListedRelay> {
    let mut list = relays.list.relays.clone();
    let is_up = |relay: &ListedRelay| relays.up.contains(&relay.address);
    let mut own = None;
    if let Some(Placement { name, address }) =
        arrives.filter(|new| !new.address.is_loopback() || !is_one_machine(&list))
    {
        // A relay on the same machine keeps its port, unless it is down and the new member names another.
        let is_same = |relay: &ListedRelay| {
            let is_same_host = !address.is_loopback() && host(&relay.address) == address.host;
            relay.address == address.to_string() || is_same_host && (address.port == RELAY_PORT || is_up(relay))
        };
        let listed = list.iter().position(is_same).map(|at| list.remove(at).address);
        own = Some(ListedRelay {
            address: listed.unwrap_or_else(|| address.to_string()),
            member: Some(name.to_string()),
        });
    }
    // A member that moves leaves its relay behind.
    let has_moved = |name: &str| arrives.is_some_and(|new| new.name.as_str() == name) && own.is_some();
    let is_former =
        |relay: &ListedRelay| relay.member.as_deref().is_some_and(|name| !members.contains(&name) || has_moved(name));
    let working = list.iter().filter(|relay| is_up(relay) && !is_former(relay)).count();
    let has_enough = working > 0 && working + usize::from(own.is_some()) >= needed(voters);
    list.retain(|relay| !is_former(relay) || is_up(relay) && !has_enough);
    for relay in list.iter_mut().filter(|relay| relay.member.as_deref().is_some_and(has_moved)) {
        relay.member = None;
    }
    list.extend(own.filter(|_| list.len() < LISTED_MAX));
    if list.is_empty() { relays.list.relays.clone() } else { list }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each member is a voter and a letter, which is also its host. A relay is its host, with `!` if it is down, and `?`
    /// if its member is unknown.
    fn placed(members: &str, relays: &str, new: Option<&str>) -> String {
        let mut reply = RelaysReply::default();
        for relay in relays.split(' ') {
            let address = format!("{}:7400", &relay[..1]);
            let member = relay[..1].to_owned();
            reply.up.extend((!relay.contains('!')).then(|| address.clone()));
            reply.list.relays.push(ListedRelay { address, member: (!relay.contains('?')).then_some(member) });
        }
        let members: Vec<_> = (0..members.len()).map(|at| &members[at..=at]).collect();
        let new: Option<Placement> = new.map(|new| new.parse().expect("valid"));
        in_step(&reply, &members, members.len(), new.as_ref()).iter().map(|relay| host(&relay.address)).collect()
    }

    #[test]
    fn list_follows_the_members() {
        for (members, relays, new, expected, case) in [
            ("abcd", "a b c", Some("d=d"), "abcd", "every new member runs one"),
            ("abc", "a b! c", Some("b=b"), "acb", "a rebuilt member keeps its address"),
            ("abc", "a b c", Some("b=x"), "acx", "it moves"),
            ("ab", "b", Some("b=x"), "bx", "it needs its old relay to arrive"),
            ("abd", "a b c!", Some("d=d"), "abd", "it replaces a lost member"),
            ("abd", "a b c! d", None, "abd", "a standby takes over"),
            ("abd", "a b c d", None, "abd", "from a member that works"),
            ("acd", "a b", None, "ab", "the others are too few"),
            ("acd", "a b!", None, "a", "a dead relay is of no use"),
            ("abcd", "x? y?!", Some("d=d"), "xyd", "separate machines stay"),
            ("abcdefghi", "a b c d e f g h", Some("i=i"), "abcdefgh", "the list is full"),
        ] {
            assert_eq!(placed(members, relays, new), expected, "{case}");
        }
    }
}
