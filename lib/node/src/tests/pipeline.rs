//! Several blocks in flight under one leader: their bounds, their sizes, and what drains them.

use raftbank_api::{AccountReply, Consistency, LeaderRequest, StateQuery, Write};
use raftbank_ledger::{MemberChange, NodeName, Original};

use super::batches::pack;
use super::cluster::{money, request, write};
use super::*;
use crate::BLOCKS_IN_FLIGHT_MAX;

/// Sends one credit of 1 for each number.
pub(super) fn credits(cluster: &mut Cluster, at: usize, numbers: std::ops::Range<usize>) -> Vec<u64> {
    numbers.map(|number| cluster.write_within(30_000, at, &format!("c{number}"), credit("alice", 1))).collect()
}

pub(super) fn written(cluster: &Cluster, at: usize, token: u64) -> &Written {
    match cluster.replies[at].get(&token) {
        Some(NodeReply::Written(written)) => written,
        Some(NodeReply::Executed(reply)) => &reply.written,
        other => panic!("{other:?}"),
    }
}

pub(super) fn is_waiting(cluster: &Cluster, at: usize, tokens: &[u64]) -> bool {
    tokens.iter().all(|token| !cluster.replies[at].contains_key(token))
}

fn debit(units: u64) -> Operation {
    Operation::Debit { account: account("alice"), amount: money(units), memo: String::new() }
}

/// Returns the number of requests in each of the last blocks that a node has written.
fn last_sizes(cluster: &Cluster, at: usize, count: usize) -> Vec<usize> {
    let blocks = &cluster.written[at];
    blocks[blocks.len() - count..].iter().map(|block| block.entries.len()).collect()
}

#[test]
fn blocks_build_on_their_uncommitted_parents_and_commit_in_one_round_trip() {
    for offset in [0, 1] {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let at = (leader + offset) % 3;
        let height = cluster.node(leader).state().tip().height;
        cluster.stall_followers(leader);
        let mut tokens = credits(&mut cluster, at, 0..3);
        tokens.extend([("spend", 3), ("overdraw", 1)].map(|(id, units)| cluster.write(at, id, debit(units))));
        assert_eq!(cluster.node(leader).blocks_in_flight(), 5);
        assert!(is_waiting(&cluster, at, &tokens), "not even a refusal is reported before its commit");
        cluster.sync();
        for (token, height) in tokens.iter().zip(height + 1..) {
            let written = written(&cluster, at, *token);
            assert_eq!((written.height, written.duplicate), (height, false));
            assert_eq!(written.outcome == WriteOutcome::Committed, *token != tokens[4]);
        }
        cluster.resume_all();
        cluster.assert_same_tips();
    }
}

#[test]
fn one_block_is_in_flight_until_level_3_is_applied() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    for level in [2, 3] {
        cluster.stall_followers(leader);
        credits(&mut cluster, leader, 10 * level..10 * level + 3);
        assert_eq!(cluster.node(leader).blocks_in_flight(), 1);
        cluster.resume_all();
        cluster.stall_followers(leader);
        let id = format!("to-{level}");
        let timeout_ms = 3_000;
        cluster.send(leader, NodeRequest::from(LeaderRequest::Finalize { id, level: level as u32 }).within(timeout_ms));
        credits(&mut cluster, leader, 100 * level..100 * level + 3);
        assert_eq!(cluster.node(leader).blocks_in_flight(), 1, "nothing follows the level record");
        cluster.resume_all();
        assert_eq!(cluster.node(leader).state().level(), level as u32);
    }
    cluster.stall_followers(leader);
    credits(&mut cluster, leader, 0..3);
    assert_eq!(cluster.node(leader).blocks_in_flight(), 3);
}

#[test]
fn blocks_in_flight_are_bounded_in_number_and_bytes() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.stall_followers(leader);
    credits(&mut cluster, leader, 0..BLOCKS_IN_FLIGHT_MAX + 8);
    assert_eq!(cluster.node(leader).blocks_in_flight(), BLOCKS_IN_FLIGHT_MAX);
    cluster.resume_all();
    assert_eq!(last_sizes(&cluster, leader, 2), [1, 8]);

    for id in 0..3 {
        cluster.restart(id, |config| config.bytes_in_flight_max = 100_000);
    }
    let leader = cluster.leader();
    cluster.stall_followers(leader);
    let put = |key: u8| Operation::Put { key: vec![key], value: vec![7; 40_000] };
    let tokens = [0, 1, 2, 3, 4].map(|key| cluster.write(leader, &format!("put-{key}"), put(key)));
    assert_eq!(cluster.node(leader).blocks_in_flight(), 3);
    cluster.resume_all();
    assert!(tokens.iter().all(|token| is_committed(&cluster.replies[leader][token])));
}

