//! Admission: only members of one cluster that know the secret may connect, each of them once.

use raftbank_api::{LinkCommand, RelayReply, RelayRequest};
use raftbank_tests::wait::{POLL_TIMEOUT, until};
use raftbank_wire::admission::{Answer, Hello, Roster, ask};
use raftbank_wire::control::Control;
use raftbank_wire::link::LinkEvent;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::fixture::{CLUSTER, Relay, exchange, hello, private, roster, secret};

async fn refused(relay: &Relay, key: u8, hello: Hello) -> (String, String) {
    let mut stream = TcpStream::connect(relay.address).await.unwrap();
    let response = ask(&mut stream, (&secret(), &private(key)), &hello, POLL_TIMEOUT).await.unwrap();
    let Answer::Refuse(refusal) = response.0 else { panic!("{response:?}") };
    // The relay then closes the connection.
    assert_eq!(timeout(POLL_TIMEOUT, stream.read(&mut [0; 16])).await.unwrap().unwrap(), 0);
    (refusal.code().to_owned(), refusal.message)
}

#[tokio::test]
async fn non_member_with_the_secret_learns_and_changes_nothing() {
    let relay = Relay::start();
    let mut nodes = relay.three().await;
    let other_cluster = Hello { cluster_id: [0xd2; 32], ..hello(1) };
    assert_eq!(refused(&relay, 1, other_cluster).await.0, "other_cluster");
    // A foreign key, with a forged roster that lists it under an existing or a new member number.
    for number in [2, 4] {
        let own = Hello { roster: roster(9, &[number]), ..hello(number) };
        let (code, message) = refused(&relay, 77, own).await;
        assert_eq!(code, "not_a_member", "{code}: {message}");
        assert!(!message.contains("n1"), "{code}: {message}");
    }
    relay.line("does not include this node").await;
    exchange(&mut nodes, "undisturbed").await;
    // The diagnosis lists the refusals.
    let RelayReply::Diagnosis(found) = relay.operator().await.ask(RelayRequest::Diagnose).await else { panic!() };
    let refused: Vec<_> = found.refused.iter().map(|node| (node.node.as_str(), node.refused.code.as_str())).collect();
    assert_eq!(refused, [("n1", "other_cluster"), ("n2", "not_a_member"), ("n4", "not_a_member")]);
    assert_eq!(found.status.members.len(), 3);
}

#[tokio::test]
async fn replayed_or_corrupt_greeting_is_not_admitted() {
    let relay = Relay::start();
    let mut greeting = Vec::new();
    // Record the greeting without a peer.
    let _ = ask(&mut tokio::io::join(&[][..], &mut greeting), (&secret(), &private(1)), &hello(1), POLL_TIMEOUT).await;
    let mut attempts = vec![greeting.clone()];
    for bit in (4 * 8..greeting.len() * 8).step_by(11) {
        let mut damaged = greeting.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        attempts.push(damaged);
    }
    for (number, attempt) in attempts.into_iter().enumerate() {
        let mut stream = TcpStream::connect(relay.address).await.unwrap();
        stream.write_all(&attempt).await.unwrap();
        stream.shutdown().await.unwrap();
        let mut response = Vec::new();
        timeout(POLL_TIMEOUT, stream.read_to_end(&mut response)).await.unwrap().unwrap();
        // The intact replay gets the relay's half of the handshake, which is useless without the key.
        assert!(if number == 0 { response.len() < 80 } else { response.is_empty() }, "{number}: {response:?}");
    }
    relay.three().await;
    let RelayReply::Diagnosis(found) = relay.operator().await.ask(RelayRequest::Diagnose).await else { panic!() };
    assert!(found.refused.is_empty(), "{:?}", found.refused);
}

