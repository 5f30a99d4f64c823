//! Membership changes (Raft thesis, chapter 4).

use super::*;
use crate::message::{Append, Body};

fn list(voters: &[usize], learners: &[usize]) -> Members {
    let ids = |of: &[usize]| of.iter().copied().map(id).collect();
    Members { voters: ids(voters), learners: ids(learners) }
}

/// A cluster of `nodes` replicas with this initial configuration.
fn net(nodes: usize, members: &Members) -> Net {
    Net::on(vec![Durable { members: members.clone(), ..Durable::default() }; nodes], |_| {})
}

impl Net {
    fn change(&mut self, node: usize, members: Members) {
        let Status { term, last_index, .. } = self.nodes[node].status();
        let entry = Entry::from(vec![9]);
        self.step(node, Input::Propose { term, last_index, entry, members: Some(Box::new(members)) });
        self.deliver();
    }

    fn voters(&self, node: usize) -> Vec<usize> {
        self.nodes[node].configs.current().voters.iter().map(|id| id.position()).collect()
    }
}

#[test]
fn learner_replicates_but_does_not_count_for_quorum() {
    let mut net = net(4, &list(&[0, 1, 2], &[3]));
    net.elect(0);
    net.propose(0);
    net.deliver();
    assert_eq!((net.committed(0), net.last(3)), (2, 2));
    // The learner must not make up a quorum.
    net.isolate(1);
    net.isolate(2);
    net.propose(0);
    net.deliver();
    assert_eq!((net.last(3), net.committed(0)), (3, 2), "it holds the record, and that commits nothing");
    net.tick_all(2 * TIMERS.election_ticks_max);
    assert_ne!(net.role(0), Role::Leader, "nor does it satisfy check-quorum");
    assert_eq!((net.role(3), net.term(3)), (Role::Follower, 1), "and it does not campaign");
}

#[test]
fn disputes_of_learners_do_not_stop_the_leader() {
    for (voters, disputing) in [(&[0][..], &[3][..]), (&[0, 1, 2], &[1, 3])] {
        let mut net = net(4, &list(voters, &[3]));
        net.elect(0);
        net.hang_disk(0); // so that the record arrives before it is committed
        net.rejects.extend(disputing.iter().map(|node| (*node, 2)));
        net.propose(0);
        net.deliver();
        assert_eq!(net.nodes[3].status().disputes, Some(2));
        net.free_disk(0);
        net.tick_all(10);
        assert!(!net.events[0].contains(&Event::Contradicted(2)), "voters {voters:?}");
        assert_eq!(net.committed(0), 2);
    }
}

#[test]
fn promoted_learner_counts_for_quorum() {
    let mut net = net(4, &list(&[0, 1, 2], &[3]));
    net.elect(0);
    net.change(0, list(&[0, 1, 2, 3], &[]));
    net.tick_all(5);
    assert_eq!((0..4).map(|node| net.voters(node).len()).collect::<Vec<_>>(), [4; 4]);
    // Now three of four are needed.
    net.isolate(1);
    net.propose(0);
    net.deliver();
    assert_eq!(net.committed(0), 3);
    net.isolate(2);
    net.propose(0);
    net.deliver();
    assert_eq!(net.committed(0), 3);
}

#[test]
fn configuration_applies_on_append_and_reverts_on_truncation() {
    let mut net = net(3, &list(&[0, 1, 2], &[]));
    net.elect(0);
    net.isolate(0);
    net.change(0, list(&[0, 1], &[]));
    assert_eq!((net.voters(0), net.committed(0)), (vec![0, 1], 1));
    net.elect_next(1);
    net.cut.clear();
    net.tick_all(TIMERS.election_ticks_max);
    assert_eq!((net.voters(0), net.committed(0)), (vec![0, 1, 2], 2), "the record was replaced");
}

