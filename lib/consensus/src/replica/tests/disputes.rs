//! Followers whose result differs from the leader's.

use super::*;

/// The leader proposes record 2, and these followers dispute it.
fn disputed_by(followers: &[usize]) -> Net {
    let mut net = Net::new(3);
    net.elect(0);
    net.rejects.extend(followers.iter().map(|node| (*node, 2)));
    net.propose(0);
    net.deliver_if(|_, to, _| to == id(0) || followers.contains(&to.position()));
    net
}

#[test]
fn disputed_record_is_truncated_and_not_acknowledged() {
    let mut net = disputed_by(&[1]);
    net.isolate(2);
    for _ in 0..30 {
        net.tick(0, 1);
        net.tick(1, 1);
    }
    assert_eq!((net.role(0), net.committed(0)), (Role::Leader, 1), "heartbeats are still answered");
    assert_eq!(net.last(1), 1);
    assert!(!net.events[0].contains(&Event::Contradicted(2)), "one of three is no quorum");
}

#[test]
fn disputed_record_is_accepted_once_committed() {
    let mut net = disputed_by(&[1]);
    net.tick_all(30);
    assert_eq!([0, 1, 2].map(|node| net.committed(node)), [2, 2, 2]);
    assert_eq!((net.role(0), net.term(0)), (Role::Leader, 1));
}

#[test]
fn record_that_fails_the_check_is_not_committed_locally() {
    let mut net = Net::new(3);
    net.elect(0);
    net.isolate(1);
    net.propose(0);
    net.deliver();
    assert_eq!((net.committed(0), net.last(1)), (2, 1));
    net.cut.clear();
    net.rejects = vec![(1, 2); 100];
    net.tick_all(20);
    assert!(net.rejects.len() < 100, "the record has arrived");
    assert_eq!((net.last(1), net.committed(1)), (1, 1));
    net.rejects.clear();
    net.tick_all(20);
    assert_eq!(net.committed(1), 2);
}

#[test]
fn disputing_quorum_is_reported_and_can_elect_a_new_leader() {
    let mut net = disputed_by(&[1, 2]);
    net.tick_all(10);
    assert_eq!(net.events[0].iter().filter(|event| **event == Event::Contradicted(2)).count(), 1);
    assert_eq!([0, 1, 2].map(|node| net.committed(node)), [1, 1, 1]);
    net.isolate(0); // the leader stops because its state is corrupt
    net.elect_next(1);
    net.propose(1);
    net.deliver();
    assert_eq!((net.committed(1), net.committed(2)), (3, 3));
    net.cut.clear();
    net.tick_all(10);
    assert_eq!(net.committed(0), 3, "the contradicted record is replaced");
}

#[test]
fn dispute_never_truncates_a_durable_record() {
    let mut net = Net::new(3);
    net.elect(0);
    net.cut = vec![(id(1), id(0)), (id(2), id(0))]; // the acknowledgements do not arrive
    net.propose(0);
    net.deliver();
    assert_eq!((net.last(1), net.committed(1)), (2, 1));
    net.step(1, Input::Dispute(2));
    assert_eq!(net.last(1), 2);
}

/// The first leader sends an invalid record to one follower, and a valid one with the same index and term to the other.
fn next_leader_commits_despite_an_equivocation(protocol: Protocol) {
    let mut net = Net::on(vec![Durable::default(); 3], |config| config.protocol = protocol);
    net.elect(0);
    net.propose(0);
    for (_, to, message) in &mut net.in_flight {
        if let crate::message::Body::Append(append) = &mut message.body
            && *to == id(1)
        {
            append.records[0].entry = Some(Entry::from(b"invalid".to_vec()));
        }
    }
    net.rejects.push((1, 2));
    net.deliver_if(|from, _, _| from == id(0));
    assert_eq!([net.last(1), net.last(2)], [1, 2]);
    net.isolate(0);
    net.elect_next(2);
    net.tick(2, 5);
    assert_eq!(net.nodes[1].status().disputes, None, "the first leader could join this dispute, and stop the next");
    assert_eq!([net.committed(1), net.committed(2)], [3, 3]);
}

#[test]
fn dispute_does_not_extend_to_other_bytes_under_raft() {
    next_leader_commits_despite_an_equivocation(Protocol::Raft);
}

#[test]
fn dispute_does_not_extend_to_other_bytes_under_paxos() {
    next_leader_commits_despite_an_equivocation(Protocol::Paxos);
}
