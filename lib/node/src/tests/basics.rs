//! Writes, reads, duplicates and partitions.

use raftbank_api::{AccountReply, Write};

use super::*;

#[test]
fn any_node_serves_writes_and_reads() {
    for members in 1..=5 {
        let mut cluster = Cluster::new(members);
        if members > 1 {
            cluster.leader();
        } else {
            cluster.run_ms(1_000);
        }
        for at in 0..members {
            let name = format!("a{at}");
            assert!(is_committed(&cluster.execute(at, &format!("open-{at}"), open(&name))), "{members} members");
            assert!(is_committed(&cluster.execute(at, &format!("credit-{at}"), credit(&name, 5))));
            let token = cluster.send(at, balance(&name));
            cluster.run_ms(100);
            let reply = &cluster.replies[at][&token];
            let NodeReply::Account(AccountReply { balance: BalanceReply { state, pending: 0, .. }, .. }) = reply else {
                panic!("{reply:?}")
            };
            assert_eq!(balance_of(state), 5);
        }
        cluster.run_ms(500);
        cluster.assert_same_tips();
        assert_eq!(cluster.node(0).state().tip().height, 2 * members as u64);
    }
}

#[test]
fn duplicate_gets_the_original_outcome_without_a_block() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    let first = cluster.execute(leader, "x", open("alice"));
    let NodeReply::Written(Written { height, index, duplicate: false, .. }) = first else { panic!("{first:?}") };
    for at in 0..3 {
        let again = cluster.execute(at, "x", open("alice"));
        let NodeReply::Written(Written { height: h, index: i, duplicate: true, .. }) = again else {
            panic!("{again:?}")
        };
        assert_eq!((h, i), (height, index));
        let other = cluster.execute(at, "x", open("bob"));
        assert!(
            matches!(&other, NodeReply::Failed(ApiError { kind: FailKind::Refused, code, .. }) if code == "id_reused")
        );
    }
    assert_eq!(cluster.node(leader).state().tip().height, height, "duplicates need no block");
}

#[test]
fn queued_requests_share_a_block_and_are_deduplicated() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.execute(leader, "b", credit("alice", 100));
    let before = cluster.node(leader).state().tip().height;
    cluster.stall_syncs(0..3);
    // The first is proposed alone; the others wait for it and are decided together.
    let tokens: Vec<u64> =
        ["w0", "w1", "w2", "w1"].iter().map(|id| cluster.write(leader, id, credit("alice", 1))).collect();
    for _ in 0..10 {
        cluster.sync();
    }
    let replies: Vec<(u64, bool)> = tokens
        .iter()
        .map(|token| match &cluster.replies[leader][token] {
            NodeReply::Written(Written { height, duplicate, .. }) => (*height, *duplicate),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(replies, [(before + 1, false), (before + 2, false), (before + 2, false), (before + 2, true)]);
    assert_eq!(cluster.balance_at(leader, "alice"), Some(103));
}

#[test]
fn response_waits_for_a_quorum_of_fsyncs() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    cluster.stall_syncs(0..3);
    let token = cluster.write(leader, "x", open("alice"));
    cluster.run_ms(100);
    assert!(!cluster.replies[leader].contains_key(&token));
    // The leader's own disk is not a quorum.
    cluster.resume_syncs([leader]);
    cluster.run_ms(50);
    assert!(!cluster.replies[leader].contains_key(&token));
    cluster.resume_syncs([(leader + 1) % 3]);
    assert!(is_committed(&cluster.replies[leader][&token]));
}

#[test]
fn isolated_leader_fails_requests_while_the_quorum_continues() {
    let (mut cluster, old) = Cluster::with_leader(3);
    cluster.isolate(old);
    // The request entered the old leader's log, so its outcome is unknown.
    let undecided = cluster.execute(old, "lost", credit("alice", 7));
    assert!(matches!(undecided, NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })), "{undecided:?}");
    // It has stepped down by now, so this one never enters a log.
    let refused = cluster.execute(old, "late", credit("alice", 9));
    assert!(matches!(refused, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })), "{refused:?}");
    let token = cluster.send(old, balance("alice"));
    cluster.run_ms(2_500);
    assert!(matches!(cluster.replies[old][&token], NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })));

    let new =
        (0..3).find(|id| *id != old && cluster.node(*id).role().0 == Role::Leader).expect("the quorum has a leader");
    assert!(is_committed(&cluster.execute(new, "b", credit("alice", 1))));
    cluster.blocked.clear();
    cluster.run_ms(2_000);
    cluster.assert_same_tips();
    assert_eq!(cluster.balance_at(old, "alice"), Some(1));
    // The lost request is in no chain, so its id is free.
    assert!(is_committed(&cluster.execute(old, "lost", credit("alice", 7))));
    assert_eq!(cluster.balance_at(new, "alice"), Some(8));
}

#[test]
fn deposed_leader_forwards_its_request_to_the_next_leader() {
    let (mut cluster, old) = Cluster::with_leader(3);
    cluster.isolate(old);
    let token = cluster.write_within(60_000, old, "x", credit("alice", 7));
    cluster.run_ms(3_000);
    assert!(!cluster.replies[old].contains_key(&token), "undecided while its record is neither committed nor replaced");
    cluster.blocked.clear();
    cluster.run_ms(3_000);
    assert!(is_committed(&cluster.replies[old][&token]), "{:?}", cluster.replies[old].get(&token));
    for node in cluster.nodes() {
        assert_eq!(node.state().balance(&account("alice")), Some(7), "once");
    }
}