#[test]
fn blocks_grow_while_the_leader_syncs_or_a_window_is_open() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.stall_syncs(0..3);
    credits(&mut cluster, leader, 0..10);
    assert_eq!(cluster.node(leader).blocks_in_flight(), 1);
    cluster.windows = Some(Vec::new());
    cluster.resume_syncs([leader]);
    credits(&mut cluster, leader, 10..15);
    let [(_, window)] = cluster.windows.take().unwrap()[..] else { panic!("one timer") };
    cluster.event(leader, Event::WindowExpired { window });
    assert_eq!((cluster.node(leader).blocks_in_flight(), last_sizes(&cluster, leader, 2)), (2, vec![1, 14]));
}

#[test]
fn requests_that_arrive_together_share_a_block() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let event = |token: u64| Event::Request {
        token: 1_000 + token,
        request: write(&format!("c{token}"), credit("alice", 1), 100),
    };
    for token in 0..4 {
        cluster.hosts[leader].driver.push(event(token));
    }
    cluster.event(leader, event(4));
    assert_eq!(last_sizes(&cluster, leader, 1), [5]);
}

#[test]
fn full_blocks_wait_for_no_sync_but_leave_one_at_a_time() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.stall_syncs(0..3);
    cluster.windows = Some(Vec::new());
    let batch = |cluster: &mut Cluster, name: &str| {
        let ids: Vec<_> = (0..100).map(|number| format!("{name}{number}")).collect();
        let mut requests: Vec<_> = ids.iter().map(|id| (id.as_str(), credit("alice", 1))).collect();
        requests.push(("shared", credit("alice", 7)));
        cluster.send(leader, pack(&requests))
    };
    let tokens = ["a", "b", "c"].map(|name| batch(&mut cluster, name));
    for in_flight in 1..3 {
        assert_eq!(cluster.node(leader).blocks_in_flight(), in_flight);
        let window = cluster.node(leader).open_window().unwrap();
        cluster.event(leader, Event::WindowExpired { window });
    }
    assert_eq!(last_sizes(&cluster, leader, 3), [101, 100, 100]);
    cluster.deliver();
    cluster.resume_all();
    let shared = tokens.map(|token| match &cluster.replies[leader][&token] {
        NodeReply::WrittenMany { results, .. } => results[100].clone().unwrap(),
        other => panic!("{other:?}"),
    });
    assert_eq!(shared.each_ref().map(|written| written.duplicate), [false, true, true]);
    assert!(shared.iter().all(|written| (written.height, written.index) == (shared[0].height, 100)));
    assert_eq!(cluster.balance_at(leader, "alice"), Some(307));
}

#[test]
fn repeat_of_an_id_in_flight_waits_for_its_commit_and_delays_nothing() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    assert!(is_committed(&cluster.execute(leader, "old", credit("alice", 5))));
    for id in 0..3 {
        cluster.evict(id);
    }
    cluster.stall_followers(leader);
    let first = cluster.write(leader, "x", credit("alice", 1));
    let repeats = [1, 2].map(|units| cluster.write(leader, "x", credit("alice", units)));
    let impatient = cluster.write_within(10, leader, "x", credit("alice", 1));
    let old = cluster.write(leader, "old", credit("alice", 5));
    assert!(written(&cluster, leader, old).duplicate, "the committed chain decides this one");
    cluster.write(leader, "y", credit("alice", 1));
    cluster.run_ms(50);
    assert_eq!(cluster.node(leader).blocks_in_flight(), 2);
    assert!(is_waiting(&cluster, leader, &repeats));
    assert!(matches!(cluster.replies[leader][&impatient], NodeReply::Failed(ApiError { kind: FailKind::Unknown, .. })));
    cluster.resume_all();
    let first = written(&cluster, leader, first).clone();
    assert_eq!(written(&cluster, leader, repeats[0]), &Written { duplicate: true, ..first });
    assert!(matches!(&cluster.replies[leader][&repeats[1]], NodeReply::Failed(error) if error.code == "id_reused"));
    assert_eq!(cluster.balance_at(leader, "alice"), Some(7));
}

