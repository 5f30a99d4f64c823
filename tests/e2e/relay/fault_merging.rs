//! A fault command at one relay is not undone by a command about another kind of fault at a second relay. The tests
//! play the nodes, which carry the second relay's faults.

use raftbank_api::{LinkCommand, RelayReply, RelayRequest};
use raftbank_tests::wait::until;
use raftbank_wire::admission::Hello;
use raftbank_wire::control::Control;
use raftbank_wire::faults::{Elsewhere, Fault, FaultKind, Faults};
use raftbank_wire::link::LinkEvent;

use super::fixture::{Node, Relay, hello};

fn faults(version: u64, kinds: &[FaultKind]) -> Faults {
    Faults { version, set: kinds.iter().map(|kind| Fault { kind: kind.clone(), ends_in_ms: None }).collect() }
}

fn partition() -> FaultKind {
    FaultKind::Partition(vec![vec!["n1".into()], vec!["n2".into(), "n3".into()]])
}

/// The next faults above this version that the relay announces.
async fn announced(node: &mut Node, above: u64) -> Faults {
    loop {
        if let LinkEvent::Faults(faults) = node.next().await
            && faults.version > above
        {
            return faults;
        }
    }
}

#[tokio::test]
async fn command_at_a_restarted_relay_keeps_the_faults_that_it_missed() {
    let relay = Relay::start();
    drop(relay.three().await);
    let relay = relay.restart();
    let operator = relay.operator().await;
    let before = faults(5, &[partition(), FaultKind::Cut { from: "n1".into(), to: "n2".into() }]);
    let nodes = async {
        relay.line("links: cut []").await;
        let mut nodes = [1, 2].map(|number| relay.attempt(number, Hello { faults: before.clone(), ..hello(number) }));
        (announced(&mut nodes[0], 5).await, nodes)
    };
    let ((), (after, _nodes)) = tokio::join!(operator.link(LinkCommand::Clear), nodes);
    assert_eq!(after, faults(after.version, &[partition()]));
}

#[tokio::test]
async fn command_merges_with_a_concurrent_one_and_yields_to_a_later_one() {
    let relay = Relay::start();
    let operator = relay.operator().await;
    let mut nodes = relay.three().await;
    let other_relay_has = |nodes: &[Node; 3], faults: &Faults| {
        for node in nodes {
            node.sender.send_control(&Control::Faults(faults.clone()));
            let other = Elsewhere { address: "r2:1".to_owned(), version: Some(faults.version) };
            node.sender.send_control(&Control::Elsewhere(vec![other]));
        }
    };
    operator.link(LinkCommand::Loss { percent: 5.0, for_ms: None }).await;
    let version = announced(&mut nodes[0], 0).await.version + 1;
    other_relay_has(&nodes, &faults(version, &[partition()]));
    let merged = announced(&mut nodes[0], version).await;
    assert_eq!(merged, faults(merged.version, &[partition(), FaultKind::Loss(5.0)]));

    other_relay_has(&nodes, &merged);
    other_relay_has(&nodes, &faults(merged.version + 1, &[]));
    announced(&mut nodes[0], merged.version).await;
    let reply = operator.ask(RelayRequest::Link(LinkCommand::Show)).await;
    assert!(matches!(&reply, RelayReply::Link(link) if link.loss_percent == 0.0), "{reply:?}");
}

#[tokio::test]
async fn relay_without_a_quorum_shows_a_command_without_spreading_it() {
    let relay = Relay::start();
    let node = relay.node(1).await;
    relay.operator().await.link(LinkCommand::Loss { percent: 5.0, for_ms: None }).await;
    assert_eq!(until("the faults", async || node.sender.faults()).await, faults(0, &[FaultKind::Loss(5.0)]));
}
