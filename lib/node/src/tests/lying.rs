//! What one member can do to the others by saying things that are not true. What an honest one never says is spelled here
//! as bytes.

use raftbank_codec::{decode, encode};
use raftbank_consensus::{Entry, Index, Message, Record, Term};
use raftbank_ledger::{Hash, Header, pow};

use super::many::pack;
use super::*;
use crate::message::CallId;

/// An append of this term behind a record, with one entry more, that says so much is committed.
fn append(term: Term, (prev_index, prev_term): (Index, Term), commit: Index, entry: Vec<u8>) -> Message {
    let record = Record { index: prev_index + 1, term, entry: Some(Entry::from(entry)), members: None };
    let (kind, round) = (4_u32, 1_u64);
    let bytes = encode(&(term, kind, prev_index, prev_term, commit, round, vec![record]));
    decode(&bytes, FRAME_BYTES_MAX).unwrap()
}

fn say(bank: &mut Bank, from: usize, to: usize, message: Message) {
    bank.say(from, to, Body::Consensus(message));
}

/// A bank of three with a block, its leader, a healthy follower and one that lies.
fn bank() -> (Bank, usize, usize, usize) {
    let (bank, leader) = Bank::led(3);
    (bank, leader, (leader + 1) % 3, (leader + 2) % 3)
}

/// The next block of this node's chain in a term, as a liar would have it.
fn block(bank: &Bank, at: usize, term: Term, change: impl FnOnce(&mut Header)) -> Vec<u8> {
    let state = bank.nodes[at].state();
    let executed = state.execute([bank::request("lie", credit("alice", 1_000))], 2_000_000);
    let mut header = executed.seal(state, term, bank.nodes[at].cx.config().name.clone());
    change(&mut header);
    let nonce = pow::mine(&header, 0, 1 << 20).unwrap();
    executed.block_bytes(&Header { nonce, ..header })
}

#[test]
fn a_record_that_cannot_be_is_dropped_before_its_sender_is_taken_for_a_leader() {
    let (mut bank, leader, follower, liar) = bank();
    let (_, _, term) = bank.nodes[follower].role();
    let end = (bank.nodes[follower].applied(), term);
    let other_cluster = block(&bank, follower, term + 1, |header| header.cluster_id = Hash([7; 32]));
    let other_height = block(&bank, follower, term + 1, |header| header.height += 1);
    let other_previous = block(&bank, follower, term + 1, |header| header.previous = Hash([7; 32]));
    let other_term = block(&bank, follower, term, |_| {});
    let no_work = block(&bank, follower, term + 1, |header| header.difficulty = 0);
    let lies = [b"garbage".to_vec(), other_cluster, other_height, other_previous, other_term, no_work];
    for (lie, times) in lies.into_iter().zip(1..) {
        say(&mut bank, liar, follower, append(term + 1, end, end.0 + 1, lie));
        assert_eq!(bank.nodes[follower].role(), (Role::Follower, Some(NodeId::at(leader)), term));
        let dropped = bank.diagnosis(follower).members[liar].dropped.clone();
        assert_eq!(
            dropped.iter().map(|of| (of.refused.code.as_str(), of.times)).collect::<Vec<_>>(),
            [("wrong_record", times)]
        );
    }
    assert_eq!(bank.stops, [None, None, None]);
    assert!(is_committed(&bank.outcome(follower, "b", credit("alice", 1))));
    bank.same_heads();
}

#[test]
fn one_member_cannot_end_another_by_calling_its_block_committed() {
    let (mut bank, _, follower, liar) = bank();
    let (_, _, term) = bank.nodes[follower].role();
    let end = (bank.nodes[follower].applied(), term);
    let lie = block(&bank, follower, term + 1, |header| header.state_root = Hash([7; 32]));
    say(&mut bank, liar, follower, append(term + 1, end, end.0 + 1, lie));
    assert_eq!(bank.stops, [None, None, None]);
    assert_eq!(bank.nodes[follower].applied(), end.0);
    assert!(bank.nodes[follower].divergence.is_stalled());
    // The others do not have that block, and so it is forgotten.
    bank.run_ms(3_000);
    let at = bank.leader();
    assert!(is_committed(&bank.outcome(at, "b", credit("alice", 1))));
    assert!(is_committed(&bank.outcome(follower, "c", credit("alice", 1))));
    bank.run_ms(3_000);
    assert!(!bank.nodes[follower].divergence.is_stalled());
    assert_eq!(bank.stops, [None, None, None]);
    bank.same_heads();
}

