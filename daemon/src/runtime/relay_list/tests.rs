use raftbank_api::RelayConnection;
use raftbank_api::relay_list::{ListedRelay, RelayList, RelayReport, RelayRoute};
use raftbank_wire::paths::LinkState;

use super::file::{self, Known};
use super::view::{Member, View, check};

/// Running voters, seen from n1. The others all have this report.
fn voters(count: u16, report: Option<&RelayReport>) -> Vec<Member<'_>> {
    let named = (1..=count).zip(["n1", "n2", "n3", "n4", "n5", "n6", "n7"]);
    let member = |(number, name)| {
        let is_own = number == 1;
        Member { name, number, is_own, votes: true, is_reachable: true, report: report.filter(|_| !is_own) }
    };
    named.map(member).collect()
}

/// A link to a relay that has the members up to this number; down if that is 0.
fn link(address: &str, members: u16) -> LinkState {
    let connection = RelayConnection { address: address.to_owned(), connected: members > 0, refused: None };
    LinkState { connection, members: (2..=members).collect(), is_local: false }
}

fn listed(addresses: &[&str]) -> Known {
    let relays = addresses.iter().map(|address| ListedRelay { address: (*address).to_owned(), member: None });
    Known { list: RelayList { version: 1, relays: relays.collect() }, ..Known::default() }
}

fn report(routes: &[(&str, bool)]) -> RelayReport {
    let route = |&(address, is_up): &(&str, bool)| RelayRoute {
        address: address.to_owned(),
        is_configured: true,
        is_local: is_up,
        is_up,
    };
    RelayReport { routes: routes.iter().map(route).collect(), ..RelayReport::default() }
}

fn view<'a>(known: &'a Known, members: &'a [Member<'a>], links: &'a [LinkState]) -> View<'a> {
    View { configured: &[], known, members, links, aliases: &[] }
}

#[test]
fn a_relay_must_outlast_every_minority() {
    let addresses = ["a:1", "b:1", "c:1", "d:1"];
    for (count, needed) in [(3, 2), (4, 2), (5, 3), (6, 3), (7, 4)] {
        let links = addresses.map(|address| link(address, count));
        let warns =
            |relays| view(&listed(&addresses[..relays]), &voters(count, None), &links[..relays]).redundancy().is_some();
        assert_eq!((warns(needed - 1), warns(needed)), (true, false), "{count} voters");
    }
}

#[test]
fn only_relays_that_all_voters_can_rely_on_count() {
    let (mut known, members) = (listed(&["old:1", "a:1", "a:2", "b:1"]), voters(3, None));
    known.list.relays[0].member = Some("n9".to_owned());
    for (second, cause) in [
        (link("b:1", 0), "b:1 is down"),
        (link("b:1", 2), "b:1 does not reach n3"),
        (link("a:2", 3), "shares a machine"),
        (link("old:1", 3), "former member"),
        (link("x:1", 3), "was dropped"),
    ] {
        let finding = view(&known, &members, &[link("a:1", 3), second]).redundancy().expect(cause);
        assert!(finding.message.contains(cause), "{finding:?}");
    }
    assert!(!view(&known, &members, &[]).shows(&link("old:1", 0)), "nobody misses a former member's relay");
}

#[test]
fn configurations_are_shared_until_a_list_is_set() {
    let configured = ["a:1".to_owned()];
    let learn = |known: &Known, report: Option<&RelayReport>| {
        View { configured: &configured, ..view(known, &voters(2, report), &[]) }.learn()
    };
    let first = report(&[("a:1", true), ("b:1", true), ("typo:1", false), ("127.0.0.1:1", true), ("\n:1", true)]);
    let known = learn(&Known::default(), Some(&first));
    assert_eq!((view(&known, &[], &[]).dialled(), known.hosts["a:1"].as_str()), (vec!["b:1"], "n2"));
    assert_eq!(learn(&known, None), known, "the member is down");
    assert_eq!(learn(&known, Some(&report(&[("b:1", false)]))), known, "its relay is down");
    assert!(learn(&known, Some(&report(&[]))).offered.is_empty(), "its configuration was edited");
    assert!(learn(&listed(&["c:1"]), Some(&first)).offered.is_empty());
}

#[test]
fn own_route_stands_in_for_a_listed_address() {
    let (known, report) = (listed(&["public:1", "b:1"]), report(&[("public:1", true)]));
    let (members, links) = (voters(3, Some(&report)), [link("public:1", 0), link("b:1", 3), link("private:1", 3)]);
    let (with, without) = (view(&known, &members, &links), view(&known, &members, &links[..2]));
    assert_eq!((with.shows(&links[0]), with.redundancy(), without.shows(&links[0])), (false, None, true));
    let mut refused = links[0].clone();
    refused.connection.refused = Some("two processes must not run as the same node".to_owned());
    assert_eq!((with.is_alias(&refused), without.is_alias(&refused)), (true, false));
}

#[test]
fn dropped_relay_is_left_once_its_members_have_moved() {
    let (known, members, old) = (listed(&["new:1"]), voters(3, None), link("old:1", 3));
    let keeps = |moved| view(&known, &members, &[old.clone(), link("new:1", moved)]).keeps(&old);
    assert_eq!([0, 2, 3].map(keeps), [true, true, false]);
}

#[test]
fn dropped_relay_is_dialled_until_every_member_has_the_list() {
    let mut known = listed(&["old:1"]);
    known.adopt(listed(&["new:1"]).list);
    let report = RelayReport { list: known.list.clone(), routes: Vec::new() };
    let mut members = voters(3, Some(&report));
    assert_eq!(view(&view(&known, &members, &[]).learn(), &[], &[]).dialled(), ["new:1", "old:1"]);
    members[0].report = Some(&report);
    assert_eq!(view(&view(&known, &members, &[]).learn(), &[], &[]).dialled(), ["new:1"]);
}

#[test]
fn invalid_lists_and_damaged_files_are_not_used() {
    for addresses in [&[][..], &["a"], &["a:1", "a:1"], &["a:1"; 9]] {
        assert!(check(&listed(addresses).list.relays).is_err(), "{addresses:?}");
    }
    let dir = tempfile::tempdir().expect("a directory");
    let (path, known) = (dir.path().join("relays"), listed(&["a:1"]));
    file::write(&path, &known).expect("written");
    assert_eq!(file::read(&path), known);
    std::fs::write(&path, std::fs::read_to_string(&path).expect("read").replace("a:1", "a:3")).expect("written");
    assert_eq!(file::read(&path), Known::default());
}
