//! What `doctor` shows of the peers: versions, clocks and dropped messages.

use raftbank_api::SOFTWARE_BYTES_MAX;
use raftbank_consensus::NodeId;

use super::cluster::{Cluster, is_committed, open};
use crate::Event;
use crate::message::Body;

#[test]
fn members_know_each_others_versions_and_clocks() {
    let mut cluster = Cluster::new(3);
    cluster.skew_ms[2] = 700;
    cluster.leader();
    cluster.run_ms(1_000);
    let found = cluster.diagnosis(0);
    assert!(found.members[0].own, "{found:?}");
    assert!(found.members.iter().all(|member| member.reachable), "{found:?}");
    assert!(found.members.iter().all(|member| member.software.as_deref() == Some("test/0.2.0")), "{found:?}");
    assert_eq!(found.members[2].clock_offset_ms, Some(700));
    assert_eq!(found.members[1].incarnation, Some(101));
    cluster.isolate(2);
    cluster.run_ms(5_000);
    let found = cluster.diagnosis(0);
    assert!(!found.members[2].reachable, "{found:?}");
    assert!(found.members[2].heard_ms > Some(4_000), "{found:?}");
}

#[test]
fn drop_reason_is_shown_until_a_valid_message_arrives() {
    let mut cluster = Cluster::new(3);
    cluster.leader();
    let beacon = |height| Body::Beacon(Box::new(crate::testing::beacon(height)));
    let member = |cluster: &mut Cluster| cluster.diagnosis(0).members.swap_remove(1);
    let refused = |cluster: &mut Cluster| {
        let member = member(cluster);
        assert_ne!(member.height, 77, "a dropped message has no effect");
        member.refused.map(|refused| refused.code)
    };
    assert_eq!(refused(&mut cluster), None);
    cluster.inject_as(999, (1, 0), beacon(77));
    assert_eq!(refused(&mut cluster).as_deref(), Some("other_incarnation"));
    for (event, why) in [
        (|from| Event::CorruptFrame { from }, "damaged"),
        (|from| Event::Frame { from, payload: b"what is this?".to_vec() }, "unreadable"),
    ] as [(fn(NodeId) -> Event, &str); 2]
    {
        cluster.event(0, event(NodeId(2)));
        assert_eq!(refused(&mut cluster).as_deref(), Some(why));
        cluster.event(0, event(NodeId(200)));
    }
    cluster.inject(1, 0, beacon(0));
    assert_eq!(refused(&mut cluster), None);
    let dropped = member(&mut cluster).dropped;
    let dropped: Vec<(&str, u64)> = dropped.iter().map(|drop| (drop.refused.code.as_str(), drop.times)).collect();
    assert_eq!(dropped, [("damaged", 1), ("unreadable", 1), ("other_incarnation", 1)]);
    assert!(is_committed(&cluster.execute(0, "x", open("alice"))));
}

#[test]
fn peer_version_is_truncated_and_sanitized() {
    let mut cluster = Cluster::new(3);
    cluster.leader();
    cluster.inject(
        1,
        0,
        Body::Beacon(Box::new(crate::message::Beacon {
            software: "\x1b]0;é".repeat(100_000),
            ..crate::testing::beacon(0)
        })),
    );
    let software = cluster.diagnosis(0).members[1].software.clone().unwrap();
    assert!(software.len() <= SOFTWARE_BYTES_MAX, "{software}");
    assert!(software.starts_with("?]0;?"), "{software}");
}

#[test]
fn peer_version_is_learned_after_a_slow_first_fsync() {
    let mut cluster = Cluster::new(3);
    // Its disk is slow, so it drops the first messages: their senders' incarnations are not durable yet.
    cluster.stall_syncs([1]);
    cluster.run_ms(500);
    cluster.resume_syncs([1]);
    cluster.run_ms(1_000);
    for at in 0..3 {
        let found = cluster.diagnosis(at);
        assert!(found.members.iter().all(|member| member.software.is_some()), "{found:?}");
    }
}