#[test]
fn concurrent_transfers_cannot_overdraw_by_one_unit() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.execute(leader, "b", open("bob"));
    cluster.execute(leader, "c", credit("alice", 10));
    let at = (leader + 1) % 3;
    let tokens: Vec<u64> = (0..11).map(|n| cluster.write(at, &format!("t{n}"), transfer("alice", "bob", 1))).collect();
    cluster.run_ms(1_000);
    let committed = tokens.iter().filter(|token| is_committed(&cluster.replies[at][token])).count();
    assert_eq!(committed, 10);
    let refused = tokens.iter().any(|token| {
        matches!(&cluster.replies[at][token], NodeReply::Written(Written { outcome: WriteOutcome::Refused { code, .. }, .. }) if code == "insufficient_funds")
    });
    assert!(refused);
}

#[test]
fn status_shows_reachability_and_heights() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let members = |cluster: &mut Cluster, at: usize| {
        cluster.status(at).members.iter().map(|member| (member.reachable, member.height)).collect::<Vec<_>>()
    };
    for at in 0..3 {
        assert_eq!(members(&mut cluster, at), [(true, 1); 3], "seen from {at}");
    }
    let cut = (leader + 1) % 3;
    cluster.isolate(cut);
    cluster.run_ms(3_000);
    for at in 0..3 {
        let reachable: Vec<bool> = members(&mut cluster, at).into_iter().map(|(reachable, _)| reachable).collect();
        let expected: Vec<bool> = (0..3).map(|other| other == at || (other != cut && at != cut)).collect();
        assert_eq!(reachable, expected, "seen from {at}");
    }
}

#[test]
fn corrupt_leader_cannot_commit_and_exits() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.execute(leader, "b", open("bob"));
    cluster.execute(leader, "c", credit("alice", 10));
    let height = cluster.node(leader).state().tip().height;
    cluster.hosts[leader].node.corrupt_balance_for_tests(&account("alice"), 1_000);
    let token = cluster.write(leader, "steal", transfer("alice", "bob", 500));
    cluster.run_ms(3_000);
    assert_eq!(cluster.exits[leader].as_ref().map(|stop| stop.0), Some(6), "{:?}", cluster.warnings);
    assert!(!cluster.replies[leader].get(&token).is_some_and(is_committed));
    let new = cluster.leader();
    assert_ne!(new, leader);
    for node in (0..3).filter(|node| *node != leader) {
        assert_eq!(cluster.balance_at(node, "alice"), Some(10));
        assert!(cluster.node(node).state().tip().height >= height);
        // A power cut must not leave the invalid block on a healthy node's disk.
        let mut ids =
            cluster.written[node].iter().flat_map(|block| &block.entries).map(|entry| entry.request.id.as_str());
        assert!(ids.all(|id| id != "steal"));
    }
    assert!(is_committed(&cluster.execute(new, "d", transfer("alice", "bob", 10))));
}

#[test]
fn hard_proof_of_work_is_mined_by_the_runtime() {
    let mut cluster = Cluster::with_difficulty(3, 16);
    let leader = cluster.leader();
    assert!(is_committed(&cluster.execute(leader, "x", open("alice"))));
    cluster.assert_same_tips();
}

#[test]
fn malformed_requests_reach_no_block() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    let token = cluster.send(leader, NodeRequest::from(Write::one(vec![0xff; 40])).within(1_000));
    assert!(matches!(cluster.replies[leader][&token], NodeReply::Failed(ApiError { kind: FailKind::Usage, .. })));
    let token = cluster.send(leader, balance("no such name"));
    assert!(matches!(cluster.replies[leader][&token], NodeReply::Failed(ApiError { kind: FailKind::Usage, .. })));
    let token = cluster.send(leader, balance("nobody"));
    cluster.run_ms(100);
    assert!(
        matches!(&cluster.replies[leader][&token], NodeReply::Failed(ApiError { kind: FailKind::Refused, code, .. }) if code == "unknown_account")
    );
    assert_eq!(cluster.node(leader).state().tip().height, 0);
}

/// A client that has its response may read its write from the same node.
#[test]
fn follower_responds_only_after_applying_the_block() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    let follower = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.execute(leader, "a", open("alice"));
    for number in 0..5 {
        let token = cluster.write(follower, &format!("b{number}"), credit("alice", 1));
        cluster.deliver();
        assert!(is_committed(&cluster.replies[follower][&token]));
        let heights = [leader, follower, other].map(|node| cluster.node(node).state().tip().height);
        assert_eq!(heights, [number + 2, number + 2, number + 1], "the third node learns of the commit later");
    }
}

#[test]
fn table_salt_depends_on_the_secret_and_not_on_the_published_seed() {
    let (mut cluster, _) = Cluster::with_leader(1);
    let salts = [1, 2].map(|secret| {
        cluster.restart(0, |config| config.secret = raftbank_ledger::Seed([secret; 16]));
        cluster.node(0).state().table_salt_for_tests()
    });
    assert_ne!(salts[0], salts[1]);
}
