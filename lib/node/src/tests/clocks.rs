//! Wrong and jumping wall clocks: their effect on block timestamps, and on availability.

use raftbank_api::Write;

use super::cluster::request;
use super::*;

const HOUR_MS: i64 = 3_600_000;
const YEARS_MS: i64 = 5 * 365 * 24 * HOUR_MS;
/// The most by which a timestamp may differ from a quorum's clocks.
const LEEWAY_MS: u64 = 10_000;
/// How long a test waits for one write.
const WAIT_MS: u64 = 4_000;

/// Returns a cluster with `down` members isolated, and its leader.
fn setup(members: usize, down: usize) -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(members);
    for id in leader + 1..=leader + down {
        cluster.isolate(id % members);
    }
    cluster.run_ms(3_000);
    (cluster, leader)
}

/// Commits a write and returns its block's timestamp.
fn write(cluster: &mut Cluster, at: usize, id: &str) -> u64 {
    assert!(is_committed(&cluster.execute(at, id, credit("alice", 1))), "{id}");
    cluster.node(at).state().tip().time_ms
}

/// Returns a finding's message, without its duration.
fn finding(cluster: &mut Cluster, at: usize, check: &str) -> Option<String> {
    let finding = cluster.status(at).findings.into_iter().find(|finding| finding.check == check)?;
    assert!(finding.remedy.is_some());
    finding.message.split(" (for ").next().map(str::to_owned)
}

/// Cluster sizes with more than one clock, each with none or the tolerable number of members down.
const SIZES: [(usize, usize); 6] = [(2, 0), (3, 0), (3, 1), (4, 1), (5, 0), (5, 2)];

#[test]
fn dated_payment_does_not_move_a_timestamp_past_the_leeway() {
    let (mut cluster, leader) = setup(3, 0);
    cluster.skew_ms[leader] = HOUR_MS;
    let sent_ms = cluster.true_ms();
    let height = cluster.node(leader).state().tip().height;
    for (id, date) in [("first", None), ("dated", Some(raftbank_ledger::Day::of(sent_ms)))] {
        let request = request(id, credit("alice", 1)).dated(date).unwrap().encode();
        cluster.send(leader, NodeRequest::from(Write::one(request)).within(3_000));
    }
    cluster.run_ms(100);
    let tip = cluster.node(leader).state().tip();
    assert_eq!((tip.height, tip.time_ms), (height + 2, sent_ms + LEEWAY_MS));
}

#[test]
#[ignore = "slow"]
fn leader_clock_jump_moves_a_timestamp_by_at_most_ten_seconds() {
    for (members, down) in SIZES {
        for jump_ms in [15_000, HOUR_MS, YEARS_MS, -15_000, -HOUR_MS, -YEARS_MS] {
            let (mut cluster, leader) = setup(members, down);
            let sent_ms = cluster.true_ms();
            cluster.skew_ms[leader] = jump_ms;
            // No tick and no frame comes between the jump and the block.
            let token = cluster.write(leader, "first", credit("alice", 1));
            cluster.run_ms(100);
            assert!(is_committed(&cluster.replies[leader][&token]));
            let first_ms = cluster.node(leader).state().tip().time_ms;
            assert!(
                first_ms.abs_diff(sent_ms) <= LEEWAY_MS,
                "{members} members, {down} down, {jump_ms} ms: a block of {first_ms} at {sent_ms}"
            );
            assert_eq!(cluster.leader(), leader, "a wrong clock is no reason to transfer leadership");
            let sent_ms = cluster.true_ms();
            let later_ms = write(&mut cluster, leader, "later");
            // With two clocks, a quorum has reached only the earlier one.
            let lower_ms = if jump_ms < 0 && members - down == 2 { first_ms } else { sent_ms - LEEWAY_MS };
            assert!((lower_ms..=sent_ms + LEEWAY_MS).contains(&later_ms), "{members}, {down}, {jump_ms}: {later_ms}");
            cluster.run_ms(WAIT_MS);
            let offset = finding(&mut cluster, leader, "clock.offset").unwrap();
            let is_named = offset.starts_with("the clock of this node is ");
            assert!(is_named || members - down == 2 && offset.starts_with("the clocks of this node and n"), "{offset}");
            cluster.skew_ms[leader] = 0;
            cluster.run_ms(1_000);
            assert_eq!(finding(&mut cluster, leader, "clock.offset"), None);
        }
    }
}

