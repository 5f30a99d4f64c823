//! What a node says without an outcome, and what it calls a repeat.

use raftbank_api::{ApiError, FailKind, NodeReply, Written};
use raftbank_ledger::{Operation, RequestId};

use super::super::Event;
use super::bank::{Bank, credit, is_committed, open};
use super::many::pack;

/// Three nodes and an account; the leader comes first.
fn three() -> (Bank, [usize; 3]) {
    let (bank, leader) = Bank::led(3);
    (bank, [leader, (leader + 1) % 3, (leader + 2) % 3])
}

fn ask(bank: &mut Bank, at: usize, id: &str, timeout_ms: u32) -> u64 {
    bank.write_within(timeout_ms, at, id, credit("alice", 5))
}

/// How a call without an outcome ended.
fn failed(bank: &Bank, at: usize, token: u64) -> (FailKind, &str) {
    match bank.replies[at].get(&token) {
        Some(NodeReply::Failed(ApiError { kind, code, .. })) => (*kind, code),
        other => panic!("{other:?}"),
    }
}

const UNKNOWN: (FailKind, &str) = (FailKind::Unknown, "outcome_unknown");
const NOT_EXECUTED: (FailKind, &str) = (FailKind::NotExecuted, "no_leader");

#[test]
fn a_retry_is_not_called_not_executed_while_the_log_has_the_first_copy() {
    let (mut bank, [leader, follower, _]) = three();
    // Only this follower gets the block, and nobody hears that it has.
    bank.cut.extend((0..3).filter(|to| *to != follower).map(|to| (leader, to)));
    bank.cut.extend((0..3).map(|to| (follower, to)));
    let first = ask(&mut bank, leader, "rent", 1_000);
    (0..3).for_each(|id| bank.isolate(id));
    bank.run_ms(2_000);
    assert_eq!(failed(&bank, leader, first), UNKNOWN);
    for at in [leader, follower] {
        let retry = ask(&mut bank, at, "rent", 1_000);
        let batch = bank.ask(at, pack(&[("new", credit("alice", 1)), ("rent", credit("alice", 5))]));
        let other = ask(&mut bank, at, &format!("other-{at}"), 1_000);
        bank.run_ms(4_000);
        assert_eq!(failed(&bank, at, retry), UNKNOWN);
        assert_eq!(failed(&bank, at, batch), UNKNOWN);
        assert_eq!(failed(&bank, at, other), NOT_EXECUTED);
    }
    bank.cut.clear();
    bank.leader();
    assert!(is_committed(&bank.outcome(follower, "rent", credit("alice", 5))));
    assert_eq!(bank.balance_at(follower, "alice"), Some(5), "once");
}

#[test]
fn a_call_is_not_called_not_executed_while_another_one_waits_with_its_id() {
    let (mut bank, [_, alone, _]) = three();
    bank.isolate(alone);
    bank.run_ms(1_000);
    let first = ask(&mut bank, alone, "rent", 500);
    let batch = bank.ask(alone, pack(&[("rent", credit("alice", 5)), ("more", credit("alice", 5))]));
    let more = ask(&mut bank, alone, "more", 500);
    bank.run_ms(1_000);
    assert_eq!([first, more].map(|token| failed(&bank, alone, token)), [UNKNOWN; 2]);
    bank.run_ms(3_000);
    assert_eq!(failed(&bank, alone, batch), NOT_EXECUTED, "no other copy is left");
}

#[test]
fn a_node_that_stops_says_whether_it_has_a_copy() {
    let (mut bank, [leader, ..]) = three();
    // Its block in flight keeps it for two seconds.
    bank.isolate(leader);
    ask(&mut bank, leader, "rent", 10_000);
    bank.event(leader, Event::Shutdown);
    let tokens = ["rent", "other"].map(|id| ask(&mut bank, leader, id, 10_000));
    bank.run_ms(10);
    let told = tokens.map(|token| failed(&bank, leader, token));
    assert_eq!(told, [(FailKind::Unknown, "stopping"), (FailKind::NotExecuted, "stopping")]);
}

