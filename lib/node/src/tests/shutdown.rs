//! Graceful shutdown, and the leadership transfer before it.

use raftbank_api::AccountReply;
use raftbank_consensus::Input;

use super::*;
use crate::testing::linked;

/// Returns a cluster with an account, its leader and its followers.
fn three_nodes() -> (Cluster, usize, [usize; 2]) {
    let (cluster, leader) = Cluster::with_leader(3);
    (cluster, leader, [(leader + 1) % 3, (leader + 2) % 3])
}

fn stopped(cluster: &Cluster, id: usize) -> bool {
    match &cluster.exits[id] {
        Some((code, reason)) => {
            assert_eq!((*code, reason.as_str()), (0, "stopped on request"));
            true
        }
        None => false,
    }
}

/// Runs until a node has stopped, and returns the milliseconds that took.
fn until_stopped(cluster: &mut Cluster, id: usize) -> u64 {
    for ms in (0..=2_000).step_by(10) {
        if stopped(cluster, id) {
            return ms;
        }
        cluster.run_ms(10);
    }
    panic!("it never stopped")
}

fn current_leader(cluster: &Cluster) -> Option<usize> {
    (0..cluster.hosts.len()).find(|id| {
        cluster.exits[*id].is_none() && cluster.node(*id).role().0 == Role::Leader && cluster.node(*id).has_leader()
    })
}

#[test]
fn leader_under_load_loses_nothing_and_is_succeeded_within_a_few_ticks() {
    for members in [3, 5, 7] {
        let (mut cluster, old) = Cluster::with_leader(members);
        let mut writes = Vec::new();
        let mut number = 0;
        let mut write = |cluster: &mut Cluster, at: usize| {
            number += 1;
            let token = cluster.write(at, &format!("w{number}"), credit("alice", 1));
            writes.push((at, token));
        };
        // All disks are slow, so there is always a block in flight and more queued.
        cluster.stall_syncs(0..members);
        let mut ticks = 0;
        let mut new = None;
        for round in 0..60 {
            if round == 20 {
                for _ in 0..10 {
                    write(&mut cluster, old);
                }
                cluster.event(old, Event::Shutdown);
            }
            for at in (0..members).filter(|at| round < 20 || *at != old) {
                write(&mut cluster, at);
            }
            cluster.sync();
            cluster.run_ms(10);
            if round >= 20 && new.is_none() {
                ticks += 1;
                new = current_leader(&cluster).filter(|leader| *leader != old);
            }
        }
        assert!(new.is_some(), "{members} members: {ticks} ticks, and an election takes at least 15");
        assert!(ticks < 15, "{members} members: {ticks} ticks, and an election takes at least 15");
        assert!(stopped(&cluster, old));
        assert_eq!(cluster.successors[old], [NodeId::at(new.unwrap())]);
        cluster.resume_syncs(0..members);
        cluster.run_ms(1_000);
        for (at, token) in &writes {
            assert!(is_committed(&cluster.replies[*at][token]), "{:?}", cluster.replies[*at].get(token));
        }
        let state = cluster.node(new.unwrap()).state();
        assert_eq!(state.balance(&account("alice")), Some(writes.len() as i128), "each once");
    }
}

#[test]
fn reads_waiting_at_a_stopping_leader_are_served() {
    let (mut cluster, leader, followers) = three_nodes();
    // The followers' confirmations of the read barrier are lost.
    for id in &followers {
        _ = cluster.blocked.insert((*id, leader));
    }
    let own = cluster.send(leader, balance("alice"));
    let others = cluster.send(followers[0], balance("alice"));
    cluster.event(leader, Event::Shutdown);
    cluster.blocked.clear();
    until_stopped(&mut cluster, leader);
    cluster.run_ms(500);
    for (at, token) in [(leader, own), (followers[0], others)] {
        let reply = cluster.replies[at].get(&token);
        let Some(NodeReply::Account(AccountReply { balance: BalanceReply { state, .. }, .. })) = reply else {
            panic!("{reply:?}")
        };
        assert_eq!(balance_of(state), 0);
    }
}

#[test]
fn idle_leader_transfers_and_idle_follower_stops_at_once() {
    let (mut cluster, leader, [follower, other]) = three_nodes();
    cluster.event(follower, Event::Shutdown);
    assert!(stopped(&cluster, follower), "nothing waits for it");
    cluster.run_ms(100);
    cluster.event(leader, Event::Shutdown);
    assert!(!stopped(&cluster, leader), "it waits for its successor");
    assert!(until_stopped(&mut cluster, leader) <= 50);
    assert_eq!(cluster.successors[leader], [NodeId::at(other)]);
}

