//! Whoever is refused, disputed, behind or alone says so itself: in `status`, in `doctor` and once in its log.

use raftbank_api::{Finding, Level, NodeReply, NodeRequest, RelayConnection};
use raftbank_consensus::NodeId;

use super::super::fuzzing::linked;
use super::super::message::{Body, Envelope};
use super::super::{Event, LinkChange};
use super::bank::{Bank, account, credit, is_committed};
use crate::message::DropReason;

/// What `status` tells, which is what `doctor` tells, without what is in order.
fn findings(bank: &mut Bank, at: usize) -> Vec<Finding> {
    let (status, mut diagnosis) = (bank.status(at), bank.diagnosis(at));
    diagnosis.findings.retain(|finding| finding.level > Level::Ok);
    assert_eq!(status.findings, diagnosis.findings);
    status.findings
}

fn finding(bank: &mut Bank, at: usize, check: &str) -> Finding {
    let all = findings(bank, at);
    all.iter().find(|finding| finding.check == check).cloned().unwrap_or_else(|| panic!("no {check} in {all:#?}"))
}

/// How often the log of a node speaks of a check.
fn logged(bank: &Bank, at: usize, check: &str) -> usize {
    bank.warnings[at].iter().filter(|text| text.starts_with(&format!("{check}: "))).count()
}

#[test]
fn a_bank_in_order_has_nothing_to_tell_under_load_either() {
    let (mut bank, _) = Bank::led(3);
    for number in 0..300 {
        bank.write(number % 3, &format!("b{number}"), credit("alice", 1));
        bank.run_ms(10);
        assert_eq!(findings(&mut bank, number % 3), []);
    }
    assert!(bank.warnings.iter().all(Vec::is_empty), "{:?}", bank.warnings);
}

#[test]
fn a_member_with_another_folder_hears_that_it_is_refused_and_says_so_once() {
    let (mut bank, leader) = Bank::led(3);
    let lost = (leader + 1) % 3;
    bank.replace_disk(lost, 555);
    bank.connect(lost);
    bank.run_ms(60_000);
    assert_eq!(bank.nodes[lost].state().tip().height, 0, "nobody told it anything");
    assert!(bank.warnings[leader].iter().any(|text| text.contains("bankctl member add")));
    let told = finding(&mut bank, lost, "cluster.refused");
    let others: Vec<String> = (0..3).filter(|id| *id != lost).map(|id| format!("n{}", id + 1)).collect();
    let wanted =
        format!("{} refuse this node: it restarted with a different data directory (for 5", others.join(" and "));
    assert!(told.message.starts_with(&wanted), "{told:?}");
    assert!(told.level == Level::Problem && told.remedy.is_some_and(|remedy| remedy.contains("bankctl member add")));
    assert_eq!(logged(&bank, lost, "cluster.refused"), 1, "{:?}", bank.warnings[lost]);
    // And those who refuse it show whom.
    assert!(finding(&mut bank, leader, "cluster.refuses").message.contains(&format!("refuses n{}", lost + 1)));
}

#[test]
fn two_nodes_that_refuse_each_other_tell_it_rarely() {
    let mut bank = Bank::new(3);
    bank.leader();
    for (at, other) in [(0, 1), (1, 0)] {
        let node = &mut bank.nodes[at];
        node.peers.incarnation_stored(NodeId::at(other), 9, &node.cx);
    }
    let mut told = 0;
    for _ in 0..6_000 {
        bank.mono_ms += 10;
        (0..3).for_each(|id| bank.event(id, Event::Tick));
        while let Some((from, to, payload)) = bank.wire.pop_front() {
            told += usize::from(matches!(Envelope::decode(&payload).unwrap().body, Body::Refused { .. }));
            bank.event(to, Event::Frame { from: NodeId::at(from), payload });
        }
    }
    assert!((60..=2 * 121).contains(&told), "{told} in a minute");
    for at in 0..2 {
        assert!(finding(&mut bank, at, "cluster.refused").message.contains("refuses this node"));
    }
}

