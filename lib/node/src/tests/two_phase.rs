//! Pending transfers at nodes: what is held is told.

use raftbank_api::{ApiError, BalanceReply, HeldReply, NodeReply, NodeRequest, WriteOutcome, Written};
use raftbank_ledger::{Operation, Pending, RequestId};

use super::bank::{Bank, account, balance_of, credit, is_committed, money, open};

fn pending(value: u64, timeout_ms: u64) -> Operation {
    let (from, to) = (account("alice"), account("bob"));
    Operation::Pending { from, to, amount: money(value), timeout_ms, memo: String::new(), four_eyes: false }
}

fn post(id: &str) -> Operation {
    Operation::Post { pending: RequestId::parse(id).unwrap(), amount: None, memo: String::new() }
}

/// A bank of three whose `alice` has 100.
fn bank() -> (Bank, usize) {
    let mut bank = Bank::new(3);
    let leader = bank.leader();
    for (id, operation) in [("a", open("alice")), ("b", open("bob")), ("c", credit("alice", 100))] {
        assert!(is_committed(&bank.outcome(leader, id, operation)));
    }
    (bank, leader)
}

fn code(reply: &NodeReply) -> &str {
    match reply {
        NodeReply::Failed(ApiError { code, .. }) => code,
        NodeReply::Written(Written { outcome: WriteOutcome::Refused { code, .. }, .. }) => code,
        NodeReply::Written(_) => "committed",
        other => panic!("{other:?}"),
    }
}

#[test]
fn what_an_account_holds_is_told_with_its_balance() {
    let (mut bank, leader) = bank();
    let follower = (leader + 1) % 3;
    assert!(is_committed(&bank.outcome(follower, "p", pending(40, 3_600_000))));
    assert!(is_committed(&bank.outcome(follower, "q", pending(30, 60_000))));
    assert_eq!(code(&bank.outcome(follower, "r", pending(31, 60_000))), "insufficient_funds");
    bank.run_ms(500);
    for at in [leader, follower] {
        let token = bank.ask(at, NodeRequest::Balance { account: "alice".into(), local: false, timeout_ms: 1_000 });
        bank.run_ms(500);
        match bank.replies[at].get(&token) {
            Some(NodeReply::Balance(BalanceReply { state, held: 70, pending: 0, local: false, .. })) => {
                assert_eq!(balance_of(state), 100);
            }
            other => panic!("{other:?}"),
        }
    }
    let ask = |bank: &mut Bank, request| {
        let token = bank.ask(follower, request);
        match bank.replies[follower].remove(&token) {
            Some(NodeReply::Held(HeldReply { rows, next: None, .. })) => {
                let status = |pending: &[u8]| Pending::decode(pending).unwrap().status.code().to_owned();
                rows.into_iter().map(|row| (row.id, status(&row.pending))).collect()
            }
            other => panic!("{other:?}"),
        }
    };
    let row = |id: &str, status: &str| (id.to_owned(), status.to_owned());
    let open: Vec<_> = ask(&mut bank, NodeRequest::Held { account: Some("bob".into()), after: None });
    assert_eq!(open, [row("q", "pending"), row("p", "pending")], "the first to expire comes first");
    assert!(is_committed(&bank.outcome(follower, "s", post("p"))));
    // Time passes, and a block tells it.
    bank.run_ms(60_000);
    assert_eq!(code(&bank.outcome(follower, "t", post("q"))), "pending_expired");
    bank.run_ms(500);
    let none: Vec<(String, String)> = ask(&mut bank, NodeRequest::Held { account: None, after: None });
    assert_eq!(none, []);
    let ids = ["p", "nothing", "q"].map(str::to_owned).to_vec();
    let ended: Vec<_> = ask(&mut bank, NodeRequest::HeldById { ids });
    assert_eq!(ended, [row("p", "posted"), row("q", "expired")]);
    let expired = |id: &str| NodeRequest::Expired { after: (0, id.to_owned()), until_ms: u64::MAX };
    assert_eq!(ask(&mut bank, expired("")), [row("q", "expired")]);
    let token = bank.ask(follower, expired("not an id"));
    assert_eq!(code(&bank.replies[follower][&token]), "bad_id");
    bank.same_heads();
}

#[test]
fn held_money_is_free_in_time_though_nobody_writes() {
    let (mut bank, leader) = bank();
    assert!(is_committed(&bank.outcome(leader, "p", pending(40, 10_000))));
    let look = |bank: &Bank| -> Vec<_> {
        let states = bank.nodes.iter().map(|node| node.state());
        states.map(|state| (state.tip().height, state.pendings().held(&account("alice")))).collect()
    };
    bank.run_ms(5_000);
    assert_eq!(look(&bank), [(4, 40); 3]);
    bank.run_ms(2_000);
    assert_eq!(look(&bank), [(5, 0); 3]);
    assert!(bank.written[leader].last().unwrap().entries.is_empty());
    bank.run_ms(60_000);
    assert_eq!(look(&bank), [(5, 0); 3], "there is nothing more to do");
    bank.same_heads();
}

/// All pages of a list: how many rows each has, and the ids in order.
fn pages(bank: &mut Bank, at: usize, ask: impl Fn(Option<(u64, String)>) -> NodeRequest) -> (Vec<usize>, Vec<String>) {
    let (mut after, mut sizes, mut ids) = (None, Vec::new(), Vec::new());
    loop {
        let token = bank.ask(at, ask(after));
        let Some(NodeReply::Held(HeldReply { rows, next, .. })) = bank.replies[at].remove(&token) else {
            panic!("no list")
        };
        sizes.push(rows.len());
        ids.extend(rows.into_iter().map(|row| row.id));
        after = next;
        if after.is_none() {
            return (sizes, ids);
        }
    }
}

#[test]
fn a_long_list_comes_in_parts() {
    let (mut bank, leader) = bank();
    let count = 1_001;
    for number in 0..count {
        let operation = Operation::Pending {
            from: account("world"),
            to: account("bob"),
            amount: money(1),
            timeout_ms: 60_000 + number % 7,
            memo: String::new(),
            four_eyes: false,
        };
        bank.write(leader, &format!("p{number}"), operation);
    }
    bank.run_ms(2_000);
    let (sizes, open) = pages(&mut bank, leader, |after| NodeRequest::Held { account: None, after });
    assert_eq!((sizes, open.len() as u64), (vec![1_000, 1], count));
    // Once their time is over, each node that has a block of then tells the same ones.
    bank.run_ms(60_000);
    assert!(is_committed(&bank.outcome(leader, "d", credit("alice", 1))));
    bank.run_ms(500);
    for at in 0..3 {
        let expired = |after: Option<_>| NodeRequest::Expired { after: after.unwrap_or_default(), until_ms: u64::MAX };
        assert_eq!(pages(&mut bank, at, expired), (vec![1_000, 1], open.clone()));
    }
}
