//! Clients that are told what happens at a node, each what it wants to know.

use raftbank_api::{Interest, NodeRequest, NodeRole, WatchEvent};

use super::bank::{Bank, balance_of, credit, is_committed};
use crate::Event;

fn says(event: &WatchEvent) -> Option<(&str, &str)> {
    match event {
        WatchEvent::Message { kind, says, .. } => Some((kind, says)),
        _ => None,
    }
}

#[test]
fn who_listens_can_follow_an_election_and_nobody_else_is_told() {
    let (mut bank, old) = Bank::led(3);
    let others = [(old + 1) % 3, (old + 2) % 3];
    let listen = |bank: &mut Bank, interest| others.map(|at| bank.ask(at, NodeRequest::Watch(interest)));
    let (roles, listeners) = (listen(&mut bank, Interest::Node), listen(&mut bank, Interest::Messages));
    let [all, blocks] = [Interest::Balances, Interest::Blocks].map(|of| bank.ask(others[0], NodeRequest::Watch(of)));
    bank.isolate(old);
    bank.run_ms(3_000);
    let new = others.into_iter().position(|at| bank.nodes[at].role().1.map(|id| id.place()) == Some(at)).unwrap();
    assert!(is_committed(&bank.outcome(others[new], "more", credit("alice", 5))));

    let heard = |token| bank.events[token].iter().filter_map(says).collect::<Vec<_>>();
    let (candidate, voter) = (heard(&listeners[new]), heard(&listeners[1 - new]));
    let term = bank.nodes[others[new]].role().2;
    let place = |heard: &[(&str, &str)], wanted: &str| heard.iter().position(|(_, says)| says.starts_with(wanted));
    let asks = place(&candidate, &format!("asks for a vote in term {term}, log ends at ")).expect("it has asked");
    let appends = place(&candidate, "appends ").expect("it has led");
    assert!(asks < appends);
    assert!(place(&voter, &format!("votes for it in term {term}")).is_some(), "{voter:?}");
    assert!(candidate.iter().any(|(kind, _)| *kind == "heartbeat"));

    for (place, token) in roles.iter().enumerate() {
        let leads = |event: &WatchEvent| matches!(event, WatchEvent::Role { role: NodeRole::Leader, .. });
        assert!(
            bank.events[token].iter().all(|event| matches!(event, WatchEvent::Role { .. } | WatchEvent::Relay { .. }))
        );
        assert_eq!(bank.events[token].iter().any(leads), place == new);
    }
    let has_five = |event: &WatchEvent| matches!(event, WatchEvent::Balance { state, .. } if balance_of(state) == 5);
    assert!(bank.events[&all].iter().any(has_five));
    assert!(bank.events[&all].iter().all(|event| says(event).is_none()));
    let but_balances = bank.events[&all].iter().filter(|event| !matches!(event, WatchEvent::Balance { .. }));
    assert!(but_balances.eq(&bank.events[&blocks]));

    bank.event(others[new], Event::ApiGone { token: listeners[new] });
    let before = bank.events[&listeners[new]].len();
    bank.run_ms(1_000);
    assert_eq!(bank.events[&listeners[new]].len(), before, "it has gone");
}
