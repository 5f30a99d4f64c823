//! Leadership transfer: the choice of successor, timeouts, and delayed TimeoutNow messages.

use super::*;
use crate::message::{Body, LogEnd};

/// A cluster in which node 0 leads and one entry is committed everywhere.
fn led(members: usize) -> Net {
    let mut net = Net::new(members);
    net.elect(0);
    net.propose(0);
    net.deliver();
    assert_eq!(net.committed(members - 1), 2);
    net
}

fn leader(net: &Net) -> Option<usize> {
    (0..net.nodes.len()).find(|node| net.role(*node) == Role::Leader)
}

fn notified(net: &Net) -> Vec<NodeId> {
    let notified = |event: &Event| if let Event::TransferStarted(to) = event { Some(*to) } else { None };
    net.events[0].iter().filter_map(notified).collect()
}

fn failed(net: &Net) -> bool {
    net.events[0].contains(&Event::TransferFailed)
}

fn refusals(net: &Net, node: usize) -> usize {
    net.events[node].iter().filter(|event| matches!(event, Event::Refused(_))).count()
}

#[test]
fn successor_takes_over_without_a_tick() {
    for members in 2..=7 {
        let mut net = led(members);
        net.step(0, Input::TransferLeadership(None));
        net.deliver();
        assert_eq!(leader(&net), Some(1), "{members} members");
        assert_eq!((net.term(1), notified(&net)), (2, vec![id(1)]));
        assert!(net.nodes[1].status().can_propose);
        assert!(!failed(&net));
        assert!((0..members).all(|node| net.nodes[node].status().leader == Some(id(1))));
    }
}

#[test]
fn transfer_refuses_proposals_and_waits_until_the_successor_is_durable() {
    let mut net = led(3);
    for node in [1, 2] {
        net.hang_disk(node);
    }
    net.propose(0);
    net.deliver();
    net.step(0, Input::TransferLeadership(None));
    net.propose(0);
    net.deliver();
    assert_eq!((net.last(0), refusals(&net, 0), notified(&net)), (3, 1, vec![]));
    assert!(!net.nodes[0].status().can_propose);
    net.free_disk(2);
    net.deliver();
    assert_eq!((leader(&net), notified(&net)), (Some(2), vec![id(2)]));
    net.free_disk(1);
    net.deliver();
    assert_eq!(net.committed(0), 4, "the record in flight, and the no-op");
}

#[test]
fn transfer_without_a_successor_fails() {
    for members in [1, 3] {
        let mut net = led(members);
        for node in 1..members {
            net.isolate(node);
        }
        net.tick(0, TIMERS.election_ticks_max - 1); // almost deposed
        let lonely = members == 1;
        net.step(0, Input::TransferLeadership(None));
        net.tick(0, 1);
        assert_eq!((failed(&net), net.role(0) == Role::Leader), (lonely, lonely), "{members} members");
    }
}

#[test]
fn transfer_times_out_and_the_leader_stays() {
    let mut net = led(3);
    net.step(0, Input::TransferLeadership(None));
    for _ in 0..TIMERS.election_ticks_max {
        assert!(!failed(&net));
        assert!(!net.nodes[0].status().can_propose);
        for node in 0..3 {
            net.step(node, Input::Tick);
        }
        net.deliver_if(|_, _, message| message.kind() != "timeout-now");
    }
    assert!(failed(&net));
    assert_eq!(notified(&net), [id(1), id(2)], "the first did not take over, so the second was tried");
    net.propose(0);
    net.deliver();
    assert_eq!((leader(&net), net.term(0), net.committed(2)), (Some(0), 1, 3));
    net.step(0, Input::TransferLeadership(None));
    net.deliver();
    assert_eq!(leader(&net), Some(1), "and it can be tried again");
}

#[test]
fn ineligible_successor_is_skipped() {
    let mut net = led(3);
    net.step(1, Input::Eligible(false));
    net.step(0, Input::TransferLeadership(None));
    net.deliver();
    assert_eq!(leader(&net), Some(0));
    net.tick_all(TIMERS.election_ticks_max / 2);
    assert_eq!((leader(&net), net.term(2)), (Some(2), 2));
}