#[tokio::test]
async fn roster_is_learned_from_members_and_persists() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    assert_eq!(operator.status().await.cluster_id, None);
    let mut n1 = relay.node(1).await;
    // One member's claim about the roster is not enough to start forwarding.
    assert_eq!(operator.status().await.cluster_id, None);
    let mut n2 = relay.node(2).await;
    assert_eq!(operator.status().await.cluster_id, Some(CLUSTER));
    assert_eq!((n1.next().await, n2.next().await), (LinkEvent::PeerUp(2), LinkEvent::PeerUp(1)));
    assert_eq!(refused(&relay, 4, Hello { roster: roster(2, &[1, 2, 3, 4]), ..hello(4) }).await.0, "not_a_member");

    // A member is added, and another one removed.
    let now = roster(2, &[1, 2, 4]);
    let n3 = relay.node(3).await;
    n1.sender.send_control(&Control::Members(now.clone()));
    n2.sender.send_control(&Control::Members(now.clone()));
    relay.line("the members are n1, n2, n4").await;
    let mut n3 = n3;
    loop {
        if n3.next().await == LinkEvent::Disconnected {
            break;
        }
    }
    let mut n4 = relay.attempt(4, Hello { roster: now, ..hello(4) });
    assert_eq!(n4.next().await, LinkEvent::Connected);

    // The roster survives a restart.
    let relay = relay.restart();
    let names: Vec<String> =
        relay.operator().await.status().await.members.into_iter().map(|member| member.id).collect();
    assert_eq!(names, ["n1", "n2", "n4"]);
    assert_eq!(refused(&relay, 3, Hello { roster: Roster::default(), ..hello(3) }).await.0, "not_a_member");
}

#[tokio::test]
async fn live_connection_is_not_replaced() {
    let relay = Relay::start();
    let mut nodes = relay.three().await;
    let mut duplicate = relay.attempt(2, hello(2));
    let LinkEvent::Refused(refusal) = duplicate.next().await else { panic!("not refused") };
    assert!(refusal.message.contains("n2 already has a live connection"), "{refusal}");
    exchange(&mut nodes, "undisturbed").await;
    // Once the first disconnects, the second is admitted.
    let [n1, n2, n3] = nodes;
    drop(n2);
    loop {
        match duplicate.next().await {
            LinkEvent::Connected => break,
            LinkEvent::Refused(_) => {}
            other => panic!("{other:?}"),
        }
    }
    let mut nodes = [n1, duplicate, n3];
    exchange(&mut nodes, "the second").await;
}

#[tokio::test]
async fn dead_connection_is_replaced() {
    let relay = Relay::start();
    // Like a paused process or a dead host: the connection stays open but never responds.
    let mut dead = relay.raw(2).await;
    let mut alive = relay.attempt(2, hello(2));
    assert_eq!(alive.next().await, LinkEvent::Connected);
    relay.line("replacing the unresponsive connection").await;
    let mut rest = Vec::new();
    // The relay closes the dead connection, which has received only pings.
    let _ = timeout(POLL_TIMEOUT, dead.read_to_end(&mut rest)).await.unwrap();
    let mut n1 = relay.node(1).await;
    assert_eq!(n1.next().await, LinkEvent::PeerUp(2));
    n1.send(1, "hello");
    alive.assert_receives(0, "hello").await;
    alive.send(0, "here");
    n1.assert_receives(1, "here").await;
}

#[tokio::test]
async fn the_configuration_can_restrict_members_and_cluster() {
    let members = "RAFTBANK_RELAYD_RELAY__MEMBERS";
    let cluster = "RAFTBANK_RELAYD_RELAY__CLUSTER";
    let relay = Relay::start_with(&[(members, "n1,n2"), (cluster, &"C1".repeat(32))]);
    // Even as the first to connect.
    let (code, message) = refused(&relay, 1, Hello { cluster_id: [0xd2; 32], ..hello(1) }).await;
    assert_eq!(code, "other_cluster", "{message}");
    assert!(message.contains("relay.cluster"), "{message}");
    assert!(message.contains("d2d2"), "{message}");
    let _admitted = [relay.node(1).await, relay.node(2).await];
    // The name comes from the member list, not from the node.
    let (code, message) = refused(&relay, 3, Hello { node: "n1".into(), ..hello(3) }).await;
    assert_eq!(code, "other_members", "{message}");
    assert!(message.contains("relay.members does not list \"n3\""), "{message}");
}

#[tokio::test]
async fn a_node_changes_faults_only_once_a_quorum_has_vouched_for_it() {
    let relay = Relay::start();
    let first = relay.node(1).await;
    let loss = RelayRequest::Link(LinkCommand::Loss { percent: 100.0, for_ms: None });
    let ask = async || until("a response", async || first.sender.ask(loss.clone(), POLL_TIMEOUT).await).await;
    assert!(matches!(ask().await, RelayReply::Failed(_)));
    let _second = relay.node(2).await;
    assert!(!relay.operator().await.status().await.faults);
    assert!(matches!(ask().await, RelayReply::Link(_)));
    assert!(relay.operator().await.status().await.faults);
}
