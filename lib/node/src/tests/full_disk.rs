//! A member that is out of disk space does not work, although it still stores what it gets.

use raftbank_api::LeaderRequest;
use raftbank_api::member_health::Condition;
use raftbank_ledger::MemberChange;

use super::members::{add_learner, refusal_code, rekey, remove, restart_with_keys, with_learner};
use super::*;
use crate::testing::name;

fn set_full(cluster: &mut Cluster, node: usize, is_out_of_space: bool) {
    cluster.event(node, Event::DiskSpace { is_out_of_space, is_short: is_out_of_space });
    cluster.run_ms(200);
}

fn condition(cluster: &Cluster, at: usize, member: usize) -> Condition {
    cluster.node(at).leader_report().unwrap().members[member].condition
}

#[track_caller]
fn assert_refused_for_space(reply: &NodeReply, code: &str) {
    assert_eq!(refusal_code(reply), code);
    assert!(format!("{reply:?}").contains("is out of disk space"), "{reply:?}");
}

#[test]
fn every_node_learns_of_a_full_disk_and_of_freed_space() {
    for offset in 0..2 {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let full = (leader + offset) % 3;
        set_full(&mut cluster, full, true);
        assert_eq!([0, 1, 2].map(|at| condition(&cluster, at, full)), [Condition::OutOfSpace; 3]);
        cluster.run_ms(1_500);
        for at in 0..3 {
            assert_eq!(cluster.node(at).findings().iter().any(|finding| finding.check == "cluster.space"), at != full);
        }
        set_full(&mut cluster, full, false);
        assert_eq!([0, 1, 2].map(|at| condition(&cluster, at, full)), [Condition::Working; 3]);
    }
}

#[test]
fn other_members_warn_before_a_disk_is_full() {
    let (mut cluster, _) = Cluster::pipelined(3);
    let mut warnings = |is_short| {
        cluster.event(1, Event::DiskSpace { is_out_of_space: false, is_short });
        cluster.run_ms(1_500);
        let warning = |at| cluster.node(at).findings().into_iter().find(|finding| finding.check == "cluster.space");
        [0, 1, 2].map(|at| warning(at).map(|finding| finding.message.starts_with("n2 is short of disk space")))
    };
    assert_eq!(warnings(true), [Some(true), None, Some(true)]);
    assert_eq!(warnings(false), [None; 3]);
}

#[test]
fn cluster_that_still_commits_on_full_disks_is_not_called_stalled() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    for node in 0..3 {
        set_full(&mut cluster, node, true);
    }
    assert!(is_committed(&cluster.execute(leader, "paid", credit("alice", 1))));
    assert!(!cluster.node(leader).leader_report().unwrap().is_stalled);
}

#[test]
fn healthy_voter_is_not_removed_until_the_full_one_has_space() {
    for offset in 0..2 {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let full = (leader + offset) % 3;
        let healthy = (leader + 2) % 3;
        set_full(&mut cluster, full, true);
        assert_refused_for_space(&cluster.change_members(leader, "early", remove(healthy), false), "no_majority_left");
        set_full(&mut cluster, full, false);
        assert!(is_committed(&cluster.change_members(leader, "later", remove(healthy), false)));
    }
}

#[test]
fn probe_finds_a_full_disk_whose_beacon_was_lost() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.event((leader + 1) % 3, Event::DiskSpace { is_out_of_space: true, is_short: true });
    cluster.wire.clear();
    let reply = cluster.change_members(leader, "remove", remove((leader + 2) % 3), false);
    assert_refused_for_space(&reply, "no_majority_left");
}

#[test]
fn full_voter_itself_can_be_removed() {
    for size in 2..=5 {
        for offset in 0..2 {
            let (mut cluster, leader) = Cluster::pipelined(size);
            let full = (leader + offset) % size;
            set_full(&mut cluster, full, true);
            let reply = cluster.change_members(leader, "remove", remove(full), false);
            assert!(is_committed(&reply), "{size} voters: {reply:?}");
        }
    }
}

#[test]
fn only_voter_hands_over_to_a_learner_although_it_is_full() {
    let (mut cluster, leader) = Cluster::with_leader(1);
    add_learner(&mut cluster, leader);
    set_full(&mut cluster, leader, true);
    assert!(is_committed(&cluster.change_members(leader, "promote", MemberChange::Promote { number: 2 }, false)));
    assert!(is_committed(&cluster.change_members(leader, "remove", remove(leader), false)));
}

#[test]
fn promotion_relies_on_no_full_member() {
    let (mut cluster, leader, learner) = with_learner();
    let promote = MemberChange::Promote { number: 4 };
    set_full(&mut cluster, learner, true);
    assert_refused_for_space(&cluster.change_members(leader, "learner", promote.clone(), false), "not_caught_up");
    set_full(&mut cluster, learner, false);
    set_full(&mut cluster, leader, true);
    set_full(&mut cluster, (leader + 1) % 3, true);
    assert_refused_for_space(&cluster.change_members(leader, "voters", promote, false), "no_majority_left");
}

#[test]
fn key_is_not_rotated_if_the_quorum_needs_a_full_voter() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let rotated = (leader + 1) % 3;
    restart_with_keys(&mut cluster, rotated, &[6, rotated]);
    set_full(&mut cluster, rotated, true);
    cluster.isolate((leader + 2) % 3);
    assert_refused_for_space(&cluster.change_members(leader, "rekey", rekey(rotated, 6), false), "no_majority_left");
}

#[test]
fn removal_does_not_rely_on_the_signature_of_another_voter_that_is_full() {
    let (mut cluster, leader) = Cluster::pipelined(4);
    let dead = (leader + 1) % 4;
    cluster.isolate(dead);
    set_full(&mut cluster, (leader + 2) % 4, true);
    assert_refused_for_space(&cluster.change_members(leader, "remove", remove(dead), false), "no_majority_left");
}

#[test]
fn leadership_goes_to_no_full_voter() {
    for offset in 1..3 {
        for is_stopped in [true, false] {
            let (mut cluster, leader) = Cluster::pipelined(3);
            let full = (leader + offset) % 3;
            set_full(&mut cluster, full, true);
            let lead = NodeRequest::from(LeaderRequest::Lead(name(full as u8).to_string())).within(1_000);
            let token = cluster.send(leader, lead);
            assert_refused_for_space(&cluster.replies[leader][&token], "member_behind");

            if is_stopped {
                cluster.event(leader, Event::Shutdown);
            } else {
                cluster.stall_syncs([leader]);
                cluster.write(leader, "one", credit("alice", 1));
            }
            cluster.run_ms(5_000);
            assert_eq!(cluster.successors[leader], [NodeId::at(3 - leader - full)]);
        }
    }
}
