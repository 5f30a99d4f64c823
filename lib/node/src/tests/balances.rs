//! Writes that also return the resulting balances.

use raftbank_api::{ExecutedReply, NodeRequest, Write, WriteOutcome};
use raftbank_ledger::{Leg, Operation, RequestId};

use super::cluster;
use super::cluster::{Cluster, account, balance_of, credit, decode, money, open, request, transfer};
use crate::Event;
use crate::message::Body;

fn id(id: &str) -> RequestId {
    RequestId::parse(id).unwrap()
}

fn write(name: &str, operation: Operation) -> NodeRequest {
    let request = request(name, operation).encode();
    NodeRequest::from(Write { with_details: true, ..Write::one(request) }).within(3_000)
}

/// Returns the account, balance and amount on hold of each row in a response.
fn balances_in(cluster: &Cluster, at: usize, token: u64) -> Vec<(&str, i128, i128)> {
    let balances = &cluster::executed(&cluster.replies[at][&token]).balances;
    balances.iter().map(|after| (after.account.as_str(), balance_of(&after.state), after.held)).collect()
}

/// Executes a write and returns the balances in its response.
fn after(cluster: &mut Cluster, at: usize, name: &str, operation: Operation) -> Vec<(String, i128, i128)> {
    let token = cluster.send(at, write(name, operation));
    cluster.run_ms(1_000);
    balances_in(cluster, at, token)
        .into_iter()
        .map(|(account, balance, held)| (account.to_owned(), balance, held))
        .collect()
}

fn rows(rows: &[(&str, i128, i128)]) -> Vec<(String, i128, i128)> {
    rows.iter().map(|(account, balance, held)| ((*account).to_owned(), *balance, *held)).collect()
}

#[test]
fn any_node_returns_the_balances_of_the_affected_accounts() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    for at in [leader, (leader + 1) % 3] {
        let name = |what: &str| format!("{what}-{at}");
        let bob = name("bob");
        let before = cluster.balance_at(at, "alice").unwrap();
        assert_eq!(after(&mut cluster, at, &name("open"), open(&bob)), rows(&[(&bob, 0, 0)]));
        let credited = after(&mut cluster, at, &name("credit"), credit("alice", 100));
        let balance = before + 100;
        let world = cluster.balance_at(at, "world").unwrap();
        assert_eq!(credited, rows(&[("alice", balance, 0), ("world", world, 0)]), "both sides");
        let from = account("alice");
        let to = account(&bob);
        let memo = String::new();
        let amount = money(30);
        let leg = || Leg { from: from.clone(), to: to.clone(), amount, memo: memo.clone() };
        let linked = after(&mut cluster, at, &name("linked"), Operation::Linked { legs: vec![leg(), leg()] });
        assert_eq!(linked, rows(&[("alice", balance - 60, 0), (&bob, 60, 0)]), "each account once");
        let from = from.clone();
        let to = to.clone();
        let pending = Operation::Pending { from, to, amount, timeout_ms: 60_000, memo, four_eyes: false };
        assert_eq!(
            after(&mut cluster, at, &name("hold"), pending),
            rows(&[("alice", balance - 60, 30), (&bob, 60, 0)])
        );
        let void = Operation::Void { pending: id(&name("hold")) };
        assert_eq!(after(&mut cluster, at, &name("void"), void), rows(&[("alice", balance - 60, 0), (&bob, 60, 0)]));
        let put = Operation::Put { key: b"k".to_vec(), value: b"v".to_vec() };
        assert_eq!(after(&mut cluster, at, &name("put"), put), []);
        let refused = cluster.send(at, write(&name("refused"), transfer("alice", &bob, 10_000)));
        cluster.run_ms(1_000);
        let ExecutedReply { written, balances, .. } = cluster::executed(&cluster.replies[at][&refused]);
        assert!(matches!(written.outcome, WriteOutcome::Refused { .. }));
        assert!(balances.is_empty());
    }
}

#[test]
fn balances_are_as_of_the_block_even_if_the_response_is_late() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    cluster.next_token += 1;
    let token = cluster.next_token;
    cluster.event(follower, Event::Request { token, request: write("first", credit("alice", 5)) });
    let mut late = Vec::new();
    while let Some((from, to, payload)) = cluster.wire.pop_front() {
        if matches!(decode(&payload).body, Body::Answer { .. }) {
            late.push((from, to, payload));
        } else {
            cluster.event(to, Event::Frame { from: raftbank_consensus::NodeId::at(from), payload });
        }
    }
    assert_eq!(late.len(), 1);
    cluster.write(leader, "second", credit("alice", 7));
    cluster.run_ms(100);
    assert_eq!(cluster.balance_at(follower, "alice"), Some(12), "it has applied the next block too");
    assert!(!cluster.replies[follower].contains_key(&token), "the response is still in flight");
    cluster.wire.extend(late);
    cluster.deliver();
    assert_eq!(balances_in(&cluster, follower, token)[0], ("alice", 5, 0));

    let again = cluster.send(follower, write("first", credit("alice", 5)));
    assert_eq!(balances_in(&cluster, follower, again)[0], ("alice", 12, 0), "a duplicate gets the current balance");
}