#[test]
fn clock_that_is_wrong_from_the_start_moves_no_timestamp() {
    for (members, down) in SIZES {
        for wrong in 0..members - down {
            let mut cluster = Cluster::new(members);
            cluster.skew_ms[wrong] = YEARS_MS;
            for id in members - down..members {
                cluster.isolate(id);
            }
            let leader = cluster.leader();
            assert!(is_committed(&cluster.execute(leader, "open", open("alice"))));
            let time_ms = cluster.node(leader).state().tip().time_ms;
            assert!(time_ms <= cluster.true_ms() + LEEWAY_MS, "{members} members, {down} down: {time_ms}");
        }
    }
}

#[test]
fn setting_all_clocks_back_does_not_stop_the_cluster() {
    for (members, down) in [(1, 0)].into_iter().chain(SIZES) {
        let (mut cluster, leader) = setup(members, down);
        cluster.skew_ms.fill(HOUR_MS);
        cluster.run_ms(1_000);
        let before_ms = write(&mut cluster, leader, "before");
        assert!(before_ms >= cluster.true_ms() + HOUR_MS as u64 - LEEWAY_MS - WAIT_MS);
        // A block is in flight.
        cluster.stall_syncs(0..members);
        let token = cluster.write(leader, "in-flight", credit("alice", 1));
        cluster.skew_ms.fill(0);
        cluster.run_ms(50);
        cluster.resume_syncs(0..members);
        cluster.run_ms(1_000);
        assert!(is_committed(&cluster.replies[leader][&token]), "{members} members, {down} down");
        let after_ms = cluster.node(leader).state().tip().time_ms;
        assert_eq!(write(&mut cluster, leader, "next"), after_ms, "ledger time is frozen, but payments continue");
        assert_eq!(cluster.leader(), leader);
        let frozen = finding(&mut cluster, leader, "clock.block_time").unwrap();
        assert!(frozen.starts_with("ledger time is 59 min ahead of the members' clocks"), "{frozen}");
        cluster.skew_ms.fill(HOUR_MS);
        cluster.run_ms(1_000);
        assert_eq!(finding(&mut cluster, leader, "clock.block_time"), None);
    }
}

#[test]
fn block_far_ahead_of_all_clocks_is_rejected_and_its_leader_replaced() {
    for members in [3, 5] {
        let (mut cluster, old) = setup(members, 0);
        let others: Vec<usize> = (0..members).filter(|id| *id != old).collect();
        cluster.skew_ms.fill(YEARS_MS);
        cluster.run_ms(1_000);
        // The followers' clocks are corrected, and only the leader does not learn of it.
        for id in &others {
            cluster.skew_ms[*id] = 0;
        }
        cluster.blocked.extend(others.iter().map(|id| (*id, old)));
        for id in &others {
            for other in &others {
                cluster.event(*id, Event::Link(LinkChange::Up(NodeId::at(*other))));
            }
        }
        cluster.deliver();
        cluster.blocked.clear();
        let token = cluster.write(old, "x", credit("alice", 1));
        assert!(cluster.written[old].last().unwrap().header.time_ms > cluster.true_ms() + HOUR_MS as u64);
        cluster.run_ms(3_000);
        assert!(is_committed(&cluster.replies[old][&token]), "{:?}", cluster.replies[old].get(&token));
        for node in cluster.nodes() {
            let time_ms = node.state().tip().time_ms;
            assert!(time_ms <= cluster.true_ms() + LEEWAY_MS, "{members} members: a block of {time_ms}");
            assert_eq!(node.state().balance(&account("alice")), Some(1));
        }
        assert_ne!(cluster.leader(), old);
        let warned =
            |id: &&usize| cluster.warnings[**id].iter().any(|text| text.contains("ahead of every other clock"));
        assert!(others.iter().filter(warned).count() > members / 2, "{:?}", cluster.warnings);
        assert!(cluster.exits.iter().all(Option::is_none), "{:?}", cluster.exits);
    }
}