#[test]
fn change_waits_for_the_noop_and_the_previous_change() {
    let mut net = net(4, &list(&[0, 1, 2], &[]));
    let refused = |net: &Net| net.events[0].iter().filter(|event| matches!(event, Event::Refused(_))).count();
    // Node 0 leads, but its no-op is not delivered.
    for _ in 0..2 * TIMERS.election_ticks_max {
        net.step(0, Input::Tick);
        net.deliver_if(|_, _, message| message.records().is_empty());
    }
    assert_eq!((net.role(0), net.last(0), net.committed(0)), (Role::Leader, 1, 0));
    net.change(0, list(&[0, 1, 2, 3], &[]));
    assert_eq!((refused(&net), net.last(0)), (1, 1), "the no-op is not committed");
    net.tick_all(5);
    assert_eq!(net.committed(0), 1);
    net.isolate(0);
    net.change(0, list(&[0, 1, 2, 3], &[]));
    net.change(0, list(&[0, 1, 2], &[]));
    assert_eq!((refused(&net), net.voters(0).len()), (2, 4), "the first change is not committed");
}

#[test]
fn removed_leader_commits_its_removal_and_transfers_leadership() {
    let mut net = net(3, &list(&[0, 1, 2], &[]));
    net.elect(0);
    net.tick_all(5);
    net.change(0, list(&[1, 2], &[]));
    let committed = net.last(0);
    net.tick_all(2);
    assert!(net.committed(1) >= committed, "without its own copy");
    assert!(net.events[0].iter().any(|event| matches!(event, Event::TransferStarted(_))));
    let next = [1, 2].into_iter().find(|node| net.role(*node) == Role::Leader).expect("at once");
    let term = net.term(next);
    // The removed node never deposes the new leader.
    net.tick_all(5 * TIMERS.election_ticks_max);
    assert_eq!((net.role(next), net.term(next)), (Role::Leader, term));
    assert_ne!(net.role(0), Role::Leader);
    assert!(net.nodes[next].peers.len() == 1, "and gets no records");
}

#[test]
fn cluster_shrinks_to_one_voter_and_grows_again() {
    let mut net = net(2, &list(&[0, 1], &[]));
    net.elect(0);
    net.tick_all(5);
    net.change(0, list(&[0], &[]));
    assert_eq!(net.committed(0), 2);
    net.isolate(1);
    net.propose(0);
    assert_eq!(net.committed(0), 3, "alone");
    net.cut.clear();
    net.change(0, list(&[0], &[1]));
    net.tick_all(5);
    assert_eq!(net.last(1), 4);
    net.change(0, list(&[0, 1], &[]));
    assert_eq!((net.committed(0), net.voters(1)), (5, vec![0, 1]));
}

#[test]
fn invalid_membership_change_is_dropped() {
    for (records, why) in [
        (vec![(1, 5, None), (2, 5, Some(list(&[0], &[])))], "two voters at once"),
        (vec![(1, 5, Some(list(&[0, 1], &[])))], "before the no-op of its term"),
        (vec![(1, 5, None), (2, 5, Some(list(&[], &[])))], "no voters"),
        (vec![(1, 5, None), (2, 5, Some(list(&[0, 1, 2], &[2])))], "a voter that is also a learner"),
    ] {
        let mut net = net(3, &list(&[0, 1, 2], &[]));
        let record = |(index, term, members): (Index, Term, Option<Members>)| Record {
            index,
            term,
            entry: None,
            members: members.map(Box::new),
        };
        let records = records.into_iter().map(record).collect();
        let append = Append { prev_index: 0, prev_term: 0, commit: 0, round: 1, round_trip_ticks: 0, records };
        net.step(1, Input::Receive { from: id(0), message: Message { term: 5, body: Body::Append(append) } });
        assert!(matches!(net.events[1][..], [Event::Impossible { .. }]), "{why}: {:?}", net.events[1]);
        assert_eq!((net.last(1), net.term(1)), (0, 0), "{why}");
    }
}

#[test]
fn change_after_a_gap_is_not_judged() {
    let mut net = net(3, &list(&[0, 1, 2], &[]));
    let change = Some(Box::new(list(&[0], &[1])));
    let records = vec![Record { index: 8, term: 5, entry: None, members: change }];
    let append = Append { prev_index: 7, prev_term: 5, commit: 0, round: 1, round_trip_ticks: 0, records };
    net.step(1, Input::Receive { from: id(0), message: Message { term: 5, body: Body::Append(append) } });
    assert_eq!((net.last(1), net.term(1)), (0, 5), "it follows, and has to catch up");
    assert!(!net.events[1].iter().any(|event| matches!(event, Event::Impossible { .. })));
}
