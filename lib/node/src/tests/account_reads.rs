//! An account's balance and freeze come from one state, and so does the cause of a refusal.

use raftbank_api::{AccountReply, Consistency, LeaderRequest, NodeReply, NodeRequest, StateQuery, Written};
use raftbank_ledger::Operation;

use super::cluster::{Cluster, account, balance_of, credit, is_committed, open, transfer};

fn read(local: bool, timeout_ms: u32) -> NodeRequest {
    NodeRequest::read(
        StateQuery::Account { account: "alice".into(), with_metadata: true },
        if local { Consistency::Local } else { Consistency::Linearizable },
    )
    .within(timeout_ms)
}

fn balance_and_freeze(reply: &NodeReply) -> (i128, bool) {
    let NodeReply::Account(AccountReply { balance, is_frozen, .. }) = reply else { panic!("{reply:?}") };
    (balance_of(&balance.state), *is_frozen)
}

#[test]
fn lagging_follower_waits_for_the_leaders_height_or_says_that_it_lags() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let token =
        cluster.send(leader, NodeRequest::from(LeaderRequest::Finalize { id: "up".into(), level: 2 }).within(3_000));
    cluster.run_ms(1_000);
    assert!(is_committed(&cluster.replies[leader][&token]));
    let follower = (leader + 1) % 3;
    cluster.isolate(follower);
    cluster.write(leader, "cash", credit("alice", 5));
    cluster.write(leader, "freeze", Operation::Freeze { account: account("alice") });
    cluster.blocked.clear();

    let local = cluster.send(follower, read(true, 3_000));
    assert_eq!(balance_and_freeze(&cluster.replies[follower][&local]), (0, false));
    // The leader's responses arrive, but its blocks do not.
    for (token, timeout_ms) in [(1_001, 20), (1_002, 3_000)] {
        cluster.event(follower, crate::Event::Request { token, request: read(false, timeout_ms) });
    }
    while let Some((from, to, payload)) = cluster.wire.pop_front() {
        if to != follower || matches!(super::cluster::decode(&payload).body, crate::message::Body::Answer { .. }) {
            cluster.event(to, crate::Event::Frame { from: raftbank_consensus::NodeId::at(from), payload });
        }
    }
    cluster.isolate(follower);
    cluster.run_ms(40);
    assert!(matches!(&cluster.replies[follower][&1_001], NodeReply::Failed(error) if error.code == "lagging"));
    assert!(!cluster.replies[follower].contains_key(&1_002));
    cluster.blocked.clear();
    cluster.run_ms(1_000);
    assert_eq!(balance_and_freeze(&cluster.replies[follower][&1_002]), (5, true));
}

#[test]
fn follower_that_is_up_to_date_responds_without_waiting_for_a_heartbeat() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    cluster.write(leader, "cash", credit("alice", 5));
    let token = cluster.send(follower, read(false, 3_000));
    assert_eq!(balance_and_freeze(&cluster.replies[follower][&token]), (5, false));
}

#[test]
fn every_node_remembers_the_funds_that_a_refusal_found() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.write(leader, "bob", open("bob"));
    cluster.write(leader, "cash", credit("alice", 5));
    let reply = cluster.execute(leader, "rent", transfer("alice", "bob", 6));
    let NodeReply::Written(Written { height, index, .. }) = reply else { panic!("{reply:?}") };
    cluster.execute(leader, "more", credit("alice", 100));
    for node in cluster.nodes() {
        let funds = node.refusal_cause((height, index)).unwrap().funds.unwrap();
        assert_eq!((funds.account.as_str(), balance_of(&funds.state)), ("alice", 5));
        assert_eq!(node.refusal_cause((height + 1, 0)), None);
    }
}
