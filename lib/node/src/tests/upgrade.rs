//! Clusters of mixed levels, and finalizing.

use raftbank_api::{Many, OldClient, UpgradeReply};
use raftbank_ledger::{MemberChange, MemberKey, Request, RequestId};

use super::bank::{request, signer};
use super::*;
use crate::fuzzing::machine::name;
use crate::message::{CallId, Envelope};

fn answer(bank: &mut Bank, at: usize, request: NodeRequest) -> NodeReply {
    let token = bank.ask(at, request);
    bank.run_ms(3_100);
    bank.replies[at].remove(&token).expect("every call is answered by its deadline")
}

fn finalize(bank: &mut Bank, at: usize, force: bool) -> Result<(), ApiError> {
    let id = format!("finalize-{}", bank.next_token);
    match answer(bank, at, NodeRequest::Finalize { id, level: 2, force, timeout_ms: 3_000 }) {
        NodeReply::Failed(error) => Err(error),
        reply => {
            assert!(is_committed(&reply), "{reply:?}");
            Ok(())
        }
    }
}

fn upgrade(bank: &mut Bank, at: usize) -> UpgradeReply {
    match answer(bank, at, NodeRequest::Upgrade) {
        NodeReply::Upgrade(status) => status,
        other => panic!("{other:?}"),
    }
}

fn levels(bank: &Bank) -> Vec<u32> {
    bank.nodes.iter().map(|node| node.state().level()).collect()
}

#[track_caller]
fn assert_refused(result: Result<(), ApiError>, code: &str, words: &str) {
    let error = result.unwrap_err();
    assert!(error.kind == FailKind::Refused && error.code == code && error.message.contains(words), "{error:?}");
}

#[test]
fn finalize_waits_for_the_last_member_and_happens_once() {
    let (mut bank, leader) = Bank::led(3);
    let (old, follower) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.restart(old, |config| config.level_max = 1);
    bank.run_ms(600);
    let status = upgrade(&mut bank, follower);
    assert_eq!((status.level, status.supported, status.members[old].supported), (1, 1, Some(1)));
    assert_eq!(status.members[leader].supported, Some(3));
    assert_refused(finalize(&mut bank, follower, true), "upgrade_required", &format!("{} runs", name(old as u8)));
    assert_eq!(finalize(&mut bank, old, true).unwrap_err().code, "unsupported");

    bank.restart(old, |_| ());
    bank.run_ms(600);
    assert_eq!((upgrade(&mut bank, follower).supported, levels(&bank)), (3, vec![1; 3]));
    finalize(&mut bank, follower, false).unwrap();
    assert_eq!(levels(&bank), [2; 3]);
    let height = bank.nodes[leader].state().tip().height;
    assert_refused(finalize(&mut bank, follower, false), "already_finalized", "level 2");
    assert_eq!(bank.nodes[leader].state().tip().height, height);
    assert!(is_committed(&bank.outcome(follower, "after", credit("alice", 1))));
}

#[test]
fn a_silent_learner_holds_up_finalize() {
    let (mut bank, leader) = Bank::led(3);
    let key = MemberKey(signer(3, &bank.genesis).verifier().public());
    assert!(is_committed(&bank.change(leader, "add", MemberChange::Add { name: name(3), key, votes: false }, false)));
    assert_refused(finalize(&mut bank, leader, true), "upgrade_required", "n4 does not respond");
    assert_refused(finalize(&mut bank, (leader + 1) % 3, true), "upgrade_required", "n4 does not respond");
    let learner = bank.join(3, leader);
    bank.run_ms(2_000);
    // It announced level 2 a moment ago, and may have been rolled back since.
    bank.isolate(learner);
    assert_refused(finalize(&mut bank, leader, true), "upgrade_required", "n4 does not respond");
    bank.cut.clear();
    finalize(&mut bank, leader, false).unwrap();
    assert_eq!(levels(&bank), [2; 4]);
}

#[test]
fn old_clients_of_any_member_are_named_and_need_force() {
    let (mut bank, leader) = Bank::led(3);
    let follower = (leader + 1) % 3;
    let client = |number| OldClient { level: 1, name: format!("gateway {number:03}") };
    bank.event(follower, Event::OldClients((0..500).map(client).collect()));
    assert_eq!(upgrade(&mut bank, leader).members[follower].old_clients.len(), 16);
    assert_refused(
        finalize(&mut bank, leader, false),
        "old_clients",
        &format!("gateway 000 at {}", name(follower as u8)),
    );
    assert_eq!(levels(&bank), [1; 3]);
    finalize(&mut bank, leader, true).unwrap();
    assert_eq!(levels(&bank), [2; 3]);
}

