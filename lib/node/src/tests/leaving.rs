//! How a node stops, and how a leader hands over before it does.

use raftbank_consensus::Input;

use super::*;
use crate::fuzzing::linked;

/// A bank with accounts, a leader and the two that follow it.
fn three() -> (Bank, usize, [usize; 2]) {
    let (bank, leader) = Bank::led(3);
    (bank, leader, [(leader + 1) % 3, (leader + 2) % 3])
}

fn stopped(bank: &Bank, id: usize) -> bool {
    match &bank.stops[id] {
        Some((code, reason)) => {
            assert_eq!((*code, reason.as_str()), (0, "stopped on request"));
            true
        }
        None => false,
    }
}

/// Lets time pass tick by tick until a node has stopped; returns the milliseconds.
fn until_stopped(bank: &mut Bank, id: usize) -> u64 {
    for ms in (0..=2_000).step_by(10) {
        if stopped(bank, id) {
            return ms;
        }
        bank.run_ms(10);
    }
    panic!("it never stopped")
}

fn leads(bank: &Bank) -> Option<usize> {
    (0..bank.nodes.len()).find(|id| {
        bank.stops[*id].is_none() && bank.nodes[*id].role().0 == Role::Leader && bank.nodes[*id].has_leader()
    })
}

#[test]
fn a_leader_that_stops_under_load_loses_nothing_and_is_succeeded_within_a_few_ticks() {
    for members in [3, 5, 7] {
        let (mut bank, old) = Bank::led(members);
        let (mut asked, mut number) = (Vec::new(), 0);
        let mut write = |bank: &mut Bank, at: usize| {
            number += 1;
            let token = bank.write(at, &format!("w{number}"), credit("alice", 1));
            asked.push((at, token));
        };
        // A slow disk everywhere, so that there is always a block in flight and more behind it.
        bank.hold(0..members);
        let (mut ticks, mut new) = (0, None);
        for round in 0..60 {
            if round == 20 {
                (0..10).for_each(|_| write(&mut bank, old));
                bank.event(old, Event::Shutdown);
            }
            (0..members).filter(|at| round < 20 || *at != old).for_each(|at| write(&mut bank, at));
            bank.sync();
            bank.run_ms(10);
            if round >= 20 && new.is_none() {
                (ticks, new) = (ticks + 1, leads(&bank).filter(|leader| *leader != old));
            }
        }
        assert!(new.is_some() && ticks < 15, "{members} members: an election takes 15 ticks at least, this {ticks}");
        assert!(stopped(&bank, old));
        assert_eq!(bank.successors[old], [NodeId::at(new.unwrap())]);
        bank.free(0..members);
        bank.run_ms(1_000);
        for (at, token) in &asked {
            assert!(is_committed(&bank.replies[*at][token]), "{:?}", bank.replies[*at].get(token));
        }
        let state = bank.nodes[new.unwrap()].state();
        assert_eq!(state.balance(&account("alice")), Some(asked.len() as i128), "each once");
    }
}

#[test]
fn reads_that_wait_at_a_leader_that_stops_are_answered() {
    let (mut bank, leader, followers) = three();
    // Nobody confirms the round: the answers to it are lost.
    followers.iter().for_each(|id| _ = bank.cut.insert((*id, leader)));
    let own = bank.ask(leader, balance("alice"));
    let others = bank.ask(followers[0], balance("alice"));
    bank.event(leader, Event::Shutdown);
    bank.cut.clear();
    until_stopped(&mut bank, leader);
    bank.run_ms(500);
    for (at, token) in [(leader, own), (followers[0], others)] {
        let reply = bank.replies[at].get(&token);
        let Some(NodeReply::Balance(BalanceReply { state, .. })) = reply else { panic!("{reply:?}") };
        assert_eq!(balance_of(state), 0);
    }
}

#[test]
fn an_idle_leader_hands_over_and_an_idle_follower_stops_at_once() {
    let (mut bank, leader, [follower, other]) = three();
    bank.event(follower, Event::Shutdown);
    assert!(stopped(&bank, follower), "nobody waits for it");
    bank.run_ms(100);
    bank.event(leader, Event::Shutdown);
    assert!(!stopped(&bank, leader), "it waits for its successor");
    assert!(until_stopped(&mut bank, leader) <= 50);
    assert_eq!(bank.successors[leader], [NodeId::at(other)]);
}