#[test]
fn lost_timeout_now_is_resent() {
    let mut net = led(3);
    net.step(0, Input::TransferLeadership(None));
    net.in_flight.clear();
    net.tick_all(TIMERS.heartbeat_ticks);
    assert_eq!((leader(&net), notified(&net)), (Some(1), vec![id(1)]));
}

/// Three nodes, of which the second is a learner.
fn with_a_learner() -> Net {
    let members = Members { voters: vec![id(0), id(2)], learners: vec![id(1)] };
    Net::on(vec![Durable { members, ..Durable::default() }; 3], |_| {})
}

#[test]
fn silent_voter_and_learner_are_not_chosen() {
    let mut net = led(3);
    net.isolate(1);
    net.tick_all(TIMERS.election_ticks_max);
    net.step(0, Input::TransferLeadership(None));
    net.deliver();
    assert_eq!(notified(&net), [id(2)]);

    let mut net = with_a_learner();
    net.elect(0);
    net.tick_all(5);
    assert_eq!(net.last(1), 1, "it holds everything, and has no vote");
    net.step(0, Input::TransferLeadership(None));
    net.deliver();
    assert_eq!((notified(&net), leader(&net)), (vec![id(2)], Some(2)));
}

#[test]
fn learner_ignores_timeout_now() {
    let mut net = with_a_learner();
    net.elect(0);
    net.tick_all(5);
    let end = net.nodes[1].log.end();
    net.step(1, Input::Receive { from: id(0), message: Message { term: 1, body: Body::TimeoutNow(end) } });
    net.deliver();
    assert_eq!((leader(&net), net.term(0)), (Some(0), 1));
}

#[test]
fn stale_forged_or_duplicate_timeout_now_is_ignored() {
    let timeout_now = |term, end| Message { term, body: Body::TimeoutNow(end) };
    let mut net = led(3);
    let end = net.nodes[1].log.end();
    let longer = LogEnd { last_index: 9, ..end };
    // The wrong sender, term or log end.
    for (from, message) in
        [(2, timeout_now(1, end)), (0, timeout_now(0, end)), (0, timeout_now(2, end)), (0, timeout_now(1, longer))]
    {
        net.step(1, Input::Receive { from: id(from), message });
        net.deliver();
        assert_eq!((leader(&net), net.term(1)), (Some(0), 1));
    }
    // Delayed until after the log has grown.
    net.propose(0);
    net.deliver();
    net.step(1, Input::Receive { from: id(0), message: timeout_now(1, end) });
    net.deliver();
    assert_eq!((leader(&net), net.term(1)), (Some(0), 1));
    // Duplicated after the transfer, to the new leader and to a follower.
    let end = net.nodes[1].log.end();
    net.step(0, Input::TransferLeadership(None));
    net.deliver();
    for node in [1, 2] {
        net.step(node, Input::Receive { from: id(0), message: timeout_now(1, end) });
        net.deliver();
        assert_eq!((leader(&net), net.term(0)), (Some(1), 2));
    }
    // With the right term and log end, it is an ordinary transfer.
    let end = net.nodes[2].log.end();
    net.step(2, Input::Receive { from: id(1), message: timeout_now(2, end) });
    net.deliver();
    assert_eq!((leader(&net), net.term(0)), (Some(2), 3));
}

#[test]
fn transfer_vote_obeys_one_vote_per_term_and_the_election_restriction() {
    let ask = |term, end| Message { term, body: Body::TransferVote(end) };
    let mut net = led(5);
    net.in_flight.clear();
    let end = net.nodes[1].log.end();
    let behind = LogEnd { last_index: end.last_index - 1, ..end };
    let votes = |net: &mut Net, from: usize, message: Message| {
        net.step(4, Input::Receive { from: id(from), message });
        let granted = net.in_flight.iter().any(|(_, to, message)| *to == id(from) && message.kind() == "vote-granted");
        net.in_flight.clear();
        granted
    };
    assert!(!votes(&mut net, 1, ask(7, behind)));
    assert!(votes(&mut net, 2, ask(7, end)));
    assert!(!votes(&mut net, 3, ask(7, end)), "one vote in a term");
    assert!(votes(&mut net, 2, ask(7, end)), "the same one again");
    assert!(!votes(&mut net, 3, ask(6, end)), "an older term");
}

