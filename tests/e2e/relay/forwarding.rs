//! Forwarding and fault injection, through a real relay on TCP connections.
//!
//! A dropped message is observed in the relay's counters, never by waiting.

use std::time::{Duration, Instant};

use raftbank_api::{ApiError, FailKind, LinkCommand, PartitionCommand, PartitionReply, RelayReply, RelayRequest};
use raftbank_tests::wait::POLL_TIMEOUT;
use raftbank_wire::admission::Hello;
use raftbank_wire::client::{ClientError, NodeConnection};
use raftbank_wire::control::Control;
use raftbank_wire::faults::Elsewhere;
use raftbank_wire::link::LinkEvent;

use super::fixture::{CLUSTER, Relay, exchange, hello};

#[tokio::test]
async fn messages_reach_their_addressee_in_order() {
    let relay = Relay::start();
    let mut nodes = relay.three().await;
    nodes[0].send(1, "one");
    nodes[2].send(1, "two");
    let mut received = [nodes[1].message().await, nodes[1].message().await];
    received.sort();
    assert_eq!(received, [(0, b"one".to_vec()), (2, b"two".to_vec())]);
    let large = "x".repeat(7 << 20);
    nodes[1].send(0, &large);
    nodes[0].assert_receives(1, &large).await;
    for number in 0..1_000 {
        nodes[0].send(2, &number.to_string());
    }
    for number in 0..1_000 {
        nodes[2].assert_receives(0, &number.to_string()).await;
    }
    let status = relay.operator().await.status().await;
    assert_eq!((status.counters.forwarded, status.faults), (1_003, false));
    assert_eq!(status.cluster_id, Some(CLUSTER));
    assert!(status.members.iter().all(|member| member.connected && member.software == "test/1"));
}

#[tokio::test]
async fn peers_are_notified_of_connects_and_disconnects() {
    let relay = Relay::start();
    let [mut n1, n2, n3] = relay.three().await;
    drop(n2);
    assert_eq!(n1.next().await, LinkEvent::PeerDown(2));
    drop(n3);
    assert_eq!(n1.next().await, LinkEvent::PeerDown(3));
    let n3 = relay.node(3).await;
    n3.send(0, "back");
    assert_eq!(n1.next().await, LinkEvent::PeerUp(3));
    n1.assert_receives(2, "back").await;
}

#[tokio::test]
async fn each_fault_applies_until_it_is_cleared() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    let mut nodes = relay.three().await;

    operator.partition("n1,n2/n3", None).await;
    nodes[0].send(2, "lost");
    nodes[2].send(1, "lost");
    nodes[0].send(1, "within");
    nodes[1].assert_receives(0, "within").await;
    operator.until(|status| status.counters.dropped_partition == 2 && status.faults).await;
    // `link clear` does not end a partition, and `partition heal` does not end link faults.
    operator.link(LinkCommand::Clear).await;
    assert!(operator.status().await.faults);
    operator.heal().await;
    exchange(&mut nodes, "healed").await;

    let reply = operator.partition("n1/n2/n3", Some(300)).await;
    assert!(matches!(reply, RelayReply::Partition(PartitionReply { heals_in_ms: Some(1..=300), .. })), "{reply:?}");
    operator.until(|status| !status.faults).await;
    relay.line("the partition has expired").await;
    exchange(&mut nodes, "healed by itself").await;

    operator.link(LinkCommand::Cut { a: "n1".into(), b: "n2".into(), one_way: true, for_ms: None }).await;
    nodes[0].send(1, "lost");
    operator.until(|status| status.counters.dropped_cut == 1).await;
    nodes[1].send(0, "the other way");
    nodes[0].assert_receives(1, "the other way").await;
    operator.link(LinkCommand::Restore { a: "n1".into(), b: "n2".into() }).await;
    exchange(&mut nodes, "whole").await;

    operator.link(LinkCommand::Loss { percent: 100.0, for_ms: None }).await;
    operator.heal().await;
    for _ in 0..50 {
        nodes[0].send(1, "lost");
    }
    operator.until(|status| status.counters.dropped_loss == 50).await;
    operator.link(LinkCommand::Clear).await;
    exchange(&mut nodes, "nothing is lost").await;

    operator.link(LinkCommand::Delay { min_ms: 50, max_ms: 400, for_ms: None }).await;
    let sent = Instant::now();
    for number in 0..100_u8 {
        assert!(nodes[0].sender.send(2, vec![number]));
    }
    let mut order = Vec::new();
    for _ in 0..100 {
        order.push(nodes[1].message().await.1[0]);
        assert!(sent.elapsed() >= Duration::from_millis(50));
    }
    assert!(!order.is_sorted(), "none has overtaken another: {order:?}");
    order.sort_unstable();
    assert!(order.into_iter().eq(0..100));
    operator.link(LinkCommand::Delay { min_ms: 0, max_ms: 0, for_ms: None }).await;
    exchange(&mut nodes, "no delay").await;
}

