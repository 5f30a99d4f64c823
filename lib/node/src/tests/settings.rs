//! Settings, and writes that are conditional on the absence of one.

use raftbank_api::settings::{SETTING_EXISTS, SettingsReply};
use raftbank_api::{Command, Consistency, LeaderRequest, StateQuery, Write};
use raftbank_ledger::{LEVEL_SETTINGS, VALUE_BYTES_MAX};

use super::batches::pack;
use super::cluster::{decode, request};
use super::*;
use crate::testing::TICK_MS;

const KEY: &[u8] = b"raftbank/settings/revoked/a";

fn put(key: &[u8], bytes: usize) -> Operation {
    Operation::Put { key: key.to_vec(), value: vec![1; bytes] }
}

fn finalized() -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.finalize(leader, LEVEL_SETTINGS);
    (cluster, leader)
}

fn conditional(id: &str) -> NodeRequest {
    let request = request(id, credit("alice", 1)).encode();
    NodeRequest::from(Write { unless: Some(KEY.to_vec()), ..Write::one(request) }).within(60_000)
}

fn response(cluster: &mut Cluster, at: usize, request: NodeRequest) -> NodeReply {
    let token = cluster.send(at, request);
    cluster.run_ms(100);
    cluster.replies[at].remove(&token).expect("a response")
}

fn settings(cluster: &mut Cluster, at: usize, after: Option<Vec<u8>>) -> SettingsReply {
    let NodeReply::Settings(reply) =
        response(cluster, at, NodeRequest::read(StateQuery::Settings { after }, Consistency::Local))
    else {
        panic!()
    };
    reply
}

fn is_refused(reply: &NodeReply) -> bool {
    matches!(reply, NodeReply::Failed(error) if error.code == SETTING_EXISTS)
}

#[test]
fn setting_stops_new_writes_at_every_node_and_a_retry_keeps_its_outcome() {
    let (mut cluster, leader) = finalized();
    let follower = (leader + 1) % 3;
    assert!(matches!(response(&mut cluster, follower, conditional("before")), NodeReply::Written(_)));
    assert!(is_committed(&cluster.execute(leader, "revoke", put(KEY, 0))));
    for at in [leader, follower] {
        let Command::Write(batch) = pack(&[("row", credit("alice", 1))]).command else { panic!() };
        for write in
            [conditional("after"), NodeRequest::from(Write { unless: Some(KEY.to_vec()), ..batch }).within(3_000)]
        {
            let NodeReply::Failed(error) = response(&mut cluster, at, write) else { panic!() };
            assert_eq!((error.kind, error.code.as_str()), (FailKind::Refused, SETTING_EXISTS));
        }
        let again = response(&mut cluster, at, conditional("before"));
        assert!(matches!(again, NodeReply::Written(reply) if reply.duplicate));
    }
    assert_eq!(cluster.balance_at(leader, "alice"), Some(1));
}

#[test]
fn write_that_waits_in_a_partition_is_refused_when_it_heals() {
    for is_leader in [true, false] {
        let (mut cluster, leader) = finalized();
        let alone = if is_leader { leader } else { (leader + 1) % 3 };
        cluster.isolate(alone);
        let early = cluster.send(alone, conditional("early"));
        cluster.run_ms(3_000);
        assert!(is_committed(&cluster.execute((alone + 1) % 3, "revoke", put(KEY, 0))));
        assert!(!settings(&mut cluster, alone, None).is_current);
        let late = cluster.send(alone, conditional("late"));
        cluster.blocked.clear();
        cluster.run_ms(3_000);
        assert!(is_refused(&cluster.replies[alone][&early]));
        assert!(is_refused(&cluster.replies[alone][&late]));
        assert_eq!(cluster.balance_at(alone, "alice"), Some(0));
        assert!(settings(&mut cluster, alone, None).is_current);
    }
}

#[test]
fn new_leader_applies_a_setting_before_it_checks_a_condition() {
    let (mut cluster, old) = finalized();
    let followers = [(old + 1) % 3, (old + 2) % 3];
    // They store the setting, and never learn that it has committed.
    cluster.stall_followers(old);
    let revoke = cluster.write(old, "revoke", put(KEY, 0));
    cluster.run_ms(20);
    cluster.blocked.extend(followers.map(|follower| (old, follower)));
    cluster.resume_all();
    cluster.run_ms(20);
    assert!(is_committed(&cluster.replies[old][&revoke]));
    assert!(followers.iter().all(|at| cluster.node(*at).state().value(KEY).is_none()));
    cluster.isolate(old);
    let waiting = followers.map(|at| (at, cluster.send(at, conditional(&format!("at-{at}")))));
    cluster.run_ms(3_000);
    assert!(waiting.iter().all(|(at, token)| is_refused(&cluster.replies[*at][token])));
}

/// Runs for a second, in which only the leader's timers fire and the follower loses the messages that `is_lost` picks.
fn run_losing(cluster: &mut Cluster, leader: usize, follower: usize, is_lost: fn(&Body) -> bool) {
    for _ in 0..1_000 / TICK_MS {
        cluster.mono_ms += TICK_MS;
        cluster.event(leader, Event::Tick);
        while let Some((from, to, payload)) = cluster.wire.pop_front() {
            if to != follower || !is_lost(&decode(&payload).body) {
                cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }
}

#[test]
fn follower_that_missed_the_upgrade_keeps_the_condition() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    let finalize = NodeRequest::from(LeaderRequest::Finalize { id: "up".into(), level: LEVEL_SETTINGS }).within(900);
    cluster.send(leader, finalize);
    run_losing(&mut cluster, leader, follower, |body| matches!(body, Body::Consensus { .. }));
    cluster.isolate(follower);
    assert!(is_committed(&cluster.execute(leader, "revoke", put(KEY, 0))));
    cluster.restart(follower, |_| ());
    let write = cluster.send(follower, conditional("late"));
    // It learns who leads before any beacon arrives.
    run_losing(&mut cluster, leader, follower, |body| matches!(body, Body::Beacon { .. }));
    cluster.blocked.clear();
    cluster.run_ms(3_000);
    assert!(is_refused(&cluster.replies[follower][&write]));
}

#[test]
fn batch_cannot_write_a_setting() {
    let (mut cluster, leader) = finalized();
    let reply = response(&mut cluster, leader, pack(&[("set", put(KEY, 1))]));
    assert!(matches!(reply, NodeReply::Failed(error) if error.message.contains("cannot be batched")));
    assert_eq!(cluster.node(leader).state().value(KEY), None);
}

#[test]
fn settings_come_in_pages_and_only_they_change_the_version() {
    let (mut cluster, leader) = finalized();
    let keys: Vec<_> = (10..30).map(|number| format!("raftbank/settings/{number}").into_bytes()).collect();
    for (number, key) in keys.iter().enumerate() {
        assert!(is_committed(&cluster.execute(leader, &format!("set-{number}"), put(key, VALUE_BYTES_MAX))));
    }
    let height = cluster.node(leader).state().tip().height;
    assert!(is_committed(&cluster.execute(leader, "other", put(b"user", 1))));
    let version = settings(&mut cluster, leader, None);
    assert_eq!((version.version, version.rows.len()), (height, 0));
    let first = settings(&mut cluster, leader, Some(Vec::new()));
    let second = settings(&mut cluster, leader, first.rows.last().map(|row| row.key.clone()));
    assert!(first.has_more);
    assert!(!second.has_more);
    assert!(first.rows.iter().chain(&second.rows).map(|row| &row.key).eq(&keys));
}
