//! The leader's decision on which members work, and the commands that depend on it.

use raftbank_api::LeaderRequest;
use raftbank_api::member_health::{Condition, LeaderReport};
use raftbank_api::relay_list::{RelayReport, RelayRoute};
use raftbank_ledger::MemberChange;

use super::members::{refusal_code, remove, with_learner};
use super::*;
use crate::testing::name;

fn report(cluster: &Cluster, at: usize) -> LeaderReport {
    cluster.node(at).leader_report().unwrap_or_else(|| panic!("node {at} has no report"))
}

fn condition(cluster: &Cluster, at: usize, member: usize) -> Condition {
    report(cluster, at).members[member].condition
}

#[test]
fn every_node_learns_that_a_voter_has_missed_a_single_record() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let hung = (leader + 1) % 3;
    cluster.stall_syncs([hung]);
    cluster.run_ms(10_000);
    assert_eq!(condition(&cluster, leader, hung), Condition::Working, "it has everything");

    cluster.write(leader, "one", credit("alice", 1));
    cluster.run_ms(2_500);
    assert_eq!(condition(&cluster, leader, hung), Condition::Working, "a slow sync is no failure");
    cluster.run_ms(2_000);
    for at in 0..3 {
        let member = &report(&cluster, at).members[hung];
        assert_eq!(member.condition, Condition::Behind);
        assert!((3_900..=4_500).contains(&member.lag_ms), "{member:?}");
        assert!(!report(&cluster, at).is_stalled);
        assert_eq!(cluster.node(at).findings().iter().any(|finding| finding.check == "cluster.lag"), at != hung);
    }
    cluster.resume_all();
    assert_eq!([0, 1, 2].map(|at| condition(&cluster, at, hung)), [Condition::Working; 3]);
}

#[test]
fn slow_timers_allow_a_longer_lag() {
    let (mut cluster, _) = Cluster::pipelined(3);
    for node in 0..3 {
        cluster.restart(node, |config| {
            config.timers.election_ticks_min = 600;
            config.timers.election_ticks_max = 800;
        });
    }
    let leader = cluster.leader();
    cluster.run_ms(1_000);
    let slow = (leader + 1) % 3;
    cluster.stall_syncs([slow]);
    cluster.write(leader, "one", credit("alice", 1));
    cluster.run_ms(7_000);
    assert_eq!(condition(&cluster, leader, slow), Condition::Working);
    cluster.run_ms(2_000);
    assert_eq!(condition(&cluster, leader, slow), Condition::Behind);
}

#[test]
fn followers_learn_that_their_leader_cannot_commit() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.stall_followers(leader);
    cluster.write(leader, "one", credit("alice", 1));
    cluster.run_ms(1_500);
    assert_eq!([0, 1, 2].map(|at| report(&cluster, at).is_stalled), [true; 3]);
}

#[test]
fn learner_that_the_leader_does_not_hear_still_learns_of_a_stall() {
    let (mut cluster, leader, learner) = with_learner();
    cluster.blocked.insert((learner, leader));
    cluster.run_ms(8_000);
    assert_eq!(condition(&cluster, learner, learner), Condition::Unreachable);

    cluster.stall_followers(leader);
    cluster.write(leader, "one", credit("alice", 1));
    cluster.run_ms(1_500);
    assert!(report(&cluster, learner).is_stalled);
}

#[test]
fn stalled_commit_names_the_leader_if_its_own_disk_hangs() {
    let (mut cluster, leader) = Cluster::pipelined(1);
    cluster.stall_syncs([leader]);
    cluster.write(leader, "one", credit("alice", 1));
    cluster.run_ms(1_500);
    let findings = cluster.node(leader).findings();
    let finding = findings.iter().find(|finding| finding.check == "cluster.commit").unwrap();
    assert!(finding.message.contains("and n1 did not store its latest block"), "{finding:?}");
}

#[test]
fn link_that_is_cut_in_one_direction_shows_in_an_idle_cluster() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let cut = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    let height = cluster.status(leader).height;
    for (link, expected) in [((leader, cut), Condition::CutOff), ((cut, leader), Condition::Unreachable)] {
        cluster.blocked = [link].into();
        cluster.run_ms(3_000);
        assert_eq!(condition(&cluster, other, cut), expected);
    }
    cluster.blocked = [(other, cut)].into();
    cluster.run_ms(3_000);
    let report = report(&cluster, other);
    assert!(report.members[cut].is_working());
    assert!(!report.members[cut].hears(&report.members[other]));
    assert_eq!(cluster.status(leader).height, height, "judging the members writes no block");
}

#[test]
fn follower_does_not_pass_on_the_report_of_a_leader_that_it_has_lost() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let follower = (leader + 1) % 3;
    cluster.event(follower, Event::Link(LinkChange::Down(NodeId::at(leader))));
    assert_eq!(cluster.node(follower).leader_report(), None);
}

