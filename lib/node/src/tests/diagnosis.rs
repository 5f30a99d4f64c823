//! What a node's diagnosis shows of its peers: versions, clocks, and why one is not heard.

use raftbank_api::SOFTWARE_BYTES_MAX;
use raftbank_consensus::NodeId;

use super::super::Event;
use super::super::message::Body;
use super::bank::{Bank, is_committed, open};

#[test]
fn members_know_each_others_versions_and_clocks() {
    let mut bank = Bank::new(3);
    bank.skew_ms[2] = 700;
    bank.leader();
    bank.run_ms(1_000);
    let found = bank.diagnosis(0);
    assert!(found.members[0].own && found.members.iter().all(|member| member.reachable), "{found:?}");
    assert!(found.members.iter().all(|member| member.software.as_deref() == Some("test/0.2.0")), "{found:?}");
    assert_eq!(found.members[2].clock_offset_ms, Some(700));
    assert_eq!(found.members[1].incarnation, Some(101));
    bank.isolate(2);
    bank.run_ms(5_000);
    let found = bank.diagnosis(0);
    assert!(!found.members[2].reachable && found.members[2].heard_ms > Some(4_000), "{found:?}");
}

#[test]
fn why_a_peer_is_not_accepted_is_seen_until_it_is() {
    let mut bank = Bank::new(3);
    bank.leader();
    let beacon = |height| Body::Beacon { height, software: String::new(), members: 1 };
    let member = |bank: &mut Bank| bank.diagnosis(0).members.swap_remove(1);
    let refused = |bank: &mut Bank| {
        let member = member(bank);
        assert_ne!(member.height, 77, "nothing of it is believed");
        member.refused.map(|refused| refused.code)
    };
    assert_eq!(refused(&mut bank), None);
    bank.say_as(999, (1, 0), beacon(77));
    assert_eq!(refused(&mut bank).as_deref(), Some("other_incarnation"));
    for (event, why) in [
        (|from| Event::Damaged { from }, "damaged"),
        (|from| Event::Frame { from, payload: b"what is this?".to_vec() }, "unreadable"),
    ] as [(fn(NodeId) -> Event, &str); 2]
    {
        bank.event(0, event(NodeId(2)));
        assert_eq!(refused(&mut bank).as_deref(), Some(why));
        bank.event(0, event(NodeId(200)));
    }
    bank.say(1, 0, beacon(0));
    assert_eq!(refused(&mut bank), None);
    let dropped = member(&mut bank).dropped;
    let dropped: Vec<(&str, u64)> = dropped.iter().map(|of| (of.refused.code.as_str(), of.times)).collect();
    assert_eq!(dropped, [("damaged", 1), ("unreadable", 1), ("other_incarnation", 1)]);
    assert!(is_committed(&bank.outcome(0, "x", open("alice"))));
}

#[test]
fn a_version_is_bounded_and_plain() {
    let mut bank = Bank::new(3);
    bank.leader();
    bank.say(1, 0, Body::Beacon { height: 0, software: "\x1b]0;é".repeat(100_000), members: 1 });
    let software = bank.diagnosis(0).members[1].software.clone().unwrap();
    assert!(software.len() <= SOFTWARE_BYTES_MAX && software.starts_with("?]0;?"), "{software}");
}

#[test]
fn who_knows_a_peer_late_still_learns_its_version_soon() {
    let mut bank = Bank::new(3);
    // Its disk is slow: what the others say at first is dropped, for they are not known durably yet.
    bank.hold([1]);
    bank.run_ms(500);
    bank.free([1]);
    bank.run_ms(1_000);
    for at in 0..3 {
        let found = bank.diagnosis(at);
        assert!(found.members.iter().all(|member| member.software.is_some()), "{found:?}");
    }
}
