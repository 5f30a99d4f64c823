//! Listing and expiring holds.

use raftbank_api::{
    AccountReply, ApiError, BalanceReply, Consistency, HeldReply, NodeReply, NodeRequest, StateQuery, WriteOutcome,
    Written,
};
use raftbank_ledger::{Operation, Pending, RequestId};

use super::cluster::{Cluster, account, balance_of, credit, is_committed, money, open};

fn hold(value: u64, timeout_ms: u64) -> Operation {
    let from = account("alice");
    let to = account("bob");
    Operation::Pending { from, to, amount: money(value), timeout_ms, memo: String::new(), four_eyes: false }
}

fn capture(id: &str) -> Operation {
    Operation::Post { pending: RequestId::parse(id).unwrap(), amount: None, memo: String::new() }
}

/// Returns a cluster of three in which `alice` has 100, and its leader.
fn setup() -> (Cluster, usize) {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    for (id, operation) in [("a", open("alice")), ("b", open("bob")), ("c", credit("alice", 100))] {
        assert!(is_committed(&cluster.execute(leader, id, operation)));
    }
    (cluster, leader)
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
fn balances_and_listings_show_holds() {
    let (mut cluster, leader) = setup();
    let follower = (leader + 1) % 3;
    assert!(is_committed(&cluster.execute(follower, "p", hold(40, 3_600_000))));
    assert!(is_committed(&cluster.execute(follower, "q", hold(30, 60_000))));
    assert_eq!(code(&cluster.execute(follower, "r", hold(31, 60_000))), "insufficient_funds");
    cluster.run_ms(500);
    for at in [leader, follower] {
        let token = cluster.send(
            at,
            NodeRequest::read(
                StateQuery::Account { account: "alice".into(), with_metadata: false },
                Consistency::Linearizable,
            )
            .within(1_000),
        );
        cluster.run_ms(500);
        match cluster.replies[at].get(&token) {
            Some(NodeReply::Account(AccountReply {
                balance: BalanceReply { state, held: 70, pending: 0, local: false, .. },
                ..
            })) => {
                assert_eq!(balance_of(state), 100);
            }
            other => panic!("{other:?}"),
        }
    }
    let list = |cluster: &mut Cluster, request| {
        let token = cluster.send(follower, request);
        match cluster.replies[follower].remove(&token) {
            Some(NodeReply::Held(HeldReply { rows, next: None, .. })) => {
                let status = |pending: &[u8]| Pending::decode(pending).unwrap().status.code().to_owned();
                rows.into_iter().map(|row| (row.id, status(&row.pending))).collect()
            }
            other => panic!("{other:?}"),
        }
    };
    let row = |id: &str, status: &str| (id.to_owned(), status.to_owned());
    let open: Vec<_> = list(
        &mut cluster,
        NodeRequest::read(
            StateQuery::OpenHolds { needs_approval: false, accounts: vec!["bob".into()], after: None },
            Consistency::Local,
        ),
    );
    assert_eq!(open, [row("q", "pending"), row("p", "pending")], "the first to expire comes first");
    assert!(is_committed(&cluster.execute(follower, "s", capture("p"))));
    // A block advances ledger time past the expiry.
    cluster.run_ms(60_000);
    assert_eq!(code(&cluster.execute(follower, "t", capture("q"))), "pending_expired");
    cluster.run_ms(500);
    let none: Vec<(String, String)> = list(
        &mut cluster,
        NodeRequest::read(
            StateQuery::OpenHolds { needs_approval: false, accounts: Vec::new(), after: None },
            Consistency::Local,
        ),
    );
    assert_eq!(none, []);
    let ids = ["p", "nothing", "q"].map(str::to_owned).to_vec();
    let token = cluster.send(follower, NodeRequest::read(StateQuery::Ids(Vec::clone(&ids)), Consistency::Local));
    let NodeReply::Ids(found) = &cluster.replies[follower][&token] else { panic!() };
    let holds = ids.iter().zip(&found.rows).filter_map(|(id, found)| Some((id, found.hold.as_ref()?)));
    let ended: Vec<_> = holds.map(|(id, hold)| row(id, Pending::decode(hold).unwrap().status.code())).collect();
    assert_eq!(ended, [row("p", "posted"), row("q", "expired")]);
    let expired = |id: &str| {
        NodeRequest::read(
            StateQuery::ExpiredHolds { after: (0, id.to_owned()), until_ms: u64::MAX },
            Consistency::Local,
        )
    };
    assert_eq!(list(&mut cluster, expired("")), [row("q", "expired")]);
    let token = cluster.send(follower, expired("not an id"));
    assert_eq!(code(&cluster.replies[follower][&token]), "bad_id");
    cluster.assert_same_tips();
}

#[test]
fn idle_leader_expires_a_hold_with_an_empty_block() {
    let (mut cluster, leader) = setup();
    let placed_ms = cluster.mono_ms;
    assert!(is_committed(&cluster.execute(leader, "p", hold(40, 10_000))));
    let snapshot = |cluster: &Cluster| -> Vec<_> {
        let states = cluster.nodes().map(|node| node.state());
        states.map(|state| (state.tip().height, state.pendings().held(&account("alice")))).collect()
    };
    cluster.run_ms(placed_ms + 9_000 - cluster.mono_ms);
    assert_eq!(snapshot(&cluster), [(4, 40); 3]);
    cluster.run_ms(2_000);
    assert_eq!(snapshot(&cluster), [(5, 0); 3]);
    assert!(cluster.written[leader].last().unwrap().entries.is_empty());
    cluster.run_ms(60_000);
    assert_eq!(snapshot(&cluster), [(5, 0); 3], "there is nothing more to do");
    cluster.assert_same_tips();
}

/// Reads all pages of a listing. Returns the size of each, and the ids in order.
fn pages(
    cluster: &mut Cluster,
    at: usize,
    list: impl Fn(Option<(u64, String)>) -> NodeRequest,
) -> (Vec<usize>, Vec<String>) {
    let mut after = None;
    let mut sizes = Vec::new();
    let mut ids = Vec::new();
    loop {
        let token = cluster.send(at, list(after));
        let Some(NodeReply::Held(HeldReply { rows, next, .. })) = cluster.replies[at].remove(&token) else {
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
fn hold_listings_are_paginated() {
    let (mut cluster, leader) = setup();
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
        cluster.write(leader, &format!("p{number}"), operation);
    }
    cluster.run_ms(2_000);
    let (sizes, open) = pages(&mut cluster, leader, |after| {
        NodeRequest::read(
            StateQuery::OpenHolds { needs_approval: false, accounts: Vec::new(), after },
            Consistency::Local,
        )
    });
    assert_eq!((sizes, open.len() as u64), (vec![1_000, 1], count));
    let of = |names: &[&str], after| {
        let accounts = names.iter().map(ToString::to_string).collect();
        NodeRequest::read(StateQuery::OpenHolds { needs_approval: false, accounts, after }, Consistency::Local)
    };
    for names in [&["bob"][..], &["alice", "bob", "world"]] {
        assert_eq!(pages(&mut cluster, leader, |after| of(names, after)), (vec![1_000, 1], open.clone()));
    }
    let token = cluster.send(leader, of(&["bob"; raftbank_api::HELD_ACCOUNTS_MAX + 1], None));
    assert_eq!(code(&cluster.replies[leader][&token]), "too_many");
    // After the expiry, every node lists the same holds.
    cluster.run_ms(60_000);
    assert!(is_committed(&cluster.execute(leader, "d", credit("alice", 1))));
    cluster.run_ms(500);
    for at in 0..3 {
        let expired = |after: Option<_>| {
            NodeRequest::read(
                StateQuery::ExpiredHolds { after: after.unwrap_or_default(), until_ms: u64::MAX },
                Consistency::Local,
            )
        };
        assert_eq!(pages(&mut cluster, at, expired), (vec![1_000, 1], open.clone()));
    }
}
