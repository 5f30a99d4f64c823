//! A node that is refused, disputed, behind or isolated reports that in `status`, in `doctor` and once in its log.

use raftbank_api::relay_problem::{Reason, RelayRefusal};
use raftbank_api::{Consistency, Finding, Level, NodeReply, NodeRequest, RelayConnection, StateQuery};
use raftbank_consensus::NodeId;

use super::cluster::{Cluster, account, credit, is_committed};
use crate::message::{Body, DropReason, Envelope};
use crate::testing::linked;
use crate::{Event, LinkChange};

/// Returns the findings of `status`, and asserts that `doctor` has the same.
fn findings(cluster: &mut Cluster, at: usize) -> Vec<Finding> {
    let status = cluster.status(at);
    let mut diagnosis = cluster.diagnosis(at);
    diagnosis.findings.retain(|finding| finding.level > Level::Ok);
    assert_eq!(status.findings, diagnosis.findings);
    status.findings
}

fn finding(cluster: &mut Cluster, at: usize, check: &str) -> Finding {
    let all = findings(cluster, at);
    all.iter().find(|finding| finding.check == check).cloned().unwrap_or_else(|| panic!("no {check} in {all:#?}"))
}

/// Returns how often a node has logged a check.
fn logged(cluster: &Cluster, at: usize, check: &str) -> usize {
    cluster.warnings[at].iter().filter(|text| text.starts_with(&format!("{check}: "))).count()
}

#[test]
fn healthy_cluster_has_no_findings_under_load() {
    let (mut cluster, _) = Cluster::with_leader(3);
    for number in 0..300 {
        cluster.write(number % 3, &format!("b{number}"), credit("alice", 1));
        cluster.run_ms(10);
        assert_eq!(findings(&mut cluster, number % 3), []);
    }
    assert!(cluster.warnings.iter().all(Vec::is_empty), "{:?}", cluster.warnings);
}

#[test]
fn member_with_a_new_data_directory_reports_its_refusal_once() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let lost = (leader + 1) % 3;
    cluster.replace_disk(lost, 555);
    cluster.connect(lost);
    cluster.run_ms(60_000);
    assert_eq!(cluster.node(lost).state().tip().height, 0, "it has received no block");
    assert!(cluster.warnings[leader].iter().any(|text| text.contains("bankctl cluster add")));
    let reported = finding(&mut cluster, lost, "cluster.refused");
    let others: Vec<String> = (0..3).filter(|id| *id != lost).map(|id| format!("n{}", id + 1)).collect();
    let expected =
        format!("{} refuse this node: it restarted with a different data directory (for 5", others.join(" and "));
    assert!(reported.message.starts_with(&expected), "{reported:?}");
    assert!(reported.level == Level::Problem);
    assert!(reported.remedy.is_some_and(|remedy| remedy.contains("bankctl cluster add")));
    assert_eq!(logged(&cluster, lost, "cluster.refused"), 1, "{:?}", cluster.warnings[lost]);
    // The nodes that refuse it name it.
    assert!(finding(&mut cluster, leader, "cluster.refuses").message.contains(&format!("refuses n{}", lost + 1)));
}

#[test]
fn mutual_refusals_are_rate_limited() {
    let mut cluster = Cluster::new(3);
    cluster.leader();
    for (at, other) in [(0, 1), (1, 0)] {
        let node = &mut cluster.hosts[at].node;
        node.peers.incarnation_stored(NodeId::at(other), 9, &node.cx);
    }
    let mut reported = 0;
    for _ in 0..6_000 {
        cluster.mono_ms += 10;
        for id in 0..3 {
            cluster.event(id, Event::Tick);
        }
        while let Some((from, to, payload)) = cluster.wire.pop_front() {
            reported += usize::from(matches!(Envelope::decode(&payload).unwrap().body, Body::Refused { .. }));
            cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
        }
    }
    assert!((60..=2 * 121).contains(&reported), "{reported} in a minute");
    for at in 0..2 {
        assert!(finding(&mut cluster, at, "cluster.refused").message.contains("refuses this node"));
    }
}

#[test]
fn refusal_from_any_incarnation_is_reported_and_not_answered() {
    let mut cluster = Cluster::new(3);
    cluster.leader();
    // Until the followers know that the no-op has committed.
    cluster.run_ms(100);
    let before = format!("{:?}", cluster.node(0).engine_status());
    for _ in 0..150 {
        cluster.inject_as(999, (1, 0), Body::Refused { incarnation: 100, why: DropReason::OtherIncarnation });
        assert!(cluster.wire.is_empty(), "{:?}", cluster.wire);
        cluster.run_ms(10);
    }
    assert!(
        finding(&mut cluster, 0, "cluster.refused")
            .message
            .starts_with("n2 refuses this node: it restarted with a different")
    );
    assert_eq!(format!("{:?}", cluster.node(0).engine_status()), before);
    cluster.run_ms(5_000);
    assert_eq!(findings(&mut cluster, 0), [], "it expires unless it is repeated");
}