#[test]
fn an_old_leader_is_not_sent_a_finalize() {
    let (mut bank, first) = Bank::led(3);
    (0..3).filter(|id| *id != first).for_each(|id| bank.restart(id, |config| config.level_max = 1));
    bank.isolate(first);
    bank.run_ms(2_000);
    bank.cut.clear();
    bank.run_ms(2_000);
    assert_ne!(bank.leader(), first);
    assert_refused(finalize(&mut bank, first, true), "upgrade_required", "the leader");
}

#[test]
fn a_binary_below_the_level_takes_no_part_and_both_sides_say_why() {
    let (mut bank, leader) = Bank::led(3);
    let old = (leader + 1) % 3;
    // It answers the survey, and is rolled back before the level record reaches it.
    let token = bank.next_token + 1;
    bank.next_token = token;
    let request = NodeRequest::Finalize { id: "f".into(), level: 2, force: false, timeout_ms: 3_000 };
    bank.event(leader, Event::Api { token, request });
    while bank.written[leader].len() < 2 {
        let (from, to, payload) = bank.wire.pop_front().unwrap();
        bank.event(to, Event::Frame { from: NodeId::at(from), payload });
    }
    bank.restart(old, |config| config.level_max = 1);
    bank.run_ms(4_000);
    assert!(is_committed(&bank.replies[leader][&token]));
    assert_eq!((bank.nodes[old].state().level(), bank.written[old].len(), &bank.stops[old]), (1, 1, &None));
    for (at, who) in [(old, "this node".to_owned()), (leader, name(old as u8).to_string())] {
        let findings = bank.status(at).findings;
        assert!(
            findings.iter().any(|found| found.check == "cluster.level" && found.message.contains(&who)),
            "{findings:?}"
        );
    }
    assert!(!bank.status(leader).members[old].reachable);
    bank.restart(old, |_| ());
    bank.run_ms(2_000);
    assert_eq!(levels(&bank), [2; 3]);
}

#[test]
fn a_level_record_does_not_pass_as_an_ordinary_write() {
    let (mut bank, leader) = Bank::led(3);
    let record = Request::raise_level(RequestId::parse("sly").unwrap(), 2).encode();
    let mut many = Many::default();
    assert!(many.push(&record));
    for request in [
        NodeRequest::Write { request: record.clone(), by: String::new(), timeout_ms: 1_000 },
        NodeRequest::WriteMany { requests: many.into_bytes(), by: String::new(), timeout_ms: 1_000 },
    ] {
        let reply = answer(&mut bank, leader, request);
        assert!(matches!(&reply, NodeReply::Failed(error) if error.code == "bad_request"), "{reply:?}");
    }
    let reply = answer(&mut bank, leader, NodeRequest::Write { request: record, by: "kim".into(), timeout_ms: 1_000 });
    assert!(format!("{reply:?}").contains("reserved_key"), "{reply:?}");
    assert_eq!(levels(&bank), [1; 3]);
}

#[test]
fn an_unknown_verb_is_unsupported() {
    let (mut bank, leader) = Bank::led(3);
    let mut unknown = request("new", open("bob")).encode();
    unknown[0] = 200;
    let mut many = Many::default();
    assert!(many.push(&request("known", open("carol")).encode()) && many.push(&unknown));
    for request in [
        NodeRequest::Write { request: unknown, by: String::new(), timeout_ms: 1_000 },
        NodeRequest::WriteMany { requests: many.into_bytes(), by: String::new(), timeout_ms: 1_000 },
    ] {
        let reply = answer(&mut bank, (leader + 1) % 3, request);
        assert!(matches!(&reply, NodeReply::Failed(error) if error.code == "unsupported"), "{reply:?}");
    }
    assert_eq!(bank.balance_at(leader, "carol"), None);
}

#[test]
fn an_unknown_message_of_a_peer_is_no_fault_and_a_forwarded_one_is_answered() {
    let (mut bank, leader) = Bank::led(3);
    let (peer, call) = ((leader + 1) % 3, CallId { process: 1, ticket: 2 });
    let body = Body::Forward { call, request: NodeRequest::Status };
    let frame = Envelope { incarnation: peer as u64 + 100, wall_ms: bank.true_ms(), body }.encode();
    // The variant of the body, and that of the request in it.
    for (place, answers) in [(16, 0), (36, 1)] {
        let mut payload = frame.clone();
        payload[place] = 200;
        bank.event(leader, Event::Frame { from: NodeId::at(peer), payload });
        assert_eq!(bank.wire.len(), answers);
    }
    let answer = read(&bank.wire[0].2).body;
    let is_unsupported = |reply: &NodeReply| matches!(reply, NodeReply::Failed(error) if error.code == "unsupported");
    assert!(
        matches!(&answer, Body::Answer { call: to, reply: Some(reply) } if *to == call && is_unsupported(reply)),
        "{answer:?}"
    );
    assert!(bank.diagnosis(leader).members[peer].dropped.is_empty());
}