#[test]
fn a_follower_that_stops_sees_its_clients_requests_through() {
    let (mut bank, leader, [follower, other]) = three();
    bank.hold([leader, other]);
    let token = bank.write(follower, "x", credit("alice", 5));
    bank.event(follower, Event::Shutdown);
    bank.run_ms(500);
    assert!(!stopped(&bank, follower) && !bank.replies[follower].contains_key(&token));
    let late = bank.write(follower, "y", credit("alice", 5));
    bank.run_ms(10);
    let reply = &bank.replies[follower][&late];
    assert!(
        matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, code, .. }) if code == "stopping")
    );
    bank.free([leader, other]);
    assert!(is_committed(&bank.replies[follower][&token]));
    assert!(until_stopped(&mut bank, follower) <= 10);
    assert_eq!(bank.balance_at(leader, "alice"), Some(5), "the late one was not executed");
}

#[test]
fn what_was_handed_on_is_never_called_not_executed_and_a_stop_takes_two_seconds_at_most() {
    let (mut bank, leader, [follower, other]) = three();
    // The leader takes the request, and nothing is ever durable.
    bank.hold([leader, other, follower]);
    let forwarded = bank.write(follower, "x", credit("alice", 5));
    let own = bank.write(leader, "y", credit("alice", 5));
    let queued = bank.write(leader, "z", credit("alice", 5));
    [leader, follower].into_iter().for_each(|id| bank.event(id, Event::Shutdown));
    bank.run_ms(1_990);
    assert!(!stopped(&bank, leader) && !stopped(&bank, follower));
    bank.run_ms(10);
    assert!(stopped(&bank, leader) && stopped(&bank, follower));
    let kind = |at: usize, token: u64| match &bank.replies[at][&token] {
        NodeReply::Failed(ApiError { kind, .. }) => *kind,
        other => panic!("{other:?}"),
    };
    assert_eq!(kind(follower, forwarded), FailKind::Unknown);
    // The first in the queue of the leader is the block in flight; what waits behind it is in no log.
    assert_eq!(kind(leader, queued), FailKind::NotExecuted);
    assert_eq!(kind(leader, own), FailKind::NotExecuted);
    assert!(bank.written.iter().flatten().flat_map(|block| &block.entries).all(|entry| {
        let id = entry.request.id.as_str();
        id != "y" && id != "z"
    }));
}

#[test]
fn without_a_majority_or_alone_it_stops_at_once() {
    let mut bank = Bank::new(1);
    bank.run_ms(1_000);
    bank.event(0, Event::Shutdown);
    assert!(stopped(&bank, 0));

    let (mut bank, leader, followers) = three();
    for follower in followers {
        bank.event(leader, Event::Link(LinkChange::Down(NodeId::at(follower))));
    }
    bank.event(leader, Event::Shutdown);
    assert!(stopped(&bank, leader));

    let (mut bank, leader, [follower, _]) = three();
    bank.event(follower, Event::Link(linked(false)));
    let token = bank.write(follower, "x", credit("alice", 5));
    bank.event(follower, Event::Shutdown);
    assert!(stopped(&bank, follower));
    assert!(matches!(bank.replies[follower][&token], NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })));
    assert_eq!(leads(&bank), Some(leader));
}

#[test]
fn a_leader_whose_successor_does_not_take_over_leaves_nevertheless() {
    let (mut bank, leader, followers) = three();
    followers.iter().for_each(|id| bank.nodes[*id].inputs.push_back(Input::Eligible(false)));
    bank.run_ms(10);
    bank.event(leader, Event::Shutdown);
    let ms = until_stopped(&mut bank, leader);
    assert!(ms <= 2_000, "{ms}");
    assert_eq!(bank.successors[leader].len(), 2, "both were told");
}

#[test]
fn all_stop_together() {
    let (mut bank, ..) = three();
    (0..3).for_each(|id| bank.event(id, Event::Shutdown));
    (0..3).for_each(|id| assert!(until_stopped(&mut bank, id) <= 2_000));
}
