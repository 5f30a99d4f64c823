//! When a node may sleep through ticks.

use super::*;
use crate::testing::TICK_MS;

fn quiet(cluster: &Cluster) -> Vec<u32> {
    cluster.nodes().map(Node::quiet_ticks).collect()
}

#[test]
fn idle_node_sleeps_and_busy_node_does_not() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    // Until the last height has been announced.
    cluster.run_ms(1_000);
    let timers = cluster.node(0).cx.config().timers;
    let max = 2 * timers.heartbeat_ticks;
    let mut slept = [0; 3];
    for _ in 0..100 {
        for (id, quiet) in quiet(&cluster).into_iter().enumerate() {
            assert!(quiet <= max, "{id} would sleep {quiet}");
            assert!(id != leader || quiet < timers.heartbeat_ticks, "{id} would sleep {quiet}");
            slept[id] += u32::from(quiet > 0);
        }
        cluster.run_ms(TICK_MS);
    }
    assert!(slept.iter().all(|slept| *slept >= 70), "{slept:?} of 100");

    // An unanswered write must time out at the exact tick.
    let follower = (leader + 1) % 3;
    cluster.isolate(leader);
    cluster.write(follower, "b", credit("alice", 1));
    assert_eq!(cluster.node(follower).quiet_ticks(), 0);
    // An fsync is pending.
    cluster.stall_syncs([leader]);
    cluster.write(leader, "c", credit("alice", 1));
    assert_eq!(cluster.node(leader).quiet_ticks(), 0);
}

#[test]
fn unannounced_height_keeps_a_node_awake() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    cluster.run_ms(1_000);
    cluster.write(leader, "a", open("alice"));
    let reported = (0..40).position(|_| {
        let quiet = quiet(&cluster);
        cluster.run_ms(TICK_MS);
        quiet.iter().all(|quiet| *quiet > 0)
    });
    assert!(reported.is_some_and(|ticks| ticks > 0), "{reported:?}");
}