#[test]
fn membership_change_is_alone_in_flight() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.stall_followers(leader);
    let mut tokens = credits(&mut cluster, leader, 0..2);
    let name = NodeName::parse(&format!("n{}", (leader + 1) % 3 + 1)).unwrap();
    let request = request("remove", Operation::Member(MemberChange::Remove { name })).encode();
    let change = NodeRequest::from(Write::one(request)).within(3_000);
    tokens.push(cluster.send(leader, change));
    assert_eq!(cluster.node(leader).blocks_in_flight(), 2, "the change waits for the blocks before it");
    cluster.sync();
    tokens.extend(credits(&mut cluster, leader, 2..4));
    assert_eq!(cluster.node(leader).blocks_in_flight(), 1, "nothing follows the change");
    assert!(is_waiting(&cluster, leader, &tokens[2..]));
    cluster.resume_all();
    assert!(tokens.iter().all(|token| is_committed(&cluster.replies[leader][token])));
    assert_eq!(cluster.warnings[leader], [""; 0]);
}

#[test]
fn remainder_counts_the_refunds_in_every_block_in_flight() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let payment = transfer("alice", "bob", 100);
    for (id, operation) in [("bob", open("bob")), ("cash", credit("alice", 100)), ("paid", payment.clone())] {
        cluster.write(leader, id, operation);
    }
    let original = Box::new(Original::of(&request("paid", payment)));
    let refund = |units| Operation::Reverse { original: original.clone(), amount: Some(money(units)), memo: "".into() };
    cluster.stall_followers(leader);
    cluster.write(leader, "first", refund(10));
    cluster.write(leader, "second", refund(20));
    credits(&mut cluster, leader, 0..1);
    let request = request("rest", refund(100)).encode();
    let rest = cluster.send(
        leader,
        NodeRequest::from(Write { with_details: true, is_remainder: true, ..Write::one(request) }).within(3_000),
    );
    assert_eq!(cluster.node(leader).blocks_in_flight(), 4);
    cluster.resume_all();
    assert_eq!(written(&cluster, leader, rest).outcome, WriteOutcome::Committed);
    assert_eq!(cluster.balance_at(leader, "bob"), Some(0));
}

#[test]
fn lookup_is_repeated_if_a_parent_is_committed_and_evicted_meanwhile() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.evict(leader);
    cluster.stall_followers(leader);
    credits(&mut cluster, leader, 0..2);
    cluster.slow_lookups.insert(leader, Vec::new());
    let retry = credits(&mut cluster, leader, 1..2)[0];
    cluster.resume_all();
    cluster.evict(leader);
    assert_eq!([(); 3].map(|()| cluster.complete_lookups(leader)), [1, 1, 0]);
    assert!(written(&cluster, leader, retry).duplicate);
    assert_eq!(cluster.balance_at(leader, "alice"), Some(2));
}

#[test]
fn block_is_mined_while_its_parents_commit() {
    let mut cluster = Cluster::with_difficulty(3, 4);
    for id in 0..3 {
        cluster.restart(id, |config| config.nonces_inline = 0);
    }
    let leader = cluster.leader();
    cluster.write(leader, "open", open("alice"));
    cluster.finalize(leader, 3);
    cluster.stall_followers(leader);
    let mut tokens = credits(&mut cluster, leader, 0..2);
    assert_eq!(cluster.node(leader).blocks_in_flight(), 2);
    cluster.slow_mining = Some(Vec::new());
    tokens.extend(credits(&mut cluster, leader, 2..4));
    cluster.resume_all();
    assert_eq!((cluster.node(leader).blocks_in_flight(), cluster.balance_at(leader, "alice")), (0, Some(2)));
    let [job] = <[_; 1]>::try_from(cluster.slow_mining.take().unwrap()).unwrap();
    cluster.hosts[leader].complete(job, None);
    cluster.run_ms(100);
    assert!(tokens.iter().all(|token| is_committed(&cluster.replies[leader][token])));
    cluster.assert_same_tips();
}

#[test]
fn pending_amount_covers_the_writes_that_are_in_flight_at_each_read() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let pending = |cluster: &mut Cluster| {
        let token = cluster.send(
            leader,
            NodeRequest::read(
                StateQuery::Account { account: "alice".into(), with_metadata: false },
                Consistency::Local,
            )
            .within(10),
        );
        let NodeReply::Account(AccountReply { balance, .. }) = &cluster.replies[leader][&token] else {
            panic!("a balance")
        };
        balance.pending
    };
    cluster.stall_followers(leader);
    credits(&mut cluster, leader, 0..2);
    assert_eq!([pending(&mut cluster), pending(&mut cluster)], [2, 2]);
    credits(&mut cluster, leader, 2..3);
    cluster.sync();
    credits(&mut cluster, leader, 3..7);
    assert_eq!(pending(&mut cluster), 4);
    cluster.resume_all();
    assert_eq!(pending(&mut cluster), 0);
}
