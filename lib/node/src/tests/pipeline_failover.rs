//! Leaders that are deposed, leave or go wrong with several blocks in flight.

use raftbank_api::{LeaderRequest, Write};
use raftbank_consensus::{Entry, Record};
use raftbank_ledger::{Header, MemberChange, pow};

use super::cluster::request;
use super::pipeline::{credits, is_waiting, written};
use super::*;

/// Runs until a node other than `old` leads.
fn successor(cluster: &mut Cluster, old: usize) -> usize {
    cluster.run_ms(2_000);
    (0..3).find(|id| *id != old && cluster.node(*id).role().0 == Role::Leader).unwrap()
}

fn assert_executed_once(cluster: &Cluster, at: usize, tokens: &[u64]) {
    for token in tokens {
        let Written { outcome, duplicate, .. } = written(cluster, at, *token);
        assert_eq!((outcome, duplicate), (&WriteOutcome::Committed, &false));
    }
    assert_eq!(cluster.balance_at(at, "alice"), Some(tokens.len() as i128));
    assert!(cluster.nodes().all(|node| node.blocks_in_flight() == 0));
    cluster.assert_same_tips();
}

#[test]
fn lost_blocks_are_retried_although_the_new_log_is_shorter() {
    // Only the first `kept` blocks reach the followers.
    for kept in [0, 2] {
        let (mut cluster, old) = Cluster::pipelined(3);
        cluster.stall_followers(old);
        let mut tokens = credits(&mut cluster, old, 0..kept);
        cluster.isolate(old);
        // Nobody retries this one, so nothing makes the new log grow.
        cluster.write_within(50, old, "abandoned", credit("alice", 1));
        tokens.extend(credits(&mut cluster, old, kept..7));
        cluster.resume_all();
        successor(&mut cluster, old);
        assert_eq!(cluster.node(old).blocks_in_flight(), 8);
        assert!(is_waiting(&cluster, old, &tokens));
        cluster.blocked.clear();
        cluster.run_ms(1_000);
        assert_executed_once(&cluster, old, &tokens);
    }
}

#[test]
fn leader_that_is_elected_again_commits_its_earlier_blocks() {
    let (mut cluster, old) = Cluster::pipelined(3);
    let other = (old + 1) % 3;
    let absent = (old + 2) % 3;
    for id in 0..3 {
        cluster.isolate(id);
    }
    let mut tokens = credits(&mut cluster, old, 0..4);
    cluster.run_ms(1_000);
    assert_ne!(cluster.node(old).role().0, Role::Leader);
    tokens.extend(credits(&mut cluster, old, 4..6));
    cluster.blocked.retain(|(from, to)| *from == absent || *to == absent);
    cluster.run_ms(2_000);
    assert_eq!(cluster.node(other).role().1, Some(NodeId::at(old)));
    cluster.blocked.clear();
    cluster.run_ms(1_000);
    assert_executed_once(&cluster, old, &tokens);
}

#[test]
fn repeat_of_an_id_in_a_lost_block_is_executed() {
    let (mut cluster, old) = Cluster::pipelined(3);
    cluster.isolate(old);
    let first = cluster.write_within(50, old, "x", credit("alice", 5));
    let other = cluster.write_within(30_000, old, "x", credit("alice", 1));
    successor(&mut cluster, old);
    assert!(matches!(cluster.replies[old][&first], NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })));
    cluster.blocked.clear();
    cluster.run_ms(1_000);
    assert_executed_once(&cluster, old, &[other]);
}

#[test]
fn forwarded_requests_in_many_blocks_are_no_duplicates_after_a_failover() {
    let (mut cluster, old) = Cluster::pipelined(3);
    let at = (old + 1) % 3;
    cluster.stall_followers(old);
    let tokens = credits(&mut cluster, at, 0..crate::BLOCKS_IN_FLIGHT_MAX);
    cluster.isolate(old);
    cluster.resume_all();
    successor(&mut cluster, old);
    cluster.blocked.clear();
    cluster.run_ms(1_000);
    assert_executed_once(&cluster, at, &tokens);
}

