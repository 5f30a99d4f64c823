//! The `duplicate` flag of requests that a follower forwards more than once.

use raftbank_api::{NodeReply, Written};
use raftbank_consensus::NodeId;

use super::batches::pack;
use super::cluster::{Cluster, credit, decode, is_committed, write};
use crate::Event;
use crate::message::{Body, CallId, Inclusion};
use crate::testing::TICK_MS;

/// The leader comes first. Everybody has heard everybody's feature level.
fn three() -> (Cluster, [usize; 3]) {
    let (cluster, leader) = Cluster::with_leader(3);
    (cluster, [leader, (leader + 1) % 3, (leader + 2) % 3])
}

fn flags(cluster: &Cluster, at: usize, token: u64) -> Vec<bool> {
    match &cluster.replies[at][&token] {
        NodeReply::Written(written) => vec![written.duplicate],
        NodeReply::WrittenMany { results, .. } => results.iter().map(|row| row.as_ref().unwrap().duplicate).collect(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn retry_at_a_lagging_follower_is_a_duplicate_after_its_first_attempt_is_lost() {
    for loses_leader in [false, true] {
        let (mut cluster, [leader, follower, other]) = three();
        cluster.isolate(follower);
        let first = cluster.write(leader, "rent", credit("alice", 5));
        assert!(is_committed(&cluster.replies[leader][&first]));
        let single = cluster.write_within(20_000, follower, "rent", credit("alice", 5));
        let batch = cluster.send(follower, pack(&[("new", credit("alice", 1)), ("rent", credit("alice", 5))]));
        cluster.blocked.clear();
        if loses_leader {
            cluster.isolate(leader);
        }
        cluster.run_ms(2_900);
        assert_eq!(flags(&cluster, follower, single), [true], "leader lost: {loses_leader}");
        assert_eq!(flags(&cluster, follower, batch), [false, true], "leader lost: {loses_leader}");
        assert_eq!(cluster.balance_at(other, "alice"), Some(6));
    }
}

#[test]
fn announcement_of_a_lost_proposal_does_not_clear_duplicate() {
    let (mut cluster, [leader, follower, other]) = three();
    cluster.isolate(follower);
    let index = cluster.node(leader).applied() + 1;
    cluster.write(leader, "rent", credit("alice", 5));
    cluster.next_token += 1;
    let token = cluster.next_token;
    cluster.event(follower, Event::Request { token, request: write("rent", credit("alice", 5), 10_000) });
    let forwarded = cluster.wire.iter().find_map(|(.., payload)| match decode(payload).body {
        Body::Forward { call, .. } => Some(call),
        _ => None,
    });
    let call: CallId = forwarded.unwrap();
    cluster.deliver();
    // As a deposed leader would, which has executed the request again at the same index.
    let term = cluster.node(leader).role().2 - 1;
    cluster.inject(
        other,
        follower,
        Body::Proposed { index, term, inclusions: vec![Inclusion { call, first: 0, last: 0 }] },
    );
    cluster.blocked.clear();
    cluster.run_ms(3_000);
    assert_eq!(flags(&cluster, follower, token), [true]);
}

#[test]
fn follower_that_cannot_reach_the_leader_reports_the_outcome_at_its_deadline() {
    let (mut cluster, [leader, follower, _]) = three();
    cluster.isolate(follower);
    cluster.write(leader, "rent", credit("alice", 5));
    let retry = cluster.write_within(2_000, follower, "rent", credit("alice", 5));
    cluster.blocked.clear();
    // Replication resumes, but every forwarded attempt is lost.
    for _ in 0..2_100 / TICK_MS {
        cluster.mono_ms += TICK_MS;
        for node in 0..3 {
            cluster.event(node, Event::Tick);
        }
        while let Some((from, to, payload)) = cluster.wire.pop_front() {
            if !matches!(decode(&payload).body, Body::Forward { .. }) {
                cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }
    assert_eq!(cluster.node(follower).role().1, Some(NodeId::at(leader)));
    let reply = &cluster.replies[follower][&retry];
    assert!(matches!(reply, NodeReply::Written(Written { duplicate: true, .. })), "{reply:?}");
}
