//! Well-formed messages that violate safety invariants are dropped without a panic.

use super::*;
use crate::message::{Append, Body};
use crate::replica::TERMS_MISSED_MAX;

/// Node 2 follows node 0 in term 1. Records 1 and 2 are committed; record 3 is only verified.
fn following() -> Net {
    let mut net = Net::new(3);
    net.elect(0);
    net.propose(0);
    net.tick_all(5);
    net.deliver();
    net.cut = vec![(id(1), id(0)), (id(2), id(0))];
    net.propose(0);
    net.deliver();
    assert_eq!((net.committed(2), net.last(2)), (2, 3));
    net
}

fn append(prev: (Index, Term), records: &[(Index, Term)]) -> Append {
    let records =
        records.iter().map(|(index, term)| Record { index: *index, term: *term, entry: None, members: None }).collect();
    Append { prev_index: prev.0, prev_term: prev.1, commit: 0, round: 9, round_trip_ticks: 0, records }
}

impl Net {
    /// Delivers a message to node 2 and returns its output.
    fn inject(&mut self, from: usize, term: Term, body: Body) -> Output {
        self.nodes[2].step(Input::Receive { from: id(from), message: Message { term, body } })
    }
}

fn is_dropped(output: &Output, from: usize) -> bool {
    let [Event::Impossible { from: named, .. }] = &output.events[..] else { return false };
    *named == id(from) && output.writes.is_empty() && output.eager.is_empty() && output.gated.is_empty()
}

#[test]
fn second_leader_in_a_term_is_ignored() {
    let mut net = following();
    assert!(is_dropped(&net.inject(1, 1, Body::Append(append((3, 1), &[]))), 1));
    assert_eq!(net.nodes[2].status().leader, Some(id(0)));
    // The leader ignores it too.
    let message = Message { term: 1, body: Body::Append(append((3, 1), &[])) };
    assert!(is_dropped(&net.nodes[0].step(Input::Receive { from: id(1), message }), 1));
    assert_eq!(net.role(0), Role::Leader);
}

#[test]
fn append_that_conflicts_with_a_committed_record_is_dropped() {
    // The conflict is in the previous index or in a record, from the current leader or the next.
    for (prev, records) in [((2, 2), &[][..]), ((1, 1), &[(2, 2)]), ((0, 0), &[(1, 1), (2, 2), (3, 2)])] {
        for from in [0, 1] {
            let mut net = following();
            let output = net.inject(from, 2, Body::Append(append(prev, records)));
            assert!(is_dropped(&output, from), "{prev:?} {records:?}: {output:?}");
            assert_eq!((net.term(2), net.last(2)), (1, 3), "its term is not adopted either");
        }
    }
}

#[test]
fn append_that_conflicts_with_the_same_leaders_records_is_dropped() {
    let mut net = following();
    net.nodes[0].step(Input::Tick);
    // A later leader may replace the uncommitted record 3, but only once.
    let output = net.inject(1, 3, Body::Append(append((2, 1), &[(3, 2)])));
    assert!(output.events.iter().all(|event| !matches!(event, Event::Impossible { .. })), "{output:?}");
    assert_eq!((net.term(2), net.last(2)), (3, 3));
    assert!(is_dropped(&net.inject(1, 3, Body::Append(append((2, 1), &[(3, 3)]))), 1));
}

#[test]
fn leaderless_node_approaches_a_far_term_in_steps_and_a_follower_ignores_it() {
    let far = TERMS_MISSED_MAX + 5;
    let mut net = Net::new(3);
    for term in [TERMS_MISSED_MAX, far] {
        net.inject(0, far, Body::Append(append((0, 0), &[])));
        assert_eq!(net.term(2), term);
    }
    assert_eq!(net.nodes[2].status().leader, Some(id(0)));
    let mut net = following();
    assert!(is_dropped(&net.inject(1, far, Body::Append(append((0, 0), &[]))), 1));
    assert_eq!(net.term(2), 1);
}