#[test]
fn check_finds_a_hung_disk_on_a_quiet_ledger_without_a_block() {
    for offset in 0..2 {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let hung = (leader + offset) % 3;
        let asked = (leader + 2) % 3;
        let height = cluster.status(leader).height;
        let check = |cluster: &mut Cluster, wait_ms| {
            let token =
                cluster.send(asked, NodeRequest::from(LeaderRequest::Status { probes_disks: true }).within(6_000));
            cluster.run_ms(wait_ms);
            let NodeReply::Status(status) = &cluster.replies[asked][&token] else { panic!("no status") };
            let report = status.consensus.report.as_ref().unwrap();
            (0..3).filter(|member| !report.members[*member].is_working()).collect::<Vec<_>>()
        };
        assert_eq!(check(&mut cluster, 0), [0_usize; 0]);
        cluster.stall_syncs([hung]);
        // A leader may resign just before it would answer. Its successor then needs two more seconds.
        let wait_ms = if hung == leader { 5_200 } else { 3_200 };
        assert_eq!(check(&mut cluster, wait_ms), [hung]);
        assert_eq!(cluster.status(leader).height, height);
    }
}

#[test]
fn learner_with_a_hung_disk_is_not_promoted() {
    let (mut cluster, leader, learner) = with_learner();
    cluster.stall_syncs([learner]);
    let promote = MemberChange::Promote { number: 4 };
    assert_eq!(refusal_code(&cluster.change_members(leader, "hung", promote.clone(), false)), "not_caught_up");
    cluster.resume_all();
    assert!(is_committed(&cluster.change_members(leader, "resumed", promote, false)));
}

#[test]
fn voter_is_not_removed_if_the_quorum_would_need_a_hung_disk() {
    for is_leader_hung in [false, true] {
        let (mut cluster, leader) = Cluster::pipelined(5);
        cluster.isolate((leader + 1) % 5);
        cluster.run_ms(3_000);
        cluster.stall_syncs([if is_leader_hung { leader } else { (leader + 2) % 5 }]);
        let reply = cluster.change_members(leader, "remove", remove((leader + 3) % 5), false);
        assert_eq!(refusal_code(&reply), "no_majority_left");
        // Not at the leader, which resigns if its disk hangs.
        assert!(is_committed(&cluster.execute((leader + 4) % 5, "paid", credit("alice", 1))));
    }
}

#[test]
fn leader_does_not_remove_itself_if_the_others_cannot_elect_a_successor() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.blocked.insert(((leader + 1) % 3, (leader + 2) % 3));
    cluster.run_ms(3_000);
    assert_eq!(refusal_code(&cluster.change_members(leader, "remove", remove(leader), false)), "no_majority_left");
}

#[test]
fn leader_that_removes_itself_waits_for_the_others_to_hear_each_other() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.blocked.insert(((leader + 1) % 3, (leader + 2) % 3));
    cluster.run_ms(3_000);
    // As after a join, the link works, but no beacon has crossed it yet.
    cluster.blocked.clear();
    let reply = cluster.change_members(leader, "remove", remove(leader), false);
    assert!(is_committed(&reply), "{reply:?}");
}

#[test]
fn leadership_is_not_offered_to_a_voter_that_has_missed_one_record() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let hung = (leader + 1) % 3;
    cluster.stall_syncs([hung]);
    cluster.write(leader, "one", credit("alice", 1));
    cluster.run_ms(3_500);
    let token =
        cluster.send(leader, NodeRequest::from(LeaderRequest::Lead(name(hung as u8).to_string())).within(1_000));
    assert_eq!(refusal_code(&cluster.replies[leader][&token]), "member_behind");
}

#[test]
fn follower_rejects_the_second_data_directory_of_a_voter_that_it_has_never_met() {
    let mut cluster = Cluster::new(3);
    cluster.blocked.extend([(1, 2), (2, 1)]);
    cluster.wire.clear();
    assert_eq!(cluster.leader(), 0);
    cluster.run_ms(1_000);
    assert!(!cluster.status(1).members[2].reachable, "knowing a peer is not hearing it");

    cluster.blocked.clear();
    cluster.isolate(0);
    cluster.replace_disk(2, 555);
    cluster.connect(2);
    cluster.run_ms(3_000);
    assert_eq!([1, 2].map(|at| cluster.node(at).role().1), [None; 2]);
}

#[test]
fn leader_knows_whether_the_last_relay_would_fail_with_a_voter() {
    for (hosts, expected) in [(0, false), (1, true), (3, false)] {
        let (mut cluster, leader) = Cluster::pipelined(3);
        for at in 0..3 {
            let route =
                RelayRoute { address: "relay".to_owned(), is_configured: true, is_local: at < hosts, is_up: true };
            let report = RelayReport { routes: vec![route], ..RelayReport::default() };
            cluster.event(at, Event::Link(LinkChange::Report(report)));
        }
        cluster.run_ms(1_000);
        assert_eq!(report(&cluster, (leader + 1) % 3).are_relays_on_voters, expected, "{hosts} hosts");
    }
}

#[test]
fn frequent_checks_do_not_stop_the_reports() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let follower = (leader + 1) % 3;
    let gone = (leader + 2) % 3;
    cluster.isolate(gone);
    for _ in 0..200 {
        cluster.send(leader, NodeRequest::from(LeaderRequest::Status { probes_disks: true }).within(6_000));
        cluster.run_ms(20);
    }
    assert_eq!(condition(&cluster, follower, gone), Condition::Unreachable);
}
