//! Log replication: conflicts, lost messages and the commit rule.

use super::*;

#[test]
fn record_of_an_older_term_is_not_committed_by_counting() {
    // Figure 3.7 of the thesis (figure 8 of the paper): record 2 of term 2 reaches a quorum in term 4, and could still
    // be replaced by node 4's record of term 3.
    let logs = vec![durable(&[1, 2], 3), durable(&[1, 2], 2), durable(&[1], 2), durable(&[1], 2), durable(&[1, 3], 3)];
    let mut net = Net::on(logs, |config| config.chunk_bytes_max = 1);
    net.isolate(4);
    net.hang_disk(0); // its own no-op does not count either
    let no_op = |message: &Message| message.records().iter().any(|record| record.term == 4);
    for _ in 0..2 * TIMERS.election_ticks_max {
        net.step(0, Input::Tick);
        net.deliver();
        if net.role(0) == Role::Candidate && net.term(0) == 4 {
            break;
        }
    }
    let vote = net.hung[0].take().unwrap();
    for output in vote {
        net.durable(0, output);
    }
    net.deliver_if(|_, _, message| !no_op(message));
    assert_eq!((net.role(0), net.term(0)), (Role::Leader, 4));
    for _ in 0..5 {
        net.step(0, Input::Tick);
        net.deliver_if(|_, _, message| !no_op(message));
    }
    let copies = (0..5).filter(|node| net.nodes[*node].log.term_at(2) == Some(2)).count();
    assert!(copies >= 3, "record 2 is on {copies} nodes");
    assert_eq!(net.committed(0), 0);
    net.tick(0, 10); // now the no-op is delivered, and commits all earlier records
    assert_eq!(net.committed(0), 3);
}

#[test]
fn conflict_over_several_terms_backtracks_by_term() {
    let leader = durable(&[1, 1, 1, 4, 4, 5, 5, 6, 6, 6], 8);
    let follower = durable(&[1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3], 7);
    let mut net = Net::on(vec![leader, follower, durable(&[], 0)], |_| {});
    net.isolate(2);
    net.nodes[1].hard.term = 7;
    let conflicts = std::cell::Cell::new(0);
    for _ in 0..2 * TIMERS.election_ticks_max {
        net.step(0, Input::Tick);
        net.deliver_if(|_, _, message| {
            conflicts.set(conflicts.get() + usize::from(message.kind() == "append-conflict"));
            true
        });
    }
    assert_eq!(net.role(0), Role::Leader);
    assert!(conflicts.get() <= 2, "{} conflicts for terms 2 and 3", conflicts.get());
    assert_eq!((net.last(1), net.committed(1)), (11, 11));
    assert_eq!(net.nodes[1].log.term_at(4), Some(4));
}

#[test]
fn only_verified_records_are_acknowledged() {
    // Node 1 has stale records of term 2 beyond those that the leader of term 3 has sent it.
    let logs = vec![durable(&[1], 2), durable(&[1, 2, 2, 2], 2), durable(&[1], 2)];
    let mut net = Net::on(logs, |_| {});
    net.isolate(1);
    net.elect(0);
    assert_eq!(net.committed(0), 2);
    let heartbeat = crate::message::Append {
        prev_index: 1,
        prev_term: 1,
        commit: 2,
        round: 1,
        round_trip_ticks: 0,
        records: Vec::new(),
    };
    let message = Message { term: 3, body: crate::message::Body::Append(heartbeat) };
    net.step(1, Input::Receive { from: id(0), message });
    let (_, _, reply) = net.in_flight.pop_back().unwrap();
    assert_eq!(reply.acknowledged(), Some(1));
    assert_eq!(net.committed(1), 1, "nor is a stale record committed");
}

