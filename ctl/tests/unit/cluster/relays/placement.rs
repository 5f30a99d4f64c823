use bankctl::internals::cluster::relays::placement::*;
use raftbank_api::MemberPart;
use raftbank_api::relay_list::{ListedRelay, RelaysReply, host};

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