#[test]
fn both_sides_report_a_dispute_until_a_quorum_decides() {
    for wrong_leads in [true, false] {
        let (mut cluster, leader) = Cluster::with_leader(3);
        let follower = (leader + 1) % 3;
        let down = (leader + 2) % 3;
        cluster.isolate(down);
        let wrong = if wrong_leads { leader } else { follower };
        cluster.hosts[wrong].node.corrupt_balance_for_tests(&account("alice"), 1_000);
        let token = cluster.write(leader, "b", credit("alice", 1));
        cluster.run_ms(60_000);
        assert!(!cluster.replies[leader].get(&token).is_some_and(is_committed));
        let name = |id: usize| format!("n{}", id + 1);
        for (at, expected) in [
            (leader, format!("{} and the leader, this node, computed different results for block 2", name(follower))),
            (follower, format!("this node and the leader, {}, computed different results for block 2", name(leader))),
        ] {
            let reported = findings(&mut cluster, at).remove(0);
            assert_eq!((reported.check.as_str(), reported.level), ("cluster.disputed", Level::Problem));
            assert!(reported.message.starts_with(&format!("the cluster is stalled: {expected} (for ")), "{reported:?}");
            assert!(reported.remedy.is_some_and(|remedy| remedy.starts_with(&format!("start {}", name(down)))));
            assert_eq!(logged(&cluster, at, "cluster.disputed"), 1, "{:?}", cluster.warnings[at]);
        }
        // The remedy works: the third node decides.
        cluster.blocked.clear();
        cluster.run_ms(5_000);
        assert_eq!(cluster.exits[wrong].as_ref().map(|stop| stop.0), Some(6), "{:?}", cluster.warnings);
        let healthy = leader + follower - wrong;
        assert!(findings(&mut cluster, healthy).iter().all(|finding| finding.check != "cluster.disputed"));
    }
}

#[test]
fn stalled_follower_reports_how_far_it_is_behind() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.blocked.extend([(leader, follower), (follower, leader)]);
    cluster.execute(leader, "b", credit("alice", 1));
    cluster.execute(leader, "c", credit("alice", 1));
    cluster.run_ms(7_000);
    let reported = finding(&mut cluster, follower, "cluster.leader");
    assert!(
        reported
            .message
            .contains(&format!("no contact with a leader, although it receives messages from n{}", other + 1)),
        "{reported:?}"
    );
    let reported = finding(&mut cluster, follower, "cluster.behind");
    let expected = format!("this node is at block 1 and n{} at 3: it is stalled (for ", other + 1);
    assert!(reported.level == Level::Problem, "{reported:?}");
    assert!(reported.message.starts_with(&expected), "{reported:?}");
    assert_eq!(logged(&cluster, follower, "cluster.behind"), 1, "{:?}", cluster.warnings[follower]);
    cluster.blocked.clear();
    cluster.run_ms(2_000);
    assert_eq!(findings(&mut cluster, follower), []);
}

#[test]
fn follower_reports_a_broken_link_to_the_leader() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    cluster.blocked.insert((follower, leader));
    let request = NodeRequest::read(
        StateQuery::Account { account: "alice".into(), with_metadata: false },
        Consistency::Linearizable,
    )
    .within(10_000);
    let token = cluster.send(follower, request);
    cluster.run_ms(3_000);
    let reported = finding(&mut cluster, follower, "cluster.answers");
    let expected = format!("the leader, n{}, does not respond to this node (for ", leader + 1);
    assert!(reported.level == Level::Problem, "{reported:?}");
    assert!(reported.message.starts_with(&expected), "{reported:?}");
    cluster.blocked.clear();
    cluster.run_ms(1_000);
    assert!(matches!(cluster.replies[follower][&token], NodeReply::Account(_)));
    assert_eq!(findings(&mut cluster, follower), []);
}

#[test]
fn idle_members_learn_of_a_link_that_is_broken_in_one_direction() {
    for is_to_leader in [true, false] {
        let (mut cluster, leader) = Cluster::with_leader(3);
        let cut = (leader + 1) % 3;
        let bystander = (leader + 2) % 3;
        cluster.blocked.insert(if is_to_leader { (cut, leader) } else { (leader, cut) });
        cluster.run_ms(4_000);
        let unlinked = |id: usize| {
            let status = cluster.node(id).status(false);
            (0..3)
                .filter(|id| {
                    status.findings.iter().any(|finding| finding.blames("cluster.link", &format!("n{}", id + 1)))
                })
                .collect::<Vec<_>>()
        };
        assert_eq!(unlinked(bystander), [cut]);
        match is_to_leader {
            true => assert_eq!(finding(&mut cluster, cut, "cluster.answers").level, Level::Problem),
            false => assert_eq!(unlinked(leader), [cut]),
        }
        cluster.blocked.clear();
        cluster.run_ms(2_000);
        for id in 0..3 {
            assert_eq!(findings(&mut cluster, id), []);
        }
    }
}