#[test]
fn records_are_acknowledged_only_when_durable() {
    let mut net = Net::new(3);
    net.elect(0);
    net.isolate(2);
    net.hang_disk(1);
    net.propose(0);
    net.deliver();
    net.tick_all(5); // heartbeats are answered at once, but acknowledge nothing new
    assert_eq!((net.role(0), net.committed(0), net.last(1)), (Role::Leader, 1, 2));
    net.free_disk(1);
    net.deliver();
    assert_eq!((net.committed(0), net.committed(1)), (2, 2));
}

#[test]
fn leader_counts_its_own_record_only_when_durable() {
    let mut net = Net::new(3);
    net.elect(0);
    net.isolate(2);
    net.hang_disk(0);
    net.propose(0);
    net.deliver();
    assert_eq!((net.last(1), net.committed(0)), (2, 1));
    net.free_disk(0);
    assert_eq!(net.committed(0), 2);
}

#[test]
fn lost_appends_are_sent_again_without_a_link_reset() {
    let mut net = Net::new(3);
    net.elect(0);
    net.propose(0);
    net.in_flight.clear();
    net.tick_all(6 * TIMERS.heartbeat_ticks);
    assert_eq!([0, 1, 2].map(|node| net.committed(node)), [2, 2, 2]);
    net.propose(0);
    net.in_flight.clear();
    net.step(0, Input::LinkReset(id(1))); // and at once with one
    net.deliver();
    assert_eq!(net.committed(0), 3);
}

#[test]
fn unsynced_records_are_resent_after_a_follower_crash() {
    let mut net = Net::on(vec![durable(&[1, 1], 1), durable(&[1], 1)], |_| {});
    net.hang_disk(1);
    for _ in 0..TIMERS.election_ticks_max {
        net.tick(0, 1); // asks for the vote, which has to be durable
    }
    net.free_disk(1);
    net.hang_disk(1);
    net.deliver();
    net.tick(0, 3); // everything is verified, nothing is durable
    assert_eq!((net.role(0), net.last(1), net.committed(0)), (Role::Leader, 3, 0));
    net.hung[1] = None;
    let hard = net.nodes[1].hard;
    (net.nodes[1], _) = {
        let members = Members { voters: vec![id(0), id(1)], learners: Vec::new() };
        Replica::open(config(1), Durable { hard, members, ..durable(&[1], 1) })
    };
    for _ in 0..10 {
        net.tick(0, 1);
    }
    assert_eq!((net.last(1), net.committed(0)), (3, 3));
}

#[test]
fn delayed_append_truncates_nothing() {
    let mut net = Net::new(2);
    net.elect(0);
    net.propose(0);
    let old: Vec<_> = net.in_flight.iter().cloned().collect();
    net.deliver();
    net.propose(0);
    net.deliver();
    net.in_flight.extend(old);
    net.deliver();
    assert_eq!((net.last(1), net.committed(1)), (3, 3));
}

#[test]
fn old_records_are_loaded_in_chunks() {
    let mut ahead = durable(&[1; 20], 1);
    ahead.committed = 20;
    ahead.tail = Vec::new();
    let logs = vec![ahead.clone(), ahead, Durable::default()];
    let mut net = Net::on(logs, |config| {
        config.cache_bytes_max = 0;
        config.chunk_bytes_max = 100;
    });
    net.isolate(2);
    net.elect(0);
    net.cut.clear();
    let mut stored: Vec<Record> = durable(&[1; 20], 1).tail;
    stored.push(Record { index: 21, term: 2, entry: None, members: None });
    let mut loads = 0;
    for _ in 0..100 {
        net.tick(0, 1);
        for (node, load) in std::mem::take(&mut net.wanted) {
            let from = load.from as usize - 1;
            // The first load fails, and is retried.
            let records = if loads == 0 { Vec::new() } else { stored[from..(from + 3).min(21)].to_vec() };
            loads += 1;
            net.step(node, Input::Loaded { peer: load.peer, from: load.from, records });
        }
    }
    assert!(loads >= 7, "{loads} loads");
    assert_eq!((net.last(2), net.committed(2)), (21, 21));
}

