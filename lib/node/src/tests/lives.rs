//! What belongs to an earlier process of a node, or to another question, does not reach who asks now.

use raftbank_api::{AccountsReply, ValueReply};
use raftbank_ledger::{AccountState, Asset};

use super::*;
use crate::fuzzing::linked;
use crate::message::CallId;

#[test]
fn a_late_answer_to_an_earlier_process_answers_nobody() {
    // The answer to a write names its place; one to a read fits every such question.
    late_answer(write("old"), write("new"));
    late_answer(balance("world"), balance("world"));
}

/// An answer to the question `old` of an earlier process arrives while a later one waits for that to `new`.
fn late_answer(old: NodeRequest, new: NodeRequest) {
    let (mut bank, leader) = Bank::led(3);
    let asker = (leader + 1) % 3;
    // The leader's answer stays on the wire while the asker's process ends.
    bank.run_ms(200);
    ask(&mut bank, asker, old);
    let mut late = Vec::new();
    for _ in 0..20 {
        let wire: Vec<_> = bank.wire.drain(..).collect();
        for (from, to, payload) in wire {
            let envelope = read(&payload);
            if to == asker && matches!(envelope.body, Body::Answer { .. }) {
                late.push(payload);
            } else {
                bank.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }
    assert_eq!(late.len(), 1);
    assert!(bank.replies[asker].is_empty());

    // The new process begins to number its calls anew.
    bank.restart(asker, |config| config.seed = 4_711);
    while bank.nodes[asker].role().1.is_none() {
        bank.run_ms(10);
    }
    let token = ask(&mut bank, asker, new);
    bank.event(asker, Event::Frame { from: NodeId::at(leader), payload: late.pop().unwrap() });
    assert!(bank.replies[asker].is_empty(), "{:?}", bank.replies[asker]);
    bank.deliver();
    bank.run_ms(500);
    let new = RequestId::parse("new").unwrap();
    let place = bank.nodes[asker].state().request(&new).map(|record| (record.height, record.index));
    let reply = &bank.replies[asker][&token];
    match reply {
        NodeReply::Written(Written { height, index, .. }) => assert_eq!(place, Some((*height, *index))),
        reply => assert!(matches!(reply, NodeReply::Balance(_)), "{reply:?}"),
    }
}

/// An account of this name is opened.
fn write(id: &str) -> NodeRequest {
    bank::write(id, open(id), 3_000)
}

/// A client asks. What its node sends stays on the wire.
fn ask(bank: &mut Bank, at: usize, request: NodeRequest) -> u64 {
    bank.next_token += 1;
    let token = bank.next_token;
    bank.event(at, Event::Api { token, request });
    token
}

#[test]
fn what_was_handed_to_a_peer_is_never_called_not_executed() {
    let mut bank = Bank::new(3);
    let leader = bank.leader();
    let (asker, other) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.run_ms(200);
    // The leader takes the request into its log, and can neither commit it nor answer.
    bank.cut.insert((leader, asker));
    bank.cut.insert((leader, other));
    let token = ask(&mut bank, asker, write("x"));
    let call = bank.wire.iter().find_map(|(_, _, payload)| {
        let envelope = read(payload);
        if let Body::Forward { call, .. } = envelope.body { Some(call) } else { None }
    });
    bank.deliver();
    assert_eq!(bank.written[leader].len(), 1, "it is in a log");
    // Another copy of the same frame was given back.
    let given_back = Body::Answer { call: call.expect("a follower forwards"), reply: None };
    bank.say(leader, asker, given_back);
    bank.event(asker, Event::Link(linked(false)));
    bank.isolate(asker);
    bank.run_ms(4_000);
    let reply = &bank.replies[asker][&token];
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })), "{reply:?}");
}

/// What a peer says instead of an answer, or as an answer to another question, is not handed to the client.
#[test]
fn an_answer_to_another_question_answers_nobody() {
    let mut bank = Bank::new(3);
    let leader = bank.leader();
    let asker = (leader + 1) % 3;
    bank.run_ms(200);
    bank.isolate(asker);
    let questions = [
        bank::write("x", open("alice"), 60_000),
        NodeRequest::Balance { account: "alice".into(), local: false, timeout_ms: 60_000 },
        NodeRequest::Accounts { local: false, timeout_ms: 60_000 },
        NodeRequest::Get { key: b"k".to_vec(), local: false, timeout_ms: 60_000 },
    ];
    let outcome = WriteOutcome::Committed;
    let state = AccountState::new(Asset::NONE, 0).with_balance(7);
    let balance = |account: &str| {
        NodeReply::Balance(BalanceReply {
            account: account.into(),
            state: state.encode(),
            held: 0,
            pending: 0,
            height: 1,
            local: false,
        })
    };
    let value = |key: &[u8]| NodeReply::Value(ValueReply { key: key.to_vec(), value: Vec::new(), height: 1 });
    // One right answer for each question, and then only wrong ones.
    let answers = [
        NodeReply::Written(Written { outcome, height: 1, index: 0, duplicate: false }),
        balance("alice"),
        NodeReply::Accounts(AccountsReply { height: 1, accounts: Vec::new() }),
        value(b"k"),
        balance("bob"),
        value(b"l"),
        NodeReply::End { count: 1 },
    ];
    for (right, question) in questions.into_iter().enumerate() {
        let token = bank.ask(asker, question);
        let number = right as u64 + 1;
        let call = CallId { process: bank.nodes[asker].cx.config().seed, ticket: number };
        let say = |bank: &mut Bank, reply: &NodeReply| {
            bank.say(leader, asker, Body::Answer { call, reply: Some(reply.clone()) });
        };
        for (_, wrong) in answers.iter().enumerate().filter(|(number, _)| *number != right) {
            say(&mut bank, wrong);
            assert_eq!(bank.replies[asker].get(&token), None);
        }
        say(&mut bank, &answers[right]);
        // A write is only confirmed with its block, which never comes here.
        let passed_on = Some(&answers[right]).filter(|answer| !matches!(answer, NodeReply::Written(_)));
        assert_eq!(bank.replies[asker].get(&token), passed_on);
    }
}