#[test]
fn isolated_node_does_not_claim_to_receive_messages() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    cluster.run_ms(1_000);
    for id in 0..3 {
        cluster.isolate(id);
    }
    let mut reported = 0;
    for _ in 0..500 {
        cluster.run_ms(10);
        for at in (0..3).filter(|at| *at != leader) {
            for finding in findings(&mut cluster, at) {
                reported += usize::from(finding.check == "cluster.leader");
                assert!(!finding.message.contains("although it receives"), "{finding:?}");
            }
        }
    }
    assert!(reported > 0, "the lost leader is reported before the others count as missing");
}

#[test]
fn catching_up_is_a_note_and_stalling_a_problem() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    let ahead = (leader + 2) % 3;
    cluster.blocked.insert((ahead, follower));
    let step = |cluster: &mut Cluster, id: &str| {
        cluster.inject(ahead, follower, Body::Beacon(Box::new(crate::testing::beacon(1_000))));
        cluster.write(leader, id, credit("alice", 1));
        cluster.run_ms(200);
    };
    for number in 0..20 {
        step(&mut cluster, &format!("b{number}"));
    }
    let reported = finding(&mut cluster, follower, "cluster.behind");
    assert!(reported.level == Level::Note, "{reported:?}");
    assert!(reported.message.contains("at 1000: it is catching up"), "{reported:?}");
    assert_eq!(logged(&cluster, follower, "cluster.behind"), 0);
    for _ in 0..10 {
        step(&mut cluster, "b0");
    }
    assert_eq!(finding(&mut cluster, follower, "cluster.behind").level, Level::Problem, "it has stalled");
    assert_eq!(logged(&cluster, follower, "cluster.behind"), 1);
}

#[test]
fn leader_without_a_quorum_reports_a_stalled_cluster() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    // The followers respond, but their disks hang.
    cluster.stall_syncs((0..3).filter(|id| *id != leader));
    cluster.write(leader, "b", credit("alice", 1));
    cluster.run_ms(2_000);
    let reported = finding(&mut cluster, leader, "cluster.commit");
    let others: Vec<String> = (0..3).filter(|id| *id != leader).map(|id| format!("n{}", id + 1)).collect();
    assert!(
        reported.message.contains(&format!("{} did not store its latest block", others.join(" and "))),
        "{reported:?}"
    );
    // Now they do not respond either.
    cluster.isolate(leader);
    cluster.run_ms(5_000);
    let reported = finding(&mut cluster, leader, "cluster.majority");
    assert!(reported.level == Level::Problem, "{reported:?}");
    assert!(reported.message.contains("without this node: 1 of 3"), "{reported:?}");
}

#[test]
#[ignore = "slow"]
fn recurring_finding_is_counted_instead_of_logged() {
    let mut cluster = Cluster::new(3);
    cluster.leader();
    for _ in 0..100 {
        let refused = Some(RelayRefusal::new(Reason::Other, "no"));
        let relay = RelayConnection { address: "a:1".to_owned(), connected: false, refused };
        cluster.event(0, Event::Link(LinkChange::Relays(vec![relay])));
        cluster.run_ms(5_000);
        assert!(
            finding(&mut cluster, 0, "relay.link")
                .message
                .starts_with("this node is not connected to the relay at a:1: no")
        );
        cluster.event(0, Event::Link(linked(true)));
        cluster.run_ms(5_000);
        assert_eq!(findings(&mut cluster, 0), []);
    }
    let lines: Vec<&String> = cluster.warnings[0].iter().filter(|text| text.starts_with("relay.link: ")).collect();
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert!(lines[1].contains("recurred 59 times since"), "{lines:?}");
}

#[test]
fn node_that_hears_nobody_neither_trusts_its_last_relay_nor_recovers_after_a_removal() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let alone = (leader + 1) % 3;
    cluster.isolate(alone);
    for (refused, advises_recovery) in [(None, true), (Some(RelayRefusal::new(Reason::Delisted, "no")), false)] {
        let LinkChange::Relays(mut relays) = linked(refused.is_none()) else { unreachable!() };
        relays.push(RelayConnection { address: "b:1".to_owned(), connected: false, refused });
        cluster.event(alone, Event::Link(LinkChange::Relays(relays)));
        cluster.run_ms(5_000);
        assert!(!finding(&mut cluster, alone, "relay.link").message.contains("carry all traffic"));
        assert_eq!(format!("{:?}", findings(&mut cluster, alone)).contains("recover"), advises_recovery);
    }
}