#[test]
fn records_in_flight_are_bounded() {
    let mut net = Net::on(vec![Durable::default(), Durable::default()], |config| config.chunk_bytes_max = 1_000);
    net.elect(0);
    net.hang_disk(1); // nothing is acknowledged any more
    let mut sent = 0;
    for _ in 0..100 {
        let Replica { hard, .. } = &net.nodes[0];
        let term = hard.term;
        let last_index = net.last(0);
        let entry = Entry::from(vec![0; 500]);
        let output = net.nodes[0].step(Input::Propose { term, last_index, entry, members: None });
        sent += output.eager.iter().filter(|(_, message)| !message.records().is_empty()).count();
        net.absorb(0, output);
        net.deliver();
    }
    assert!((4..=9).contains(&sent), "{sent} records of 500 bytes in a window of about 4000");
    net.free_disk(1);
    net.deliver();
    assert_eq!(net.committed(1), 101);
}

#[test]
fn proposal_must_extend_the_log_of_a_serving_leader() {
    let mut net = Net::new(3);
    let entry = Entry::from(vec![1]);
    let refused = |net: &mut Net, node: usize, term, last_index| {
        net.events[node].clear();
        net.step(node, Input::Propose { term, last_index, entry: Entry::from(vec![1]), members: None });
        net.events[node].contains(&Event::Refused(entry.clone()))
    };
    assert!(refused(&mut net, 0, 0, 0), "no leader");
    net.elect(0);
    assert!(refused(&mut net, 1, 1, 1), "a follower");
    assert!(refused(&mut net, 0, 2, 1), "another term");
    assert!(refused(&mut net, 0, 1, 0), "not the last index");
    assert!(!refused(&mut net, 0, 1, 1));
    let mut silent = Net::new(3);
    for _ in 0..2 * TIMERS.election_ticks_max {
        silent.step(0, Input::Tick);
        silent.deliver_if(|_, _, message| !message.kind().starts_with("append"));
    }
    assert!(refused(&mut silent, 0, 1, 1), "its no-op is not committed");
}

#[test]
fn malformed_messages_change_nothing() {
    use crate::message::{Append, AppendReply, Body};
    let mut net = Net::new(3);
    net.elect(0);
    let good = Append { prev_index: 1, prev_term: 1, commit: 1, round: 1, round_trip_ticks: 0, records: vec![] };
    let record = |index, term| Record { index, term, entry: None, members: None };
    let appends = [
        Append { records: vec![record(3, 1)], ..good.clone() },
        Append { records: vec![record(2, 0)], ..good.clone() },
        Append { records: vec![record(2, 2)], ..good.clone() },
        Append { records: vec![record(2, 1), record(2, 1)], ..good.clone() },
        Append { prev_index: u64::MAX, ..good.clone() },
        Append { prev_index: 0, prev_term: 1, ..good.clone() },
        Append { commit: u64::MAX, ..good },
    ];
    for append in appends {
        net.step(1, Input::Receive { from: id(0), message: Message { term: 1, body: Body::Append(append) } });
    }
    let reply = AppendReply { verified: 9, acknowledged: 9, round: 1, conflict: None, disputed: None };
    for reply in [reply.clone(), AppendReply { verified: 1, ..reply.clone() }, AppendReply { round: 99, ..reply }] {
        net.step(0, Input::Receive { from: id(1), message: Message { term: 1, body: Body::AppendReply(reply) } });
    }
    net.step(0, Input::Receive { from: id(1), message: Message { term: u64::MAX, body: Body::Stale } });
    assert!(net.in_flight.is_empty());
    assert_eq!((net.last(1), net.committed(0), net.role(0), net.term(0)), (1, 1, Role::Leader, 1));
}