#[test]
fn lone_follower_that_rejects_a_timestamp_delays_commits_only_briefly() {
    // Its clock is an hour behind, and its only contact is the leader.
    let (mut cluster, leader) = setup(3, 0);
    let wrong = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.blocked.extend([(wrong, other), (other, wrong)]);
    cluster.restart(wrong, |config| config.seed = 1);
    cluster.skew_ms[wrong] = -HOUR_MS;
    cluster.run_ms(1_000);
    let token = cluster.write(leader, "x", credit("alice", 1));
    cluster.run_ms(50);
    assert!(is_committed(&cluster.replies[leader][&token]));
    cluster.run_ms(1_000);
    assert_eq!(cluster.balance_at(wrong, "alice"), Some(1), "a committed block is accepted");
    // Now the quorum needs it, and it rejects the block in flight: the leader still counts the other follower's clock.
    cluster.isolate(other);
    let token = cluster.write(leader, "y", credit("alice", 1));
    cluster.run_ms(50);
    assert!(!cluster.replies[leader].contains_key(&token));
    cluster.run_ms(2_000);
    assert!(is_committed(&cluster.replies[leader][&token]), "{:?}", cluster.warnings);
    let before_ms = cluster.node(leader).state().tip().time_ms;
    assert_eq!(write(&mut cluster, leader, "z"), before_ms, "a quorum of two has reached only the earlier clock");
}

#[test]
fn ledger_time_freezes_without_a_quorum_of_clocks() {
    let (mut cluster, leader) = setup(3, 0);
    let before_ms = write(&mut cluster, leader, "before");
    for id in (0..3).filter(|id| *id != leader) {
        cluster.event(leader, Event::Link(LinkChange::Down(NodeId::at(id))));
    }
    let token = cluster.write(leader, "x", credit("alice", 1));
    assert!(is_committed(&cluster.replies[leader][&token]));
    assert_eq!(cluster.node(leader).state().tip().time_ms, before_ms);
}

#[test]
fn every_node_reports_the_wrong_clock_and_its_offset() {
    let (mut cluster, _) = setup(3, 0);
    cluster.skew_ms[1] = -3 * HOUR_MS;
    cluster.run_ms(3_000);
    let messages = [0, 1, 2].map(|at| finding(&mut cluster, at, "clock.offset").unwrap());
    let of_n2 = "the clock of n2 is 3 h behind the other members'";
    assert_eq!(messages, [of_n2, "the clock of this node is 3 h behind the other members'", of_n2]);
}

#[test]
#[ignore = "slow"]
fn single_node_follows_its_clock_and_reports_jumps() {
    let (mut cluster, leader) = setup(1, 0);
    cluster.skew_ms[0] = 9_000;
    cluster.run_ms(3_000);
    assert_eq!((finding(&mut cluster, 0, "clock.jump"), cluster.warnings[0].len()), (None, 0));
    cluster.skew_ms[0] = 3 * HOUR_MS;
    cluster.run_ms(3_000);
    let jump = finding(&mut cluster, 0, "clock.jump").unwrap();
    assert!(jump.starts_with("this machine's clock has jumped 2 h ahead"), "{jump}");
    assert!(cluster.warnings[0][0].starts_with("clock.jump: "), "{:?}", cluster.warnings);
    assert!(write(&mut cluster, leader, "x") >= cluster.true_ms() + 3 * HOUR_MS as u64 - WAIT_MS);
    cluster.run_ms(HOUR_MS as u64);
    assert_eq!(finding(&mut cluster, 0, "clock.jump"), None);
}
