//! Syncs that hang or take seconds.

use super::*;

fn reports_stall(cluster: &Cluster, at: usize) -> bool {
    cluster.node(at).findings().iter().any(|finding| finding.check == "disk.sync")
}

/// Sends one write, and lets a second pass.
fn write_for_a_second(cluster: &mut Cluster, at: usize) -> u64 {
    let token = cluster.write(at, &format!("w{}", cluster.next_token), credit("alice", 1));
    cluster.run_ms(1_000);
    token
}

#[test]
fn leader_with_a_hung_disk_reports_it_and_hands_over() {
    for members in [3, 5] {
        let (mut cluster, old) = Cluster::pipelined(members);
        let term = cluster.node(old).role().2;
        let hung: Vec<_> = (0..members / 2).map(|offset| (old + offset) % members).collect();
        let healthy = (old + 2) % members;
        cluster.stall_syncs(hung.clone());
        for _ in 0..6 {
            let token = write_for_a_second(&mut cluster, healthy);
            assert!(is_committed(&cluster.replies[healthy][&token]));
        }
        let new = cluster.leader();
        assert!(!hung.contains(&new));
        assert!((0..members).all(|at| reports_stall(&cluster, at) == hung.contains(&at)));

        cluster.resume_all();
        cluster.run_ms(6_000);
        assert!(cluster.nodes().all(|node| node.findings().is_empty()));
        assert_eq!(cluster.node(new).role().2, term + 1, "one election");
        cluster.assert_same_tips();
    }
}

#[test]
fn repeated_slow_syncs_are_reported_without_a_gap() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let slow = (leader + 1) % 3;
    cluster.stall_syncs([slow]);
    for second in 1..=20 {
        write_for_a_second(&mut cluster, leader);
        assert!(second < 5 || reports_stall(&cluster, slow), "after {second} s");
        if second % 8 == 0 {
            cluster.sync();
        }
    }
}

#[test]
fn syncs_of_two_seconds_are_no_stall() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.stall_syncs([leader]);
    for _ in 0..4 {
        write_for_a_second(&mut cluster, leader);
        write_for_a_second(&mut cluster, leader);
        assert!(!reports_stall(&cluster, leader));
        assert!(cluster.successors[leader].is_empty());
        cluster.sync();
    }
}

#[test]
fn stalled_leader_stays_unless_the_others_are_a_quorum() {
    for (members, hung) in [(1, 1), (2, 1), (3, 2), (3, 3), (5, 3)] {
        let (mut cluster, leader) = Cluster::pipelined(members);
        let role = cluster.node(leader).role();
        cluster.stall_syncs((0..hung).map(|offset| (leader + offset) % members));
        write_for_a_second(&mut cluster, leader);
        cluster.run_ms(6_000);
        assert!(reports_stall(&cluster, leader));
        assert_eq!(cluster.node(leader).role(), role, "{hung} of {members}");
        assert!(cluster.successors[leader].is_empty(), "{hung} of {members}");
    }
}

#[test]
fn stalled_leader_does_not_yield_to_slow_followers_that_finish_first() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.stall_syncs(0..3);
    write_for_a_second(&mut cluster, leader);
    cluster.run_ms(4_000);
    cluster.resume_syncs([(leader + 1) % 3, (leader + 2) % 3]);
    cluster.run_ms(3_000);
    assert!(cluster.successors[leader].is_empty());
    write_for_a_second(&mut cluster, leader);
    assert_ne!(cluster.leader(), leader, "the followers have shown that they are fast again");
}

#[test]
fn stalled_leader_serves_on_and_tries_the_next_successor() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let unwilling = usize::from(leader == 0);
    cluster.hosts[unwilling].node.inputs.push_back(raftbank_consensus::Input::Eligible(false));
    cluster.stall_syncs([leader]);
    for _ in 0..8 {
        let token = write_for_a_second(&mut cluster, unwilling);
        assert!(is_committed(&cluster.replies[unwilling][&token]));
    }
    let new = cluster.leader();
    assert_eq!(cluster.successors[leader], [unwilling, new].map(NodeId::at));
}

#[test]
fn stall_that_no_write_waits_for_is_only_reported() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.event(leader, Event::StoreBusy { age_ms: 4_000 });
    cluster.run_ms(2_000);
    assert!(reports_stall(&cluster, leader));
    assert!(cluster.successors[leader].is_empty());
}