#[test]
fn message_raises_the_term_only_by_a_bounded_step() {
    use super::super::{NUMBER_MAX, TERMS_MISSED_MAX};
    use crate::message::{Body, LogEnd};
    let mut net = Net::new(3);
    net.elect(0);
    net.tick(1, TIMERS.election_ticks_max);
    net.in_flight.clear();
    let before = net.term(1);
    let end = LogEnd { last_term: 9, last_index: 9 };
    let receive = |net: &mut Net, term, body| {
        net.step(1, Input::Receive { from: id(2), message: Message { term, body } });
        net.term(1)
    };
    // Requests are dropped.
    for term in [before + TERMS_MISSED_MAX + 1, NUMBER_MAX, u64::MAX] {
        assert_eq!(receive(&mut net, term, Body::Vote(end)), before);
        assert_eq!(receive(&mut net, term, Body::TransferVote(end)), before);
    }
    assert_eq!(receive(&mut net, u64::MAX, Body::Stale), before);
    assert!(net.in_flight.is_empty());
    // A report of a newer term advances the term by one step.
    assert_eq!(receive(&mut net, NUMBER_MAX, Body::Stale), before + TERMS_MISSED_MAX);
    // At most one step per heartbeat, because a member that joins later has to repeat them all.
    let second = before + 2 * TERMS_MISSED_MAX;
    assert_eq!(receive(&mut net, second, Body::Vote(end)), before + TERMS_MISSED_MAX);
    net.tick(1, TIMERS.heartbeat_ticks);
    assert_eq!(receive(&mut net, second, Body::Vote(end)), second);
}

#[test]
fn no_campaign_starts_beyond_the_last_term() {
    use super::super::NUMBER_MAX;
    use crate::message::Body;
    let mut net = Net::on(vec![durable(&[], NUMBER_MAX); 3], |_| {});
    net.tick(0, 2 * TIMERS.election_ticks_max);
    let body = Body::PreVoteReply { asked: NUMBER_MAX + 1, granted: true, sent: 0 };
    net.step(0, Input::Receive { from: id(1), message: Message { term: NUMBER_MAX, body } });
    assert_eq!((net.term(0), net.role(0)), (NUMBER_MAX, Role::Candidate));
}

#[test]
fn invalid_conflict_is_ignored() {
    use crate::message::{AppendReply, Body, Conflict};
    let mut net = Net::on(vec![durable(&[1, 1], 1); 3], |_| {});
    // No follower has replied yet, so the leader is probing.
    while net.role(0) != Role::Leader {
        net.step(0, Input::Tick);
        net.deliver_if(|_, _, message| !message.kind().starts_with("append"));
    }
    assert_eq!((net.role(0), net.term(0), net.last(0)), (Role::Leader, 2, 3));
    net.in_flight.clear();
    for (refused, index) in [(u64::MAX, 1), (4, 1), (2, u64::MAX), (2, 3)] {
        let conflict = Some(Conflict { refused, index, term: 2 });
        let reply = AppendReply { verified: 0, acknowledged: 0, round: 1, conflict, disputed: None };
        net.step(0, Input::Receive { from: id(1), message: Message { term: 2, body: Body::AppendReply(reply) } });
        assert!(net.in_flight.is_empty(), "refused {refused}, index {index}");
    }
}

#[test]
fn commit_notification_gets_no_redundant_reply() {
    let mut net = Net::new(3);
    net.elect(0);
    let answers = std::cell::Cell::new(0);
    let count = |_, _, message: &Message| {
        answers.set(answers.get() + u32::from(message.kind().starts_with("append-reply")));
        true
    };
    net.propose(0);
    net.deliver_if(count);
    assert_eq!([0, 1, 2].map(|node| net.committed(node)), [2, 2, 2]);
    assert_eq!(answers.take(), 2, "each replies to the record, but not to its commit");
    // A heartbeat always gets a reply, and a probe gets one at once.
    for _ in 0..TIMERS.heartbeat_ticks {
        net.step(0, Input::Tick);
    }
    net.deliver_if(count);
    assert_eq!(answers.take(), 2);
    net.step(0, Input::LinkReset(id(1)));
    net.deliver_if(count);
    assert_eq!(answers.take(), 1);
    // The next heartbeat makes up for a lost reply.
    net.propose(0);
    net.deliver_if(|from, _, message| from != id(1) || !message.kind().starts_with("append-reply"));
    assert_eq!(net.nodes[0].status().peers[0].matched, 2);
    for _ in 0..TIMERS.heartbeat_ticks {
        net.step(0, Input::Tick);
    }
    net.deliver();
    assert_eq!(net.nodes[0].status().peers[0].matched, 3);
}

