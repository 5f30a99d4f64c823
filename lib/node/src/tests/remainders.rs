//! Refunds of the remainder, which the leader reduces to what is left when it executes them.

use raftbank_api::{
    AccountReply, Consistency, LeaderRequest, NodeReply, NodeRequest, StateQuery, Write, WriteOutcome, Written,
};
use raftbank_ledger::{Leg, Operation, Original, Step, Transaction};

use super::cluster;
use super::cluster::{Cluster, account, balance_of, credit, is_committed, money, open, request, transfer};

/// `alice` has paid `bob` 100 as `paid`. Returns the leader.
fn paid(payment: &Operation, level: u32) -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    if level > 1 {
        let token =
            cluster.send(leader, NodeRequest::from(LeaderRequest::Finalize { id: "up".into(), level }).within(3_000));
        cluster.run_ms(1_000);
        assert!(is_committed(&cluster.replies[leader][&token]));
    }
    for (id, operation) in [("bob", open("bob")), ("cash", credit("alice", 100)), ("paid", payment.clone())] {
        cluster.write(leader, id, operation);
    }
    cluster.run_ms(100);
    assert_eq!(cluster.balance_at(leader, "bob"), Some(100));
    (cluster, leader)
}

fn refund(payment: &Operation, units: Option<u64>) -> Operation {
    let original = Box::new(Original::of(&request("paid", payment.clone())));
    Operation::Reverse { original, amount: units.map(money), memo: String::new() }
}

fn remainder(id: &str, operation: Operation) -> NodeRequest {
    NodeRequest::from(Write { with_details: true, is_remainder: true, ..Write::one(request(id, operation).encode()) })
        .within(3_000)
}

/// The outcome's code and the reported balances.
fn outcome(cluster: &Cluster, at: usize, token: u64) -> (&str, Vec<i128>) {
    match cluster::executed(&cluster.replies[at][&token]) {
        raftbank_api::ExecutedReply { written: Written { outcome, duplicate: false, .. }, balances, .. } => {
            let code = if let WriteOutcome::Refused { code, .. } = outcome { code } else { "committed" };
            (code, balances.iter().map(|after| balance_of(&after.state)).collect())
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn remainder_is_reduced_by_refunds_in_flight_and_in_the_same_queue() {
    let payment = transfer("alice", "bob", 100);
    for (offset, is_archived) in [(0, false), (1, false), (1, true)] {
        let (mut cluster, leader) = paid(&payment, 1);
        let at = (leader + offset) % 3;
        if is_archived {
            for node in 0..3 {
                cluster.evict(node);
            }
        }
        cluster.stall_syncs(0..3);
        cluster.write(leader, "in-flight", refund(&payment, Some(10)));
        cluster.write(leader, "queued", refund(&payment, Some(20)));
        let [rest, nothing] =
            ["rest", "nothing"].map(|id| cluster.send(at, remainder(id, refund(&payment, Some(100)))));
        cluster.resume_syncs(0..3);
        cluster.run_ms(100);
        assert_eq!(outcome(&cluster, at, rest), ("committed", vec![100, 0]));
        assert_eq!(outcome(&cluster, at, nothing), ("exceeds_original", Vec::new()));
        let token = cluster.send(
            at,
            NodeRequest::read(StateQuery::Account { account: "bob".into(), with_metadata: false }, Consistency::Local)
                .within(100),
        );
        assert!(
            matches!(&cluster.replies[at][&token], NodeReply::Account(AccountReply { balance, .. }) if balance.pending == 0)
        );
        cluster.assert_same_tips();
    }
}

#[test]
fn remainder_of_a_linked_transfer_becomes_a_transaction_after_a_refund_of_one_leg() {
    let leg = |units| Leg { from: account("alice"), to: account("bob"), amount: money(units), memo: String::new() };
    let payment = Operation::Linked { legs: vec![leg(60), leg(40)] };
    let (mut cluster, leader) = paid(&payment, 2);
    let original = Original::of(&request("paid", payment.clone()));
    let step = Step::Refund {
        request: original.id.clone(),
        step: Some(1),
        amount: Some(money(1)),
        memo: String::new(),
        force: false,
    };
    cluster.write(leader, "leg", Operation::Transaction(Box::new(Transaction::new(vec![step], vec![original]))));
    let follower = (leader + 1) % 3;
    let rest = cluster.send(follower, remainder("rest", refund(&payment, None)));
    assert_eq!(outcome(&cluster, follower, rest), ("committed", vec![100, 0]));
}

#[test]
fn ordinary_refund_is_never_reduced() {
    let payment = transfer("alice", "bob", 100);
    let (mut cluster, leader) = paid(&payment, 1);
    cluster.write(leader, "part", refund(&payment, Some(10)));
    assert!(!is_committed(&cluster.execute(leader, "too-much", refund(&payment, Some(100)))));
    assert_eq!(cluster.balance_at(leader, "bob"), Some(90));
}

#[test]
fn older_leader_executes_the_remainder_as_it_was_resolved() {
    let payment = transfer("alice", "bob", 100);
    let (mut cluster, follower) = paid(&payment, 1);
    let old = (follower + 1) % 3;
    cluster.restart(old, |config| config.level_max = 2);
    cluster.run_ms(1_000);
    let node = cluster.node(old).name(raftbank_consensus::NodeId::at(old)).to_owned();
    cluster.send(follower, NodeRequest::from(LeaderRequest::Lead(node)).within(3_000));
    assert_eq!(cluster.leader(), old);
    let rest = cluster.send(follower, remainder("rest", refund(&payment, Some(100))));
    assert_eq!(outcome(&cluster, follower, rest), ("committed", vec![100, 0]));
}

#[test]
fn remainders_of_one_payment_share_a_block() {
    let payment = transfer("alice", "bob", 100);
    let (mut cluster, leader) = paid(&payment, 1);
    let height = cluster.node(leader).state().tip().height;
    cluster.stall_syncs(0..3);
    cluster.write(leader, "in-flight", refund(&payment, Some(10)));
    let tokens = ["a", "b", "c", "d", "e"].map(|id| cluster.send(leader, remainder(id, refund(&payment, Some(40)))));
    cluster.resume_syncs(0..3);
    cluster.run_ms(100);
    assert_eq!(tokens.map(|token| outcome(&cluster, leader, token).0 == "committed"), [true, true, true, false, false]);
    assert_eq!((cluster.node(leader).state().tip().height, cluster.balance_at(leader, "bob")), (height + 2, Some(0)));
    cluster.assert_same_tips();
}