#[test]
fn successor_that_loses_falls_back_to_ordinary_elections() {
    let mut net = led(3);
    net.step(0, Input::TransferLeadership(None));
    net.deliver_if(|_, _, message| message.kind() != "transfer-vote"); // as if no peer supported it
    assert_eq!((net.role(1), net.term(1)), (Role::Candidate, 2));
    for _ in 0..3 * TIMERS.election_ticks_max {
        for node in 0..3 {
            net.step(node, Input::Tick);
        }
        net.deliver_if(|_, _, message| message.kind() != "transfer-vote");
    }
    let leader = leader(&net).expect("an ordinary election");
    assert!(net.term(leader) >= 2);
    net.propose(leader);
    net.deliver();
    assert!((0..3).all(|node| net.committed(node) == net.last(leader)));
}

#[test]
fn pending_reads_are_refused_after_a_transfer() {
    let mut net = led(3);
    net.step(0, Input::ReadBarrier(5));
    net.step(0, Input::TransferLeadership(None));
    net.deliver_if(|_, to, message| to != id(0) || message.kind() != "append-reply");
    assert_eq!(leader(&net), Some(1));
    assert!(net.events[0].contains(&Event::ReadRefused(5)));
}

#[test]
fn follower_ignores_a_transfer_request() {
    let mut net = led(3);
    net.step(1, Input::TransferLeadership(None));
    net.deliver();
    assert_eq!((leader(&net), net.term(1)), (Some(0), 1));
    assert!(!net.events[1].contains(&Event::TransferFailed));
}

#[test]
fn only_the_requested_target_takes_over() {
    for target in [1, 2, 4] {
        let mut net = led(5);
        net.step(0, Input::TransferLeadership(Some(id(target))));
        net.deliver();
        assert_eq!((leader(&net), net.term(0), notified(&net)), (Some(target), 2, vec![id(target)]));
    }
    // The target lags, and the others are caught up.
    let mut net = led(3);
    net.hang_disk(2);
    net.propose(0);
    net.deliver();
    net.step(0, Input::TransferLeadership(Some(id(2))));
    net.deliver();
    assert_eq!((leader(&net), notified(&net)), (Some(0), vec![]));
    net.free_disk(2);
    net.deliver();
    assert_eq!((leader(&net), notified(&net)), (Some(2), vec![id(2)]));
}

#[test]
fn leader_stays_if_the_target_does_not_take_over() {
    let mut net = led(3);
    net.step(1, Input::Eligible(false));
    net.step(0, Input::TransferLeadership(Some(id(1))));
    for _ in 0..TIMERS.election_ticks_max {
        assert!(!failed(&net));
        assert!(!net.nodes[0].status().can_propose);
        net.tick_all(1);
    }
    assert!(failed(&net));
    assert_eq!(notified(&net), [id(1)], "no other voter is tried");
    net.propose(0);
    net.deliver();
    assert_eq!((leader(&net), net.term(2), net.committed(2)), (Some(0), 1, 3));
}

#[test]
fn transfer_to_an_ineligible_target_fails_at_once() {
    // An unreachable voter, a learner, a non-member, and the leader itself.
    let mut silent = led(3);
    silent.isolate(1);
    silent.tick_all(TIMERS.election_ticks_max);
    let mut learner = with_a_learner();
    learner.elect(0);
    learner.tick_all(5);
    for (mut net, target) in [(silent, 1), (learner, 1), (led(3), 6), (led(3), 0)] {
        let term = net.term(0);
        net.step(0, Input::TransferLeadership(Some(id(target))));
        assert!(failed(&net), "{target}");
        assert!(net.nodes[0].status().can_propose, "{target}");
        net.deliver();
        assert_eq!((leader(&net), net.term(0), notified(&net)), (Some(0), term, vec![]));
    }
}

#[test]
fn second_request_does_not_affect_a_transfer_in_progress() {
    let mut net = led(3);
    net.step(0, Input::TransferLeadership(Some(id(2))));
    net.step(0, Input::TransferLeadership(Some(id(1))));
    net.step(0, Input::TransferLeadership(None));
    net.deliver();
    assert_eq!((leader(&net), notified(&net)), (Some(2), vec![id(2)]));
}
