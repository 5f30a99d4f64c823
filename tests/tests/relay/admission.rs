//! Who may connect: the members of one bank who know the secret, each of them once.

use raftbank_api::{RelayReply, RelayRequest};
use raftbank_tests::wait::POLL_TIMEOUT;
use raftbank_wire::admission::{Answer, Hello, Roster, ask};
use raftbank_wire::control::Control;
use raftbank_wire::link::LinkEvent;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::fixture::{CLUSTER, Relay, exchange, hello, private, roster, secret};

async fn refused(relay: &Relay, key: u8, hello: Hello) -> (String, String) {
    let mut stream = TcpStream::connect(relay.address).await.unwrap();
    let answer = ask(&mut stream, (&secret(), &private(key)), &hello, POLL_TIMEOUT).await.unwrap();
    let Answer::Refuse { code, message } = answer.0 else { panic!("{answer:?}") };
    // And nothing more: the connection is closed.
    assert_eq!(timeout(POLL_TIMEOUT, stream.read(&mut [0; 16])).await.unwrap().unwrap(), 0);
    (code, message)
}

#[tokio::test]
async fn who_knows_the_secret_and_is_no_member_learns_and_changes_nothing() {
    let relay = Relay::start();
    let mut nodes = relay.three().await;
    let other_bank = Hello { cluster_id: [0xd2; 32], ..hello(1) };
    assert_eq!(refused(&relay, 1, other_bank).await.0, "other_cluster");
    // A key of its own, under a number that there is, with a list that says so.
    for number in [2, 4] {
        let own = Hello { roster: roster(9, &[number]), ..hello(number) };
        let (code, message) = refused(&relay, 77, own).await;
        assert!(code == "not_a_member" && !message.contains("n1"), "{code}: {message}");
    }
    relay.line("does not include this node").await;
    exchange(&mut nodes, "undisturbed").await;
    // And the operator is told.
    let RelayReply::Diagnosis(found) = relay.operator().await.ask(RelayRequest::Diagnose).await else { panic!() };
    let refused: Vec<_> = found.refused.iter().map(|node| (node.node.as_str(), node.refused.code.as_str())).collect();
    assert_eq!(refused, [("n1", "other_cluster"), ("n2", "not_a_member"), ("n4", "not_a_member")]);
    assert_eq!(found.status.members.len(), 3);
}

#[tokio::test]
async fn a_greeting_that_is_repeated_or_damaged_opens_nothing() {
    let relay = Relay::start();
    let mut greeting = Vec::new();
    // Nobody answers.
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
        let mut answer = Vec::new();
        timeout(POLL_TIMEOUT, stream.read_to_end(&mut answer)).await.unwrap().unwrap();
        // What is whole gets the relay's half of the handshake, which nobody else can use.
        assert!(if number == 0 { answer.len() < 80 } else { answer.is_empty() }, "{number}: {answer:?}");
    }
    relay.three().await;
    let RelayReply::Diagnosis(found) = relay.operator().await.ask(RelayRequest::Diagnose).await else { panic!() };
    assert!(found.refused.is_empty(), "{:?}", found.refused);
}

#[tokio::test]
async fn the_list_of_members_comes_from_the_members_and_stays() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    assert_eq!(operator.status().await.cluster_id, None);
    let mut n1 = relay.node(1).await;
    // Nobody carries anything for one member that says who else there is.
    assert_eq!(operator.status().await.cluster_id, None);
    let mut n2 = relay.node(2).await;
    assert_eq!(operator.status().await.cluster_id, Some(CLUSTER));
    assert_eq!((n1.next().await, n2.next().await), (LinkEvent::PeerUp(2), LinkEvent::PeerUp(1)));
    assert_eq!(refused(&relay, 4, Hello { roster: roster(2, &[1, 2, 3, 4]), ..hello(4) }).await.0, "not_a_member");

    // A member is added, and another one removed.
    let now = roster(2, &[1, 2, 4]);
    let n3 = relay.node(3).await;
    n1.sender.tell(&Control::Members(now.clone()));
    n2.sender.tell(&Control::Members(now.clone()));
    relay.line("the members are n1, n2, n4").await;
    let mut n3 = n3;
    loop {
        if n3.next().await == LinkEvent::Disconnected {
            break;
        }
    }
    let mut n4 = relay.attempt(4, Hello { roster: now, ..hello(4) });
    assert_eq!(n4.next().await, LinkEvent::Connected);

    // It is known after a restart.
    let relay = relay.restart();
    let names: Vec<String> =
        relay.operator().await.status().await.members.into_iter().map(|member| member.id).collect();
    assert_eq!(names, ["n1", "n2", "n4"]);
    assert_eq!(refused(&relay, 3, Hello { roster: Roster::default(), ..hello(3) }).await.0, "not_a_member");
}

#[tokio::test]
async fn a_node_that_is_alive_is_not_replaced() {
    let relay = Relay::start();
    let mut nodes = relay.three().await;
    let mut double = relay.attempt(2, hello(2));
    let LinkEvent::Refused(message) = double.next().await else { panic!("not refused") };
    assert!(message.contains("n2 already has a live connection"), "{message}");
    exchange(&mut nodes, "undisturbed").await;
    // Once the first disconnected, the second is let in.
    let [n1, n2, n3] = nodes;
    drop(n2);
    loop {
        match double.next().await {
            LinkEvent::Connected => break,
            LinkEvent::Refused(_) => {}
            other => panic!("{other:?}"),
        }
    }
    let mut nodes = [n1, double, n3];
    exchange(&mut nodes, "the second").await;
}

#[tokio::test]
async fn a_dead_connection_gives_way() {
    let relay = Relay::start();
    // Its process is stopped, its host is gone: the connection is open and nobody answers.
    let mut dead = relay.raw(2).await;
    let mut alive = relay.attempt(2, hello(2));
    assert_eq!(alive.next().await, LinkEvent::Connected);
    relay.line("replacing the unresponsive connection").await;
    let mut rest = Vec::new();
    // The dead one's connection is closed; what it was sent before are the relay's pings.
    let _ = timeout(POLL_TIMEOUT, dead.read_to_end(&mut rest)).await.unwrap();
    let mut n1 = relay.node(1).await;
    assert_eq!(n1.next().await, LinkEvent::PeerUp(2));
    n1.send(1, "hello");
    alive.hears(0, "hello").await;
    alive.send(0, "here");
    n1.hears(1, "here").await;
}

#[tokio::test]
async fn the_configuration_can_restrict_members_and_cluster() {
    let (members, cluster) = ("RAFTBANK_RELAYD_RELAY__MEMBERS", "RAFTBANK_RELAYD_RELAY__CLUSTER");
    let relay = Relay::start_with(&[(members, "n1,n2"), (cluster, &"C1".repeat(32))]);
    // Even as the first to connect.
    let (code, message) = refused(&relay, 1, Hello { cluster_id: [0xd2; 32], ..hello(1) }).await;
    assert!(code == "other_cluster" && message.contains("relay.cluster") && message.contains("d2d2"), "{message}");
    let _admitted = [relay.node(1).await, relay.node(2).await];
    // The name comes from the member list, not from the node.
    let (code, message) = refused(&relay, 3, Hello { node: "n1".into(), ..hello(3) }).await;
    assert!(code == "other_members" && message.contains("relay.members does not list \"n3\""), "{message}");
}
