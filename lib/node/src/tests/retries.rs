//! The choice between "not executed" and "unknown", and the `duplicate` flag after a node's own retries.

use raftbank_api::{ApiError, FailKind, NodeReply, Written};
use raftbank_ledger::{Operation, RequestId};

use super::batches::pack;
use super::cluster::{Cluster, credit, is_committed, open};
use crate::Event;

/// Returns a cluster with an account, and its nodes with the leader first.
fn three_nodes() -> (Cluster, [usize; 3]) {
    let (cluster, leader) = Cluster::with_leader(3);
    (cluster, [leader, (leader + 1) % 3, (leader + 2) % 3])
}

fn pay(cluster: &mut Cluster, at: usize, id: &str, timeout_ms: u32) -> u64 {
    cluster.write_within(timeout_ms, at, id, credit("alice", 5))
}

fn failed(cluster: &Cluster, at: usize, token: u64) -> (FailKind, &str) {
    match cluster.replies[at].get(&token) {
        Some(NodeReply::Failed(ApiError { kind, code, .. })) => (*kind, code),
        other => panic!("{other:?}"),
    }
}

const UNKNOWN: (FailKind, &str) = (FailKind::Unknown, "outcome_unknown");
const NOT_EXECUTED: (FailKind, &str) = (FailKind::NotExecuted, "no_leader");

#[test]
fn retry_is_unknown_while_the_log_has_the_first_copy() {
    let (mut cluster, [leader, follower, _]) = three_nodes();
    // Only this follower receives the block, and its acknowledgement is lost.
    cluster.blocked.extend((0..3).filter(|to| *to != follower).map(|to| (leader, to)));
    cluster.blocked.extend((0..3).map(|to| (follower, to)));
    let first = pay(&mut cluster, leader, "rent", 1_000);
    for id in 0..3 {
        cluster.isolate(id);
    }
    cluster.run_ms(2_000);
    assert_eq!(failed(&cluster, leader, first), UNKNOWN);
    for at in [leader, follower] {
        let retry = pay(&mut cluster, at, "rent", 1_000);
        let batch = cluster.send(at, pack(&[("new", credit("alice", 1)), ("rent", credit("alice", 5))]));
        let other = pay(&mut cluster, at, &format!("other-{at}"), 1_000);
        cluster.run_ms(4_000);
        assert_eq!(failed(&cluster, at, retry), UNKNOWN);
        assert_eq!(failed(&cluster, at, batch), UNKNOWN);
        assert_eq!(failed(&cluster, at, other), NOT_EXECUTED);
    }
    cluster.blocked.clear();
    cluster.leader();
    assert!(is_committed(&cluster.execute(follower, "rent", credit("alice", 5))));
    assert_eq!(cluster.balance_at(follower, "alice"), Some(5), "once");
}

#[test]
fn timeout_is_unknown_while_another_request_has_the_id() {
    let (mut cluster, [_, alone, _]) = three_nodes();
    cluster.isolate(alone);
    cluster.run_ms(1_000);
    let first = pay(&mut cluster, alone, "rent", 500);
    let batch = cluster.send(alone, pack(&[("rent", credit("alice", 5)), ("more", credit("alice", 5))]));
    let more = pay(&mut cluster, alone, "more", 500);
    cluster.run_ms(1_000);
    assert_eq!([first, more].map(|token| failed(&cluster, alone, token)), [UNKNOWN; 2]);
    cluster.run_ms(3_000);
    assert_eq!(failed(&cluster, alone, batch), NOT_EXECUTED, "no other copy is left");
}

#[test]
fn stopping_node_reports_unknown_only_if_it_has_a_copy() {
    let (mut cluster, [leader, ..]) = three_nodes();
    // Its block in flight delays the exit for two seconds.
    cluster.isolate(leader);
    pay(&mut cluster, leader, "rent", 10_000);
    cluster.event(leader, Event::Shutdown);
    let tokens = ["rent", "other"].map(|id| pay(&mut cluster, leader, id, 10_000));
    cluster.run_ms(10);
    let reported = tokens.map(|token| failed(&cluster, leader, token));
    assert_eq!(reported, [(FailKind::Unknown, "stopping"), (FailKind::NotExecuted, "stopping")]);
}

