//! Inquiries: whether a node has met a member, asked of a relay or of the nodes themselves.

use std::time::Duration;

use raftbank_tests::wait::{POLL_TIMEOUT, until};
use raftbank_wire::admission::Secret;
use raftbank_wire::control::Control;
use raftbank_wire::inquiry::{Inquiry, Verdict};
use raftbank_wire::link::LinkConfig;
use raftbank_wire::paths::Paths;
use tokio::net::TcpListener;

use super::fixture::{CLUSTER, Relay, hello, private, roster, secret};

fn about(number: u8) -> Inquiry {
    let member = roster(1, &[number.into()]).members.remove(0);
    Inquiry { cluster_id: CLUSTER, member, key: private(number), secret: secret(), software: "test/1".to_owned() }
}

fn is_refused(verdict: &Verdict, word: &str) -> bool {
    matches!(verdict, Verdict::Refused(reason) if reason.message.contains(word))
}

#[tokio::test]
async fn relay_repeats_a_report_without_a_quorum_and_after_the_reporter_has_left() {
    let relay = Relay::start();
    let address = relay.address.to_string();
    let n2 = relay.node(2).await;
    assert_eq!(about(1).ask(&address).await, Verdict::Unknown);
    assert!(is_refused(&about(2).ask(&address).await, "live connection"));
    assert_eq!(relay.operator().await.status().await.cluster_id, None, "an inquiry counted towards the quorum");

    n2.sender.send_control(&Control::Known(vec![1]));
    let known = Verdict::KnownBy("n2".to_owned());
    until("the report", async || (about(1).ask(&address).await == known).then_some(())).await;
    drop(n2);
    relay.line("n2 disconnected").await;
    assert_eq!(about(1).ask(&address).await, known);
    assert_eq!(about(3).ask(&address).await, Verdict::Unknown);
    assert_eq!(Inquiry { cluster_id: [9; 32], ..about(1) }.ask(&address).await, Verdict::Unknown);
}

#[tokio::test]
async fn relay_answers_only_the_holder_of_a_members_key() {
    let relay = Relay::start();
    let address = relay.address.to_string();
    let _nodes = [relay.node(2).await, relay.node(3).await];
    assert!(is_refused(&Inquiry { key: private(9), ..about(1) }.ask(&address).await, "not in the member list"));
    assert!(is_refused(&about(4).ask(&address).await, "not in the member list"));
    assert!(is_refused(&Inquiry { secret: Secret::new([9; 32]), ..about(1) }.ask(&address).await, "secret"));
}

#[tokio::test]
async fn node_answers_a_stand_in_for_its_relay() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap().into_std().unwrap();
    let link = LinkConfig::new(listener.local_addr().unwrap().to_string(), secret(), vec![private(3)]);
    let (paths, _events) = Paths::spawn(vec![link], hello(3));
    paths.set_known(vec![1]);
    let listen = async |number, limit| {
        about(number).listen(TcpListener::from_std(listener.try_clone().unwrap()).unwrap(), limit).await
    };
    assert_eq!(listen(1, POLL_TIMEOUT).await, Verdict::KnownBy("n3".to_owned()));
    assert_eq!(listen(2, Duration::from_millis(300)).await, Verdict::Unknown);
}