#[tokio::test]
async fn invalid_commands_are_refused_and_change_nothing() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    let reply = operator.partition("n1/n2,n3", None).await;
    assert!(
        matches!(&reply, RelayReply::Failed(error) if error.message.contains("start the nodes first")),
        "{reply:?}"
    );
    let _nodes = relay.three().await;
    operator.partition("n1/n2,n3", None).await;
    let before = operator.ask(RelayRequest::Partition(PartitionCommand::Show)).await;
    let set = |groups: &str| RelayRequest::Partition(PartitionCommand::Set { groups: groups.into(), for_ms: None });
    let cut = LinkCommand::Cut { a: "n1".into(), b: "n7".into(), one_way: false, for_ms: None };
    for (request, wanted, word) in
        [(set("n1,n2/n3,n1"), "bad_partition", "twice"), (RelayRequest::Link(cut), "bad_link", "n7")]
    {
        let reply = operator.ask(request).await;
        let RelayReply::Failed(ApiError { kind: FailKind::Usage, code, message, .. }) = reply else {
            panic!("{wanted}: {reply:?}")
        };
        assert!(code == wanted, "{code}: {message}");
        assert!(message.contains(word), "{code}: {message}");
        assert_eq!(operator.ask(RelayRequest::Partition(PartitionCommand::Show)).await, before);
    }
    // A node client that connects to the relay's socket.
    let error = NodeConnection::connect(&relay.socket, POLL_TIMEOUT).await.expect_err("no node");
    let code = "wrong_socket".to_owned();
    let message = "this is a relay socket; use a node's socket instead".to_owned();
    assert_eq!(error, ClientError::Refused { code, message });
}

#[tokio::test]
async fn restarted_relay_recovers_faults_from_the_nodes() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    let mut nodes = relay.three().await;
    operator.partition("n1,n2/n3", None).await;
    let LinkEvent::Faults(faults) = nodes[0].next().await else { panic!("not told") };
    let relay = relay.restart();
    assert!(!relay.operator().await.status().await.faults, "it cannot know yet");
    let hello = |number| Hello { faults: faults.clone(), ..hello(number) };
    let n1 = relay.attempt(1, hello(1));
    let mut n2 = relay.attempt(2, hello(2));
    let n3 = relay.attempt(3, hello(3));
    assert_eq!(n2.next().await, LinkEvent::Connected);
    let operator = relay.operator().await;
    operator.until(|status| status.faults && status.members.iter().all(|member| member.connected)).await;
    n3.send(1, "lost");
    operator.until(|status| status.counters.dropped_partition == 1).await;
    n1.send(1, "within");
    n2.assert_receives(0, "within").await;
    // No node has reported another relay, so none is listed as lagging.
    let reply = operator.ask(RelayRequest::Partition(PartitionCommand::Heal)).await;
    assert!(matches!(&reply, RelayReply::Partition(PartitionReply { not_at, .. }) if not_at.is_empty()), "{reply:?}");
}

#[tokio::test]
async fn relay_that_lacks_a_fault_is_reported() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    let mut nodes = relay.three().await;
    let other = |address: &str, version| Elsewhere { address: address.to_owned(), version };
    // An unreachable relay forwards nothing, so it is not listed.
    nodes[0].sender.send_control(&Control::Elsewhere(vec![other("lags:1", Some(0)), other("dead:1", None)]));
    nodes[1].sender.send_control(&Control::Elsewhere(vec![other("lags:1", Some(0))]));
    // The relay reads each connection in order, so it has both reports once it has forwarded these.
    exchange(&mut nodes, "after the reports").await;
    let reply = operator.partition("n1,n2/n3", None).await;
    let RelayReply::Partition(PartitionReply { not_at, .. }) = reply else { panic!("{reply:?}") };
    assert_eq!(not_at, ["lags:1"]);
}