#[test]
fn forwarded_copy_counts_when_both_requests_end_together() {
    let (mut cluster, [leader, follower, _]) = three_nodes();
    cluster.blocked.insert((leader, follower));
    let first = pay(&mut cluster, follower, "rent", 10_000);
    cluster.isolate(follower);
    cluster.run_ms(1_000);
    let [second, other] = ["rent", "other"].map(|id| pay(&mut cluster, follower, id, 10_000));
    cluster.event(follower, Event::Shutdown);
    cluster.run_ms(3_000);
    assert_eq!([first, second].map(|token| failed(&cluster, follower, token).0), [FailKind::Unknown; 2]);
    assert_eq!(failed(&cluster, follower, other).0, FailKind::NotExecuted);
    assert_eq!(cluster.balance_at(leader, "alice"), Some(5));
}

#[test]
fn excess_requests_are_declined_at_the_next_tick() {
    let (mut cluster, [_, alone, _]) = three_nodes();
    cluster.isolate(alone);
    cluster.run_ms(1_000);
    let tokens: Vec<u64> = (0..70_000).map(|number| pay(&mut cluster, alone, &format!("w{number}"), 60_000)).collect();
    let early = cluster.replies[alone].len();
    assert!(early > 4_000, "beyond the limit they fail at once: {early}");
    let copy = pay(&mut cluster, alone, "w0", 60_000);
    cluster.run_ms(10);
    assert_eq!(failed(&cluster, alone, copy), (FailKind::Unknown, "overloaded"));
    assert!(!cluster.replies[alone].contains_key(&tokens[65_535]));
    for token in &tokens[65_536..] {
        assert_eq!(failed(&cluster, alone, *token), (FailKind::NotExecuted, "overloaded"));
    }
    // All others time out in one tick.
    cluster.run_ms(60_000);
    assert_eq!(failed(&cluster, alone, tokens[0]), NOT_EXECUTED);
}

#[test]
fn lost_response_does_not_make_a_request_a_duplicate() {
    let (mut cluster, [leader, follower, _]) = three_nodes();
    // The leader executes them, but neither its response nor the commit index arrives.
    cluster.blocked.insert((leader, follower));
    let single = pay(&mut cluster, follower, "pay", 3_000);
    let rows: [(&str, Operation); 3] = [("a", open("bob")), ("b", credit("bob", 5)), ("a", open("bob"))];
    let batch = cluster.send(follower, pack(&rows));
    assert!(cluster.node(leader).state().request(&RequestId::parse("b").unwrap()).is_some());
    cluster.blocked.clear();
    cluster.run_ms(3_000);
    let reply = &cluster.replies[follower][&single];
    assert!(matches!(reply, NodeReply::Written(Written { duplicate: false, .. })), "{reply:?}");
    let NodeReply::WrittenMany { results, .. } = &cluster.replies[follower][&batch] else {
        panic!("{:?}", cluster.replies[follower][&batch]);
    };
    let duplicates: Vec<bool> =
        results.iter().map(|result| matches!(result, Ok(Written { duplicate: true, .. }))).collect();
    assert_eq!(duplicates, [false, false, true], "{results:?}");
}

#[test]
fn request_rerouted_to_a_new_leader_is_not_a_duplicate() {
    let (mut cluster, [old, next, other]) = three_nodes();
    // Both followers receive the block, and the leader is cut off before they acknowledge it. The next one commits it.
    cluster.stall_syncs([next, other]);
    let token = pay(&mut cluster, next, "pay", 10_000);
    assert!(!cluster.replies[next].contains_key(&token));
    cluster.isolate(old);
    cluster.resume_syncs([next, other]);
    cluster.run_ms(5_000);
    let reply = &cluster.replies[next][&token];
    assert!(matches!(reply, NodeReply::Written(Written { duplicate: false, .. })), "{reply:?}");
    assert_eq!(cluster.balance_at(other, "alice"), Some(5), "once");
}

#[test]
fn lagging_follower_reports_a_true_duplicate() {
    let (mut cluster, [leader, follower, _]) = three_nodes();
    let first = pay(&mut cluster, leader, "pay", 3_000);
    let NodeReply::Written(Written { height, duplicate: false, .. }) = cluster.replies[leader][&first] else {
        panic!("{:?}", cluster.replies[leader][&first]);
    };
    assert!(cluster.node(follower).state().tip().height < height, "it learns of the commit with the next tick");
    let again = pay(&mut cluster, follower, "pay", 3_000);
    let reply = &cluster.replies[follower][&again];
    assert!(matches!(reply, NodeReply::Written(Written { duplicate: true, .. })), "{reply:?}");
}