#[test]
fn a_refusal_is_shown_whoever_sends_it_and_is_never_answered() {
    let mut bank = Bank::new(3);
    bank.leader();
    let before = format!("{:?}", bank.nodes[0].engine_status());
    for _ in 0..150 {
        bank.say_as(999, (1, 0), Body::Refused { incarnation: 100, why: DropReason::OtherIncarnation });
        assert!(bank.wire.is_empty(), "{:?}", bank.wire);
        bank.run_ms(10);
    }
    assert!(
        finding(&mut bank, 0, "cluster.refused")
            .message
            .starts_with("n2 refuses this node: it restarted with a different")
    );
    assert_eq!(format!("{:?}", bank.nodes[0].engine_status()), before);
    bank.run_ms(5_000);
    assert_eq!(findings(&mut bank, 0), [], "it is not repeated, so it is over");
}

#[test]
fn a_disputed_block_is_told_by_both_while_nobody_can_decide() {
    for wrong_leads in [true, false] {
        let (mut bank, leader) = Bank::led(3);
        let (follower, down) = ((leader + 1) % 3, (leader + 2) % 3);
        bank.isolate(down);
        let wrong = if wrong_leads { leader } else { follower };
        bank.nodes[wrong].corrupt_balance_for_tests(&account("alice"), 1_000);
        let token = bank.write(leader, "b", credit("alice", 1));
        bank.run_ms(60_000);
        assert!(!bank.replies[leader].get(&token).is_some_and(is_committed));
        let name = |id: usize| format!("n{}", id + 1);
        for (at, wanted) in [
            (leader, format!("{} and the leader, this node, computed different results for block 2", name(follower))),
            (follower, format!("this node and the leader, {}, computed different results for block 2", name(leader))),
        ] {
            let told = findings(&mut bank, at).remove(0);
            assert_eq!((told.check.as_str(), told.level), ("cluster.disputed", Level::Problem));
            assert!(told.message.starts_with(&format!("the cluster is stalled: {wanted} (for ")), "{told:?}");
            assert!(told.remedy.is_some_and(|remedy| remedy.starts_with(&format!("start {}", name(down)))));
            assert_eq!(logged(&bank, at, "cluster.disputed"), 1, "{:?}", bank.warnings[at]);
        }
        // What is to be done helps: the third decides.
        bank.cut.clear();
        bank.run_ms(5_000);
        assert_eq!(bank.stops[wrong].as_ref().map(|stop| stop.0), Some(6), "{:?}", bank.warnings);
        let right = leader + follower - wrong;
        assert!(findings(&mut bank, right).iter().all(|finding| finding.check != "cluster.disputed"));
    }
}

#[test]
fn a_follower_without_its_leader_tells_that_it_stands_still_and_by_how_much() {
    let (mut bank, leader) = Bank::led(3);
    let (follower, other) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.cut.extend([(leader, follower), (follower, leader)]);
    bank.outcome(leader, "b", credit("alice", 1));
    bank.outcome(leader, "c", credit("alice", 1));
    let told = finding(&mut bank, follower, "cluster.leader");
    assert!(
        told.message.contains(&format!("no contact with a leader, although it receives messages from n{}", other + 1)),
        "{told:?}"
    );
    let told = finding(&mut bank, follower, "cluster.behind");
    let wanted = format!("this node is at block 1 and n{} at 3: it is stalled (for ", other + 1);
    assert!(told.level == Level::Problem && told.message.starts_with(&wanted), "{told:?}");
    assert_eq!(logged(&bank, follower, "cluster.behind"), 1, "{:?}", bank.warnings[follower]);
    bank.cut.clear();
    bank.run_ms(2_000);
    assert_eq!(findings(&mut bank, follower), []);
}