#[test]
fn a_copy_that_was_handed_on_counts_also_when_its_call_ends_with_the_other_one() {
    let (mut bank, [leader, follower, _]) = three();
    bank.cut.insert((leader, follower));
    let first = ask(&mut bank, follower, "rent", 10_000);
    bank.isolate(follower);
    bank.run_ms(1_000);
    let [second, other] = ["rent", "other"].map(|id| ask(&mut bank, follower, id, 10_000));
    bank.event(follower, Event::Shutdown);
    bank.run_ms(3_000);
    assert_eq!([first, second].map(|token| failed(&bank, follower, token).0), [FailKind::Unknown; 2]);
    assert_eq!(failed(&bank, follower, other).0, FailKind::NotExecuted);
    assert_eq!(bank.balance_at(leader, "alice"), Some(5));
}

#[test]
fn what_is_too_much_is_declined_with_the_next_tick() {
    let (mut bank, [_, alone, _]) = three();
    bank.isolate(alone);
    bank.run_ms(1_000);
    let tokens: Vec<u64> = (0..70_000).map(|number| ask(&mut bank, alone, &format!("w{number}"), 60_000)).collect();
    let early = bank.replies[alone].len();
    assert!(early > 4_000, "beyond a bound they are answered at once: {early}");
    let copy = ask(&mut bank, alone, "w0", 60_000);
    bank.run_ms(10);
    assert_eq!(failed(&bank, alone, copy), (FailKind::Unknown, "overloaded"));
    assert!(!bank.replies[alone].contains_key(&tokens[65_535]));
    for token in &tokens[65_536..] {
        assert_eq!(failed(&bank, alone, *token), (FailKind::NotExecuted, "overloaded"));
    }
    // All others end in one tick.
    bank.run_ms(60_000);
    assert_eq!(failed(&bank, alone, tokens[0]), NOT_EXECUTED);
}

#[test]
fn a_lost_answer_makes_no_repeat_of_a_first_request() {
    let (mut bank, [leader, follower, _]) = three();
    // Executed, and neither the answer nor the commit arrives.
    bank.cut.insert((leader, follower));
    let single = ask(&mut bank, follower, "pay", 3_000);
    let rows: [(&str, Operation); 3] = [("a", open("bob")), ("b", credit("bob", 5)), ("a", open("bob"))];
    let batch = bank.ask(follower, pack(&rows));
    assert!(bank.nodes[leader].state().request(&RequestId::parse("b").unwrap()).is_some());
    bank.cut.clear();
    bank.run_ms(3_000);
    let reply = &bank.replies[follower][&single];
    assert!(matches!(reply, NodeReply::Written(Written { duplicate: false, .. })), "{reply:?}");
    let NodeReply::WrittenMany { results } = &bank.replies[follower][&batch] else {
        panic!("{:?}", bank.replies[follower][&batch]);
    };
    let repeats: Vec<bool> =
        results.iter().map(|result| matches!(result, Ok(Written { duplicate: true, .. }))).collect();
    assert_eq!(repeats, [false, false, true], "{results:?}");
}

#[test]
fn a_call_that_comes_back_to_a_new_leader_is_no_repeat() {
    let (mut bank, [old, next, other]) = three();
    // Both followers get the block, and its leader is gone before it hears that they have it: the next one commits it.
    bank.hold([next, other]);
    let token = ask(&mut bank, next, "pay", 10_000);
    assert!(!bank.replies[next].contains_key(&token));
    bank.isolate(old);
    bank.free([next, other]);
    bank.run_ms(5_000);
    let reply = &bank.replies[next][&token];
    assert!(matches!(reply, NodeReply::Written(Written { duplicate: false, .. })), "{reply:?}");
    assert_eq!(bank.balance_at(other, "alice"), Some(5), "once");
}

#[test]
fn a_repeat_is_one_at_a_node_that_has_not_heard_of_the_first() {
    let (mut bank, [leader, follower, _]) = three();
    let first = ask(&mut bank, leader, "pay", 3_000);
    let NodeReply::Written(Written { height, duplicate: false, .. }) = bank.replies[leader][&first] else {
        panic!("{:?}", bank.replies[leader][&first]);
    };
    assert!(bank.nodes[follower].state().tip().height < height, "it learns of the commit with the next tick");
    let again = ask(&mut bank, follower, "pay", 3_000);
    let reply = &bank.replies[follower][&again];
    assert!(matches!(reply, NodeReply::Written(Written { duplicate: true, .. })), "{reply:?}");
}