#[test]
fn probe_after_a_reset_gets_a_reply_even_if_it_advances_the_commit() {
    let mut net = Net::on(vec![Durable::default(); 3], |config| config.piggybacks_commit = true);
    net.elect(0);
    net.tick(0, 1);
    net.propose(0);
    net.deliver();
    assert_eq!([0, 1].map(|node| net.committed(node)), [2, 1]);
    // Both ends see the reset. The probe has no records, and its reply repeats the previous one.
    net.step(1, Input::LinkReset(id(0)));
    net.step(0, Input::LinkReset(id(1)));
    net.deliver();
    // Without that reply the leader would send nothing until its next heartbeat.
    net.propose(0);
    net.deliver();
    assert_eq!(net.nodes[0].status().peers[0].matched, 3);
}

#[test]
fn deferred_commit_index_is_sent_with_the_next_append_or_tick() {
    let mut net = Net::on(vec![Durable::default(); 3], |config| config.piggybacks_commit = true);
    net.elect(0);
    net.tick(0, 1);
    assert_eq!([0, 1, 2].map(|node| net.committed(node)), [1, 1, 1]);
    let appends = std::cell::Cell::new(0);
    let count = |_, _, message: &Message| {
        appends.set(appends.get() + u32::from(message.kind() == "append"));
        true
    };
    for written in 2..10 {
        net.propose(0);
        net.deliver_if(count);
        assert_eq!([0, 1, 2].map(|node| net.committed(node)), [written, written - 1, written - 1]);
    }
    assert_eq!(appends.take(), 16, "one for each record and follower");
    // On request, one follower is notified at once and only once. It does not reply.
    let messages = std::cell::Cell::new(0);
    for _ in 0..2 {
        net.step(0, Input::SendCommitIndex(id(2)));
        net.step(0, Input::SendCommitIndex(id(0)));
        net.step(1, Input::SendCommitIndex(id(2)));
        net.deliver_if(|_, _, _| {
            messages.set(messages.get() + 1);
            true
        });
    }
    assert_eq!((messages.take(), [0, 1, 2].map(|node| net.committed(node))), (1, [9, 8, 9]));
    // The leader is not quiet while a notification is due.
    assert_eq!(net.nodes[0].quiet_ticks(), 0);
    net.step(0, Input::Tick);
    net.deliver_if(count);
    assert_eq!([0, 1, 2].map(|node| net.committed(node)), [9, 9, 9]);
    // If it is lost, the next heartbeat repeats it.
    net.propose(0);
    net.deliver();
    net.step(0, Input::Tick);
    net.in_flight.clear();
    for _ in 0..TIMERS.heartbeat_ticks {
        net.step(0, Input::Tick);
    }
    net.deliver();
    assert_eq!([0, 1, 2].map(|node| net.committed(node)), [10, 10, 10]);
}

#[test]
fn skipped_ticks_hasten_a_heartbeat_and_no_timeout() {
    let mut net = Net::new(3);
    net.elect(0);
    for _ in 0..2 * TIMERS.heartbeat_ticks {
        for node in 0..3 {
            net.step(node, Input::TicksSkipped(u32::MAX));
            net.step(node, Input::Tick);
        }
        let sent: Vec<_> = net.in_flight.iter().map(|(from, to, _)| (*from, *to)).collect();
        assert_eq!(sent, [(id(0), id(1)), (id(0), id(2))]);
        net.deliver();
    }
    assert_eq!([0, 1, 2].map(|node| net.role(node)), [Role::Leader, Role::Follower, Role::Follower]);
}