#[test]
fn a_node_whose_way_to_the_leader_is_cut_says_so() {
    let (mut bank, leader) = Bank::led(3);
    let follower = (leader + 1) % 3;
    bank.cut.insert((follower, leader));
    let request = NodeRequest::Balance { account: "alice".into(), local: false, timeout_ms: 10_000 };
    let token = bank.ask(follower, request);
    bank.run_ms(3_000);
    let told = finding(&mut bank, follower, "cluster.answers");
    let wanted = format!("the leader, n{}, does not respond to this node (for ", leader + 1);
    assert!(told.level == Level::Problem && told.message.starts_with(&wanted), "{told:?}");
    bank.cut.clear();
    bank.run_ms(1_000);
    assert!(matches!(bank.replies[follower][&token], NodeReply::Balance(_)));
    assert_eq!(findings(&mut bank, follower), []);
}

#[test]
fn who_hears_nobody_does_not_say_whom_it_hears() {
    let mut bank = Bank::new(3);
    let leader = bank.leader();
    bank.run_ms(1_000);
    (0..3).for_each(|id| bank.isolate(id));
    let mut told = 0;
    for _ in 0..500 {
        bank.run_ms(10);
        for at in (0..3).filter(|at| *at != leader) {
            for finding in findings(&mut bank, at) {
                told += usize::from(finding.check == "cluster.leader");
                assert!(!finding.message.contains("although it receives"), "{finding:?}");
            }
        }
    }
    assert!(told > 0, "it is told before the others count as missing");
}

#[test]
fn a_node_that_catches_up_has_no_problem() {
    let (mut bank, leader) = Bank::led(3);
    let (follower, ahead) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.cut.insert((ahead, follower));
    let step = |bank: &mut Bank, id: &str| {
        bank.say(ahead, follower, Body::Beacon { height: 1_000, software: String::new(), members: 1 });
        bank.write(leader, id, credit("alice", 1));
        bank.run_ms(200);
    };
    (0..20).for_each(|number| step(&mut bank, &format!("b{number}")));
    let told = finding(&mut bank, follower, "cluster.behind");
    assert!(told.level == Level::Note && told.message.contains("at 1000: it is catching up"), "{told:?}");
    assert_eq!(logged(&bank, follower, "cluster.behind"), 0);
    (0..10).for_each(|_| step(&mut bank, "b0"));
    assert_eq!(finding(&mut bank, follower, "cluster.behind").level, Level::Problem, "it came to a halt");
    assert_eq!(logged(&bank, follower, "cluster.behind"), 1);
}

#[test]
fn a_leader_without_a_majority_says_that_the_bank_stands_still() {
    let (mut bank, leader) = Bank::led(3);
    // The others answer, and their disks do not.
    bank.hold((0..3).filter(|id| *id != leader));
    bank.write(leader, "b", credit("alice", 1));
    bank.run_ms(2_000);
    let told = finding(&mut bank, leader, "cluster.commit");
    let others: Vec<String> = (0..3).filter(|id| *id != leader).map(|id| format!("n{}", id + 1)).collect();
    assert!(told.message.contains(&format!("{} did not store its latest block", others.join(" and "))), "{told:?}");
    // They do not even answer.
    bank.isolate(leader);
    bank.run_ms(5_000);
    let told = finding(&mut bank, leader, "cluster.majority");
    assert!(told.level == Level::Problem && told.message.contains("without this node: 1 of 3"), "{told:?}");
}

#[test]
fn a_trouble_that_comes_and_goes_is_counted() {
    let mut bank = Bank::new(3);
    bank.leader();
    for _ in 0..100 {
        let refused = Some("no".to_owned());
        let relay = RelayConnection { address: "a:1".to_owned(), connected: false, refused };
        bank.event(0, Event::Link(LinkChange::Relays(vec![relay])));
        bank.run_ms(5_000);
        assert!(
            finding(&mut bank, 0, "relay.link")
                .message
                .starts_with("this node is not connected to the relay at a:1: no")
        );
        bank.event(0, Event::Link(linked(true)));
        bank.run_ms(5_000);
        assert_eq!(findings(&mut bank, 0), []);
    }
    let lines: Vec<&String> = bank.warnings[0].iter().filter(|text| text.starts_with("relay.link: ")).collect();
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert!(lines[1].contains("recurred 59 times since"), "{lines:?}");
}
