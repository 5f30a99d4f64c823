//! Writes whose answers tell what the accounts have afterwards.

use raftbank_api::{NodeReply, NodeRequest, WriteOutcome};
use raftbank_ledger::{Leg, Operation, RequestId};

use super::bank::{Bank, account, balance_of, credit, money, open, read, request, transfer};
use crate::Event;
use crate::message::Body;

fn id(id: &str) -> RequestId {
    RequestId::parse(id).unwrap()
}

fn write(name: &str, operation: Operation) -> NodeRequest {
    let request = request(name, operation).encode();
    NodeRequest::WriteWithBalances { request, by: String::new(), timeout_ms: 3_000 }
}

/// The balances in an answer, each with what is held.
fn told(bank: &Bank, at: usize, token: u64) -> Vec<(&str, i128, i128)> {
    match &bank.replies[at][&token] {
        NodeReply::WrittenWithBalances { balances, .. } => {
            balances.iter().map(|after| (after.account.as_str(), balance_of(&after.state), after.held)).collect()
        }
        other => panic!("{other:?}"),
    }
}

/// Asks, lets time pass, and returns the balances.
fn after(bank: &mut Bank, at: usize, name: &str, operation: Operation) -> Vec<(String, i128, i128)> {
    let token = bank.ask(at, write(name, operation));
    bank.run_ms(1_000);
    told(bank, at, token).into_iter().map(|(account, balance, held)| (account.to_owned(), balance, held)).collect()
}

fn rows(rows: &[(&str, i128, i128)]) -> Vec<(String, i128, i128)> {
    rows.iter().map(|(account, balance, held)| ((*account).to_owned(), *balance, *held)).collect()
}

#[test]
fn any_node_tells_them_for_everything_that_concerns_accounts() {
    let (mut bank, leader) = Bank::led(3);
    for at in [leader, (leader + 1) % 3] {
        let name = |what: &str| format!("{what}-{at}");
        let (bob, before) = (name("bob"), bank.balance_at(at, "alice").unwrap());
        assert_eq!(after(&mut bank, at, &name("open"), open(&bob)), rows(&[(&bob, 0, 0)]));
        let credited = after(&mut bank, at, &name("credit"), credit("alice", 100));
        let has = before + 100;
        let world = bank.balance_at(at, "world").unwrap();
        assert_eq!(credited, rows(&[("alice", has, 0), ("world", world, 0)]), "both sides");
        let (from, to, memo) = (account("alice"), account(&bob), String::new());
        let amount = money(30);
        let leg = || Leg { from: from.clone(), to: to.clone(), amount, memo: memo.clone() };
        let linked = after(&mut bank, at, &name("linked"), Operation::Linked { legs: vec![leg(), leg()] });
        assert_eq!(linked, rows(&[("alice", has - 60, 0), (&bob, 60, 0)]), "each account once");
        let (from, to) = (from.clone(), to.clone());
        let pending = Operation::Pending { from, to, amount, timeout_ms: 60_000, memo, four_eyes: false };
        assert_eq!(after(&mut bank, at, &name("hold"), pending), rows(&[("alice", has - 60, 30), (&bob, 60, 0)]));
        let void = Operation::Void { pending: id(&name("hold")) };
        assert_eq!(after(&mut bank, at, &name("void"), void), rows(&[("alice", has - 60, 0), (&bob, 60, 0)]));
        let put = Operation::Put { key: b"k".to_vec(), value: b"v".to_vec() };
        assert_eq!(after(&mut bank, at, &name("put"), put), []);
        let refused = bank.ask(at, write(&name("refused"), transfer("alice", &bob, 10_000)));
        bank.run_ms(1_000);
        let NodeReply::WrittenWithBalances { written, balances } = &bank.replies[at][&refused] else { panic!() };
        assert!(matches!(written.outcome, WriteOutcome::Refused { .. }) && balances.is_empty());
    }
}

#[test]
fn they_are_those_right_after_the_block_however_late_the_answer_comes() {
    let (mut bank, leader) = Bank::led(3);
    let follower = (leader + 1) % 3;
    bank.next_token += 1;
    let token = bank.next_token;
    bank.event(follower, Event::Api { token, request: write("first", credit("alice", 5)) });
    let mut late = Vec::new();
    while let Some((from, to, payload)) = bank.wire.pop_front() {
        if matches!(read(&payload).body, Body::Answer { .. }) {
            late.push((from, to, payload));
        } else {
            bank.event(to, Event::Frame { from: raftbank_consensus::NodeId::at(from), payload });
        }
    }
    assert_eq!(late.len(), 1);
    bank.write(leader, "second", credit("alice", 7));
    bank.run_ms(100);
    assert_eq!(bank.balance_at(follower, "alice"), Some(12), "it has the next block, too");
    assert!(!bank.replies[follower].contains_key(&token), "the answer is still on its way");
    bank.wire.extend(late);
    bank.deliver();
    assert_eq!(told(&bank, follower, token)[0], ("alice", 5, 0));

    let again = bank.ask(follower, write("first", credit("alice", 5)));
    assert_eq!(told(&bank, follower, again)[0], ("alice", 12, 0), "a repeat hears of today");
}
