//! The limits of what one lying member can do. Messages that no honest member sends are assembled from bytes.

use raftbank_consensus::{Entry, Index, Message, Record, Term};
use raftbank_ledger::{Hash, Header, pow};

use super::batches::pack;
use super::*;
use crate::message::CallId;

/// Returns an append of one entry.
fn append(term: Term, (prev_index, prev_term): (Index, Term), commit: Index, entry: Vec<u8>) -> Message {
    let record = Record { index: prev_index + 1, term, entry: Some(Entry::from(entry)), members: None };
    append_record(term, prev_term, commit, record)
}

/// Returns an append of one record, which may be of an earlier term.
fn append_record(term: Term, prev_term: Term, commit: Index, record: Record) -> Message {
    let kind = 4_u32;
    let round = 1_u64;
    let round_trip_ticks = 0_u32;
    let append = (record.index - 1, prev_term, commit, round, round_trip_ticks, vec![record]);
    let bytes = raftbank_codec::encode(&(term, kind, append));
    raftbank_codec::decode(&bytes, FRAME_BYTES_MAX).unwrap()
}

fn inject(cluster: &mut Cluster, from: usize, to: usize, message: Message) {
    cluster.inject(from, to, Body::Consensus { level: 1, message });
}

/// Returns a cluster of three with one block, its leader, an honest follower and a lying one.
fn setup() -> (Cluster, usize, usize, usize) {
    let (cluster, leader) = Cluster::with_leader(3);
    (cluster, leader, (leader + 1) % 3, (leader + 2) % 3)
}

/// Builds the next block of a node's chain, with a tampered header.
fn block(cluster: &Cluster, at: usize, term: Term, change: impl FnOnce(&mut Header)) -> Vec<u8> {
    let state = cluster.node(at).state();
    let executed = state.execute([cluster::request("lie", credit("alice", 1_000))], 2_000_000);
    let mut header = executed.seal(state, term, cluster.node(at).cx.config().name.clone());
    change(&mut header);
    let nonce = pow::mine(&header, 0, 1 << 20).unwrap();
    executed.block_bytes(&Header { nonce, ..header })
}

#[test]
fn invalid_record_is_dropped_before_its_sender_counts_as_the_leader() {
    let (mut cluster, leader, follower, liar) = setup();
    let (_, _, term) = cluster.node(follower).role();
    let end = (cluster.node(follower).applied(), term);
    let other_cluster = block(&cluster, follower, term + 1, |header| header.cluster_id = Hash([7; 32]));
    let other_height = block(&cluster, follower, term + 1, |header| header.height += 1);
    let other_previous = block(&cluster, follower, term + 1, |header| header.previous = Hash([7; 32]));
    let other_term = block(&cluster, follower, term, |_| {});
    let no_work = block(&cluster, follower, term + 1, |header| header.difficulty = 0);
    let lies = [b"garbage".to_vec(), other_cluster, other_height, other_previous, other_term, no_work];
    for (lie, times) in lies.into_iter().zip(1..) {
        inject(&mut cluster, liar, follower, append(term + 1, end, end.0 + 1, lie));
        assert_eq!(cluster.node(follower).role(), (Role::Follower, Some(NodeId::at(leader)), term));
        let dropped = cluster.diagnosis(follower).members[liar].dropped.clone();
        assert_eq!(
            dropped.iter().map(|drop| (drop.refused.code.as_str(), drop.times)).collect::<Vec<_>>(),
            [("wrong_record", times)]
        );
    }
    assert_eq!(cluster.exits, [None, None, None]);
    assert!(is_committed(&cluster.execute(follower, "b", credit("alice", 1))));
    cluster.assert_same_tips();
}

#[test]
fn one_member_cannot_stop_another_by_claiming_a_commit() {
    let (mut cluster, _, follower, liar) = setup();
    let (_, _, term) = cluster.node(follower).role();
    let end = (cluster.node(follower).applied(), term);
    let lie = block(&cluster, follower, term + 1, |header| header.state_root = Hash([7; 32]));
    inject(&mut cluster, liar, follower, append(term + 1, end, end.0 + 1, lie));
    assert_eq!(cluster.exits, [None, None, None]);
    assert_eq!(cluster.node(follower).applied(), end.0);
    assert!(cluster.node(follower).divergence.is_stalled());
    // No other member has that block, so the dispute ends.
    cluster.run_ms(3_000);
    let at = cluster.leader();
    assert!(is_committed(&cluster.execute(at, "b", credit("alice", 1))));
    assert!(is_committed(&cluster.execute(follower, "c", credit("alice", 1))));
    cluster.run_ms(3_000);
    assert!(!cluster.node(follower).divergence.is_stalled());
    assert_eq!(cluster.exits, [None, None, None]);
    cluster.assert_same_tips();
}

#[test]
fn valid_record_with_the_index_and_term_of_a_disputed_one_ends_the_dispute() {
    let (mut cluster, liar, follower, successor) = setup();
    let (_, _, term) = cluster.node(follower).role();
    let applied = cluster.node(follower).applied();
    cluster.isolate(follower);
    let lie = block(&cluster, liar, term, |header| header.state_root = Hash([7; 32]));
    inject(&mut cluster, liar, follower, append(term, (applied, term), applied, lie));
    assert_eq!(cluster.node(follower).divergence.disputed_index(), Some(applied + 1));
    let entry = Some(Entry::from(block(&cluster, liar, term, |_| {})));
    let valid = Record { index: applied + 1, term, entry, members: None };
    inject(&mut cluster, successor, follower, append_record(term + 1, term, applied, valid));
    assert_eq!(cluster.node(follower).engine_status().last_index, applied + 1);
    assert_eq!(cluster.node(follower).divergence.disputed_index(), None);
}

