//! A follower reports a committed change even if the leader's response never arrives.

use raftbank_api::{LeaderRequest, Write};

use super::*;
use crate::message::Body;

/// Sends a request, and delivers everything that follows from it except for the leader's responses.
fn send_losing_responses(cluster: &mut Cluster, at: usize, request: NodeRequest) -> u64 {
    cluster.next_token += 1;
    let token = cluster.next_token;
    cluster.event(at, Event::Request { token, request });
    while let Some((from, to, payload)) = cluster.wire.pop_front() {
        if to < cluster.hosts.len() && !matches!(decode(&payload).body, Body::Answer { .. }) {
            cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
        }
    }
    token
}

fn change(change: MemberChange) -> NodeRequest {
    let request = cluster::request("change", Operation::Member(change)).encode();
    NodeRequest::from(Write::one(request)).within(5_000)
}

#[test]
fn follower_reports_a_change_as_soon_as_it_has_applied_it() {
    for level in [1, 3] {
        for case in 0..4 {
            let (mut cluster, leader) = if level == 1 { Cluster::with_leader(3) } else { Cluster::pipelined(3) };
            let follower = (leader + 1) % 3;
            restart_with_keys(&mut cluster, follower, &[6, follower]);
            let request = match case {
                0 => change(rekey(follower, 6)),
                1 => change(add(3)),
                2 => change(remove((leader + 2) % 3)),
                _ => NodeRequest::from(LeaderRequest::Finalize { id: "change".into(), level: level + 1 }).within(5_000),
            };
            let token = send_losing_responses(&mut cluster, follower, request);
            cluster.run_ms(300);
            let reply = cluster.replies[follower].get(&token);
            assert!(reply.is_some_and(is_committed), "level {level}, case {case}: {reply:?}");
        }
    }
}

#[test]
fn follower_that_loses_its_leader_after_the_commit_does_not_call_the_outcome_unknown() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let follower = (leader + 1) % 3;
    let token = send_losing_responses(&mut cluster, follower, change(add(3)));
    assert_eq!(members(&cluster, follower).iter().count(), 4);
    cluster.isolate(follower);
    cluster.event(follower, Event::Link(crate::testing::linked(false)));
    cluster.run_ms(5_100);
    let reply = &cluster.replies[follower][&token];
    assert!(is_committed(reply), "{reply:?}");
}