#[test]
fn stopping_follower_completes_its_clients_requests() {
    let (mut cluster, leader, [follower, other]) = three_nodes();
    cluster.stall_syncs([leader, other]);
    let token = cluster.write(follower, "x", credit("alice", 5));
    cluster.event(follower, Event::Shutdown);
    cluster.run_ms(500);
    assert!(!stopped(&cluster, follower));
    assert!(!cluster.replies[follower].contains_key(&token));
    let late = cluster.write(follower, "y", credit("alice", 5));
    cluster.run_ms(10);
    let reply = &cluster.replies[follower][&late];
    assert!(
        matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, code, .. }) if code == "stopping")
    );
    cluster.resume_syncs([leader, other]);
    assert!(is_committed(&cluster.replies[follower][&token]));
    assert!(until_stopped(&mut cluster, follower) <= 10);
    assert_eq!(cluster.balance_at(leader, "alice"), Some(5), "the late one was not executed");
}

#[test]
fn forwarded_request_is_unknown_at_the_two_second_deadline() {
    let (mut cluster, leader, [follower, other]) = three_nodes();
    // The leader accepts the request, but nothing becomes durable.
    cluster.stall_syncs([leader, other, follower]);
    let forwarded = cluster.write(follower, "x", credit("alice", 5));
    let own = cluster.write(leader, "y", credit("alice", 5));
    let queued = cluster.write(leader, "z", credit("alice", 5));
    for id in [leader, follower] {
        cluster.event(id, Event::Shutdown);
    }
    cluster.run_ms(1_990);
    assert!(!stopped(&cluster, leader));
    assert!(!stopped(&cluster, follower));
    cluster.run_ms(10);
    assert!(stopped(&cluster, leader));
    assert!(stopped(&cluster, follower));
    let kind = |at: usize, token: u64| match &cluster.replies[at][&token] {
        NodeReply::Failed(ApiError { kind, .. }) => *kind,
        other => panic!("{other:?}"),
    };
    assert_eq!(kind(follower, forwarded), FailKind::Unknown);
    // The forwarded request is in the block in flight. Those queued after it are in no log.
    assert_eq!(kind(leader, queued), FailKind::NotExecuted);
    assert_eq!(kind(leader, own), FailKind::NotExecuted);
    assert!(cluster.written.iter().flatten().flat_map(|block| &block.entries).all(|entry| {
        let id = entry.request.id.as_str();
        id != "y" && id != "z"
    }));
}

#[test]
fn node_without_a_quorum_or_peers_stops_at_once() {
    let mut cluster = Cluster::new(1);
    cluster.run_ms(1_000);
    cluster.event(0, Event::Shutdown);
    assert!(stopped(&cluster, 0));

    let (mut cluster, leader, followers) = three_nodes();
    for follower in followers {
        cluster.event(leader, Event::Link(LinkChange::Down(NodeId::at(follower))));
    }
    cluster.event(leader, Event::Shutdown);
    assert!(stopped(&cluster, leader));

    let (mut cluster, leader, [follower, _]) = three_nodes();
    cluster.event(follower, Event::Link(linked(false)));
    let token = cluster.write(follower, "x", credit("alice", 5));
    cluster.event(follower, Event::Shutdown);
    assert!(stopped(&cluster, follower));
    assert!(matches!(
        cluster.replies[follower][&token],
        NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })
    ));
    assert_eq!(current_leader(&cluster), Some(leader));
}

#[test]
fn leader_stops_even_if_no_successor_takes_over() {
    let (mut cluster, leader, followers) = three_nodes();
    for id in &followers {
        cluster.hosts[*id].node.inputs.push_back(Input::Eligible(false));
    }
    cluster.run_ms(10);
    cluster.event(leader, Event::Shutdown);
    let ms = until_stopped(&mut cluster, leader);
    assert!(ms <= 2_000, "{ms}");
    assert_eq!(cluster.successors[leader].len(), 2, "both were told to campaign");
}

#[test]
fn all_nodes_can_stop_together() {
    let (mut cluster, ..) = three_nodes();
    for id in 0..3 {
        cluster.event(id, Event::Shutdown);
    }
    for id in 0..3 {
        assert!(until_stopped(&mut cluster, id) <= 2_000);
    }
}
