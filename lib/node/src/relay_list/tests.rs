use raftbank_api::RelayConnection;
use raftbank_api::relay_list::{LinkState, ListedRelay, OLD_RELAYS_MAX, OldRelay, RelayList, RelayReport, RelayRoute};
use raftbank_api::relay_problem::{Reason, RelayRefusal};

use super::known::{Configured, Known, Origin};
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

fn configured(address: &str, origin: Origin) -> Configured {
    Configured { address: address.to_owned(), origin }
}

/// Runs `check` on n1's view of three voters that have stored its list, and each reach these relays.
fn with_reach<T>(known: &Known, configured: &[Configured], reach: [&[&str]; 3], check: impl Fn(View<'_>) -> T) -> T {
    let reports = reach.map(|addresses| {
        let routes: Vec<_> = addresses.iter().map(|address| (*address, true)).collect();
        RelayReport { list: known.list.clone(), ..report(&routes) }
    });
    let mut members = voters(3, None);
    for (member, report) in members.iter_mut().zip(&reports) {
        member.report = Some(report);
    }
    let link = |address: &str| {
        let there = (2..=3).filter(|number| reach[usize::from(*number) - 1].contains(&address));
        if reach[0].contains(&address) {
            LinkState { members: there.collect(), ..link(address, 1) }
        } else {
            link(address, 0)
        }
    };
    let links: Vec<_> = known.dialled(configured).into_iter().map(link).collect();
    check(View { configured, ..view(known, &members, &links) })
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
    let mut known = listed(&["old:1", "a:1", "a:2", "b:1"]);
    let members = voters(3, None);
    known.list.relays[0].member = Some("n9".to_owned());
    let mut foreign = link("b:1", 0);
    foreign.connection.refused = Some(RelayRefusal::new(Reason::Other, ""));
    for (second, cause) in [
        (link("b:1", 0), "b:1 is down"),
        (foreign, "b:1 refuses this node"),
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
    let configured = [configured("a:1", Origin::Operator)];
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
    let known = listed(&["public:1", "b:1"]);
    let report = report(&[("public:1", true)]);
    let members = voters(3, Some(&report));
    let links = [link("public:1", 0), link("b:1", 3), link("private:1", 3)];
    let configured = [configured("private:1", Origin::Operator)];
    let with = View { configured: &configured, ..view(&known, &members, &links) };
    let without = View { links: &links[..2], ..with };
    assert!(with.trusts("private:1"));
    assert_eq!((with.shows(&links[0]), with.redundancy(), without.shows(&links[0])), (false, None, true));
    let mut refused = links[0].clone();
    refused.connection.refused = Some(RelayRefusal::new(Reason::SecondConnection(None), "already connected"));
    assert_eq!((with.is_alias(&refused), without.is_alias(&refused)), (true, false));
}

#[test]
fn dropped_relay_is_left_once_its_members_have_moved() {
    let known = listed(&["new:1"]);
    let members = voters(3, None);
    let old = link("old:1", 3);
    let keeps = |moved| view(&known, &members, &[old.clone(), link("new:1", moved)]).keeps(&old);
    assert_eq!([0, 2, 3].map(keeps), [true, true, false]);
}

#[test]
fn dropped_relay_is_dialled_until_one_listed_relay_serves_every_member() {
    let mut known = listed(&["old:1"]);
    known.adopt(listed(&["c:1", "d:1"]).list, &[], |_| true);
    let outcome = |reach| {
        with_reach(&known, &[], reach, |view| (view.give_up().former.len(), view.moving().map(|found| found.message)))
    };
    let kept =
        |names| (1, Some(format!("{names} may still depend on old:1: no listed relay is known to serve every member")));
    assert_eq!(outcome([&["old:1", "c:1"], &["old:1"], &["old:1"]]), kept("n2, n3"));
    assert_eq!(outcome([&["c:1", "d:1"], &["c:1"], &["d:1"]]), kept("n3"));
    assert_eq!(outcome([&["d:1"], &["c:1", "d:1"], &["d:1"]]), (0, None));
}

#[test]
fn old_relay_does_not_pass_for_a_route_to_the_new_one() {
    let configured = [configured("old:1", Origin::Operator)];
    let reach: [&[&str]; 3] = [&["old:1"], &["old:1", "c:1"], &["old:1", "c:1"]];
    assert!(!with_reach(&listed(&["c:1"]), &configured, reach, |view| view.is_up("c:1") || view.trusts("old:1")));
}

#[test]
fn working_relay_outlasts_any_number_of_bad_lists() {
    let mut known = listed(&["old:1"]);
    for port in 1..100 {
        known.adopt(listed(&[&format!("typo:{port}")]).list, &[], |_| false);
    }
    assert_eq!((known.former[0].as_str(), known.former.len()), ("old:1", 16));
}

#[test]
fn removed_members_relay_is_given_up_unless_an_operator_wants_it() {
    let mut known = listed(&["gone:1", "a:1"]);
    known.list.relays[0].member = Some("n9".to_owned());
    let reach: [&[&str]; 3] = [&["gone:1", "a:1"]; 3];
    for (origin, expected) in [
        (Origin::Seed, &["a:1"][..]),
        (Origin::Unknown, &["other:1", "a:1"]),
        (Origin::Operator, &["gone:1", "other:1", "a:1"]),
    ] {
        let configured = ["gone:1", "other:1"].map(|address| configured(address, origin));
        assert!(with_reach(&known, &configured, reach, |view| view.trusts("a:1") && !view.trusts("gone:1")));
        let mut after = with_reach(&known, &configured, reach, |view| view.give_up());
        assert_eq!(after.dialled(&configured), expected, "{origin:?}");
        let restarted = View { configured: &configured, ..view(&after, &voters(3, None), &[]) }.give_up();
        assert_eq!(restarted, after);

        after.adopt(listed(&["gone:1"]).list, &configured, |_| true);
        let relisted = with_reach(&after, &configured, reach, |view| view.give_up());
        assert!(relisted.dialled(&configured).contains(&"gone:1"));
    }
}

#[test]
fn list_of_a_quorum_outranks_edits_without_one() {
    let confirmed = |version| RelayList { version, relays: Vec::new() }.confirmed_version();
    let by_0_5_0 = 1_800_000_000_000;
    for start in [0, by_0_5_0, confirmed(1), confirmed(by_0_5_0)] {
        let majority = confirmed(start + 1);
        assert!(majority > start + 1_000);
        assert!(majority > 2 * by_0_5_0);
        assert!(confirmed(majority) == majority);
        assert!(confirmed(start + 2) > majority + 1_000, "a later edit by a node that missed the confirmation");
    }
    assert_eq!(confirmed(u64::MAX), u64::MAX);
}

#[test]
fn invalid_lists_are_not_used() {
    for addresses in [&[][..], &["a"], &["a:1", "a:1"], &["a:1"; 9]] {
        assert!(check(&listed(addresses).list.relays).is_err(), "{addresses:?}");
    }
}

#[test]
fn old_relays_are_learned_once_and_within_their_bound() {
    let learn = |known: &Known, addresses: Vec<String>| {
        let old_relays = addresses.into_iter().map(|address| OldRelay { address, cluster_id: [1; 32] }).collect();
        let report = RelayReport { old_relays, ..RelayReport::default() };
        View { configured: &[], known, members: &voters(3, Some(&report)), links: &[], aliases: &[] }.learn()
    };
    let known = learn(&Known::default(), vec!["a:1".to_owned(), "no port".to_owned()]);
    assert_eq!(known.old_relays, [OldRelay { address: "a:1".to_owned(), cluster_id: [1; 32] }]);
    assert_eq!(learn(&known, Vec::new()), known, "a member that has just joined does not erase them");

    let full = learn(&known, (1..100).map(|port| format!("b:{port}")).collect());
    assert_eq!(full.old_relays.len(), OLD_RELAYS_MAX);
    assert_eq!(full.old_relays[0], known.old_relays[0]);
}