#[test]
fn transfer_and_shutdown_wait_for_all_blocks_in_flight() {
    for shuts_down in [false, true] {
        let (mut cluster, old) = Cluster::pipelined(3);
        cluster.stall_followers(old);
        let tokens = credits(&mut cluster, old, 0..20);
        if shuts_down {
            cluster.event(old, Event::Shutdown);
        } else {
            let node = format!("n{}", (old + 1) % 3 + 1);
            cluster.send(old, NodeRequest::from(LeaderRequest::Lead(node)).within(3_000));
        }
        cluster.run_ms(20);
        assert_eq!((cluster.node(old).blocks_in_flight(), cluster.successors[old].len()), (20, 0));
        cluster.resume_all();
        assert_eq!((cluster.successors[old].len(), cluster.exits[old].is_some()), (1, shuts_down));
        assert_executed_once(&cluster, old, &tokens);
    }
}

#[test]
fn block_that_consensus_refuses_goes_to_the_next_leader_with_those_queued_behind_it() {
    // Once its removal commits, the leader hands over and accepts no proposal.
    let (mut cluster, old) = Cluster::pipelined(3);
    let at = (old + 1) % 3;
    cluster.stall_followers(old);
    let name = cluster.node(old).cx.config().name.clone();
    let request = request("leave", Operation::Member(MemberChange::Remove { name })).encode();
    cluster.send(old, NodeRequest::from(Write::one(request)).within(3_000));
    let tokens = credits(&mut cluster, at, 0..150);
    cluster.resume_all();
    cluster.run_ms(1_000);
    assert!(tokens.iter().all(|token| is_committed(&cluster.replies[at][token])));
    assert_eq!((cluster.balance_at(at, "alice"), cluster.node(old).blocks_in_flight()), (Some(150), 0));
    assert!(!cluster.warnings[old].iter().any(|text| text.contains("refused a block")), "that is expected here");
}

#[test]
fn follower_that_disputes_a_block_acknowledges_none_on_top_of_it() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let wrong = (leader + 1) % 3;
    let absent = (leader + 2) % 3;
    cluster.isolate(absent);
    cluster.hosts[wrong].node.corrupt_balance_for_tests(&account("alice"), 1_000);
    cluster.stall_syncs([wrong]);
    let before = cluster.write(leader, "bob", open("bob"));
    let tokens = credits(&mut cluster, leader, 0..3);
    cluster.resume_all();
    assert!(is_committed(&cluster.replies[leader][&before]));
    assert!(is_waiting(&cluster, leader, &tokens));
    cluster.blocked.clear();
    cluster.run_ms(2_000);
    assert!(tokens.iter().all(|token| is_committed(&cluster.replies[leader][token])));
    assert!(matches!(cluster.exits[wrong], Some((6, _))), "{:?}", cluster.exits);
}

#[test]
fn time_of_every_uncommitted_block_is_checked() {
    const YEAR_MS: u64 = 365 * 24 * 3_600_000;
    // Each block's lead over the clocks. Small steps must not add up either.
    let cases =
        [([0, 1, 2], true), ([0, YEAR_MS, YEAR_MS], false), ([0, 0, YEAR_MS], false), ([9_000, 18_000, 27_000], false)];
    for (ahead_ms, is_accepted) in cases {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let follower = (leader + 1) % 3;
        let node = cluster.node(leader);
        let mut state = node.state().clone();
        let applied = node.applied();
        let term = node.role().2;
        let mut records = Vec::new();
        for (ahead_ms, index) in ahead_ms.into_iter().zip(applied + 1..) {
            let executed =
                state.execute([request(&format!("c{index}"), credit("alice", 1))], cluster.true_ms() + ahead_ms);
            let header = executed.seal(&state, term, node.cx.config().name.clone());
            let header = Header { nonce: pow::mine(&header, 0, 1 << 20).unwrap(), ..header };
            records.push(Record {
                index,
                term,
                entry: Some(Entry::from(executed.block_bytes(&header))),
                members: None,
            });
            state.commit(executed, &header).unwrap();
        }
        let kind = 4_u32;
        let round = 1_u64;
        let round_trip_ticks = 0_u32;
        let append = raftbank_codec::encode(&(term, kind, applied, term, applied, round, round_trip_ticks, records));
        cluster.inject(
            leader,
            follower,
            Body::Consensus { level: 1, message: raftbank_codec::decode(&append, FRAME_BYTES_MAX).unwrap() },
        );
        let stored = cluster.node(follower).engine_status().last_index - applied;
        let is_warned = cluster.warnings[follower].iter().any(|text| text.contains("ahead of every other clock"));
        assert_eq!((stored, is_warned), if is_accepted { (3, false) } else { (0, true) }, "{ahead_ms:?}");
    }
}
