//! Clients that watch a node, each with its own interest.

use raftbank_api::{Interest, NodeQuery, NodeRequest, NodeRole, WatchEvent};

use super::cluster::{Cluster, balance_of, credit, is_committed};
use crate::Event;

fn message(event: &WatchEvent) -> Option<(&str, &str)> {
    match event {
        WatchEvent::Message { kind, says, .. } => Some((kind, says)),
        _ => None,
    }
}

#[test]
fn watchers_receive_only_the_events_that_they_asked_for() {
    let (mut cluster, old) = Cluster::with_leader(3);
    let others = [(old + 1) % 3, (old + 2) % 3];
    let watch = |cluster: &mut Cluster, interest| {
        others.map(|at| cluster.send(at, NodeRequest::from(NodeQuery::Watch(interest))))
    };
    let roles = watch(&mut cluster, Interest::Node);
    let tracers = watch(&mut cluster, Interest::Messages);
    let [all, blocks] = [Interest::Balances, Interest::Blocks]
        .map(|interest| cluster.send(others[0], NodeRequest::from(NodeQuery::Watch(interest))));
    cluster.isolate(old);
    cluster.run_ms(3_000);
    let new = others.into_iter().position(|at| cluster.node(at).role().1.map(|id| id.position()) == Some(at)).unwrap();
    assert!(is_committed(&cluster.execute(others[new], "more", credit("alice", 5))));

    let trace = |token| cluster.events[token].iter().filter_map(message).collect::<Vec<_>>();
    let candidate = trace(&tracers[new]);
    let voter = trace(&tracers[1 - new]);
    let term = cluster.node(others[new]).role().2;
    let position =
        |trace: &[(&str, &str)], expected: &str| trace.iter().position(|(_, says)| says.starts_with(expected));
    let vote_request =
        position(&candidate, &format!("asks for a vote in term {term}, log ends at ")).expect("a vote request");
    let appends = position(&candidate, "appends ").expect("an append");
    assert!(vote_request < appends);
    assert!(position(&voter, &format!("votes for it in term {term}")).is_some(), "{voter:?}");
    assert!(candidate.iter().any(|(kind, _)| *kind == "heartbeat"));

    for (index, token) in roles.iter().enumerate() {
        let leads = |event: &WatchEvent| matches!(event, WatchEvent::Role { role: NodeRole::Leader, .. });
        assert!(
            cluster.events[token]
                .iter()
                .all(|event| matches!(event, WatchEvent::Role { .. } | WatchEvent::Relay { .. }))
        );
        assert_eq!(cluster.events[token].iter().any(leads), index == new);
    }
    let has_five = |event: &WatchEvent| matches!(event, WatchEvent::Balance { state, .. } if balance_of(state) == 5);
    assert!(cluster.events[&all].iter().any(has_five));
    assert!(cluster.events[&all].iter().all(|event| message(event).is_none()));
    let without_balances = cluster.events[&all].iter().filter(|event| !matches!(event, WatchEvent::Balance { .. }));
    assert!(without_balances.eq(&cluster.events[&blocks]));

    cluster.event(others[new], Event::ClientGone { token: tracers[new] });
    let before = cluster.events[&tracers[new]].len();
    cluster.run_ms(1_000);
    assert_eq!(cluster.events[&tracers[new]].len(), before, "it has disconnected");
}