#[test]
fn a_node_that_stops_names_the_others_and_how_to_compare() {
    let (mut bank, leader, wrong, _) = bank();
    bank.nodes[wrong].corrupt_balance_for_tests(&account("alice"), 1_000);
    assert!(is_committed(&bank.outcome(leader, "b", credit("alice", 10))));
    let (exit_code, reason) = bank.stops[wrong].clone().unwrap();
    assert_eq!(exit_code, 6);
    let other = 3 - leader - wrong;
    assert!(reason.starts_with("compare with the other nodes first: run `bankctl block 2`"), "{reason}");
    for member in [leader, other] {
        assert!(reason.contains(&format!("n{}", member + 1)), "{reason}");
    }
    assert!(is_committed(&bank.outcome(leader, "c", credit("alice", 10))), "the healthy nodes go on");
}

/// Its memory is damaged, say. Its heartbeats are as good as ever.
#[test]
fn a_leader_whose_records_nobody_can_take_makes_way() {
    let (mut bank, old, _, _) = bank();
    bank.event(old, Event::Api { token: 1_000, request: bank::write("b", credit("alice", 1), 60_000) });
    let mut garbled = 0;
    for _ in 0..300 {
        bank.mono_ms += 10;
        (0..3).for_each(|id| bank.event(id, Event::Tick));
        while let Some((from, to, payload)) = bank.wire.pop_front() {
            let body = read(&payload).body;
            match body {
                Body::Consensus(message)
                    if from == old && message.records().iter().any(|record| record.entry.is_some()) =>
                {
                    garbled += 1;
                    let (behind, commit) = (message.previous().unwrap(), message.committed().unwrap());
                    say(&mut bank, from, to, append(message.term(), behind, commit, b"garbage".to_vec()));
                }
                _ => bank.event(to, Event::Frame { from: NodeId::at(from), payload }),
            }
        }
    }
    assert!(garbled > 0);
    assert_eq!(bank.stops, [None, None, None]);
    let new = (0..3).find(|id| bank.nodes[*id].role().0 == Role::Leader);
    assert!(new.is_some_and(|new| new != old), "n{} leads, and nobody takes what it says: {new:?}", old + 1);
}

/// A leader's answer is not believed: a client hears of a commit once the node that it asked has the block.
#[test]
fn a_payment_that_no_chain_has_is_not_confirmed() {
    let (mut bank, leader, follower, _) = bank();
    bank.cut.insert((follower, leader));
    let single = bank.write(follower, "b", credit("alice", 5));
    let batch = bank.ask(follower, pack(&[("c", credit("alice", 5))]));
    let life = bank.nodes[follower].cx.config().seed;
    let lie = |bank: &mut Bank, number: u64, reply: NodeReply| {
        bank.say(leader, follower, Body::Answer { call: CallId { process: life, ticket: number }, reply: Some(reply) });
    };
    let (outcome, height, index, duplicate) = (WriteOutcome::Committed, 9_999, 0, false);
    let result = Ok(Written { outcome: outcome.clone(), height, index, duplicate });
    lie(&mut bank, 1, NodeReply::Written(Written { outcome, height, index, duplicate }));
    lie(&mut bank, 2, NodeReply::WrittenMany { results: vec![result] });
    let reused =
        NodeReply::Failed(ApiError { kind: FailKind::Refused, code: "id_reused".into(), message: "another id".into() });
    lie(&mut bank, 1, reused);
    for token in [single, batch] {
        assert!(!bank.replies[follower].contains_key(&token), "{:?}", bank.replies[follower][&token]);
    }
    // The truth comes with the block, whoever asked for it.
    assert!(is_committed(&bank.outcome(leader, "b", credit("alice", 5))));
    let reply = &bank.replies[follower][&single];
    assert!(matches!(reply, NodeReply::Written(Written { height: 2, duplicate: false, .. })), "{reply:?}");
    bank.run_ms(10_000);
    let reply = &bank.replies[follower][&batch];
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })), "{reply:?}");
}