#[test]
fn outvoted_node_names_the_others_and_how_to_compare() {
    let (mut cluster, leader, wrong, _) = setup();
    cluster.hosts[wrong].node.corrupt_balance_for_tests(&account("alice"), 1_000);
    assert!(is_committed(&cluster.execute(leader, "b", credit("alice", 10))));
    let (exit_code, reason) = cluster.exits[wrong].clone().unwrap();
    assert_eq!(exit_code, 6);
    let other = 3 - leader - wrong;
    assert!(reason.starts_with("compare with the other nodes first: run `bankctl block 2`"), "{reason}");
    for member in [leader, other] {
        assert!(reason.contains(&format!("n{}", member + 1)), "{reason}");
    }
    assert!(is_committed(&cluster.execute(leader, "c", credit("alice", 10))), "the healthy nodes continue");
}

/// Its memory may be corrupt, for example, while its heartbeats remain valid.
#[test]
fn leader_that_sends_invalid_records_is_replaced() {
    let (mut cluster, old, _, _) = setup();
    cluster.event(old, Event::Request { token: 1_000, request: cluster::write("b", credit("alice", 1), 60_000) });
    let mut garbled = 0;
    for _ in 0..300 {
        cluster.mono_ms += 10;
        for id in 0..3 {
            cluster.event(id, Event::Tick);
        }
        while let Some((from, to, payload)) = cluster.wire.pop_front() {
            let body = decode(&payload).body;
            match body {
                Body::Consensus { message, .. }
                    if from == old && message.records().iter().any(|record| record.entry.is_some()) =>
                {
                    garbled += 1;
                    let previous = message.previous().unwrap();
                    let commit = message.committed().unwrap();
                    inject(&mut cluster, from, to, append(message.term(), previous, commit, b"garbage".to_vec()));
                }
                _ => cluster.event(to, Event::Frame { from: NodeId::at(from), payload }),
            }
        }
    }
    assert!(garbled > 0);
    assert_eq!(cluster.exits, [None, None, None]);
    let new = (0..3).find(|id| cluster.node(*id).role().0 == Role::Leader);
    assert!(new.is_some_and(|new| new != old), "n{} must be replaced, and the leader is {new:?}", old + 1);
}

#[test]
fn forged_record_with_the_term_of_a_proposal_confirms_no_payment() {
    for has_block in [true, false] {
        let (mut cluster, leader, _, liar) = setup();
        let (_, _, term) = cluster.node(leader).role();
        let applied = cluster.node(leader).applied();
        cluster.isolate(leader);
        let token = cluster.write_within(60_000, leader, "b", credit("alice", 5));
        // Only a record of another term replaces the proposal's.
        let replacement = block(&cluster, leader, term + 1, |_| {});
        inject(&mut cluster, liar, leader, append(term + 1, (applied, term), applied, replacement));
        let entry = has_block.then(|| Entry::from(block(&cluster, leader, term, |_| {})));
        let forged = Record { index: applied + 1, term, entry, members: None };
        inject(&mut cluster, liar, leader, append_record(term + 2, term, applied + 1, forged));
        assert_eq!(cluster.node(leader).applied(), applied + 1);
        assert_eq!(cluster.replies[leader].get(&token), None);
    }
}

/// A client learns of a commit only once its own node has applied the block.
#[test]
fn false_outcome_from_the_leader_is_not_passed_on() {
    let (mut cluster, leader, follower, _) = setup();
    cluster.blocked.insert((follower, leader));
    let single = cluster.write(follower, "b", credit("alice", 5));
    let batch = cluster.send(follower, pack(&[("c", credit("alice", 5))]));
    let process = cluster.node(follower).cx.config().seed;
    let lie = |cluster: &mut Cluster, ticket: u64, reply: NodeReply| {
        cluster.inject(leader, follower, Body::Answer { call: CallId { process, ticket }, reply: Some(reply) });
    };
    let outcome = WriteOutcome::Committed;
    let height = 9_999;
    let index = 0;
    let duplicate = false;
    let result = Ok(Written { outcome: outcome.clone(), height, index, duplicate });
    lie(&mut cluster, 1, NodeReply::Written(Written { outcome, height, index, duplicate }));
    lie(&mut cluster, 2, NodeReply::WrittenMany { results: vec![result], causes: Vec::new() });
    let reused = NodeReply::Failed(ApiError::new(FailKind::Refused, "id_reused", "another id"));
    lie(&mut cluster, 1, reused);
    for token in [single, batch] {
        assert!(!cluster.replies[follower].contains_key(&token), "{:?}", cluster.replies[follower][&token]);
    }
    // The true outcome arrives with the block, whichever node submitted the request.
    assert!(is_committed(&cluster.execute(leader, "b", credit("alice", 5))));
    let reply = &cluster.replies[follower][&single];
    assert!(matches!(reply, NodeReply::Written(Written { height: 2, duplicate: false, .. })), "{reply:?}");
    cluster.run_ms(10_000);
    let reply = &cluster.replies[follower][&batch];
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })), "{reply:?}");
}
