//! Client batches: one frame, one response, and an outcome for each request.

use raftbank_api::{
    AccountReply, ApiError, BalanceReply, Command, Consistency, FailKind, Many, NodeReply, NodeRequest, Requests,
    StateQuery, Write, WriteOutcome, WriteResult, Written,
};
use raftbank_ledger::{Hash, MemberChange, Operation};

use super::cluster::{Cluster, balance, balance_of, credit, open, request, transfer};

pub(super) fn pack(requests: &[(&str, Operation)]) -> NodeRequest {
    pack_within(3_000, requests)
}

fn pack_within(timeout_ms: u32, requests: &[(&str, Operation)]) -> NodeRequest {
    let mut many = Many::default();
    for (id, operation) in requests {
        assert!(many.push(&request(id, operation.clone()).encode()));
    }
    NodeRequest::from(Write::many(many.into_bytes())).within(timeout_ms)
}

fn results(cluster: &mut Cluster, at: usize, requests: &[(&str, Operation)]) -> Vec<WriteResult> {
    let token = cluster.send(at, pack(requests));
    cluster.run_ms(4_000);
    match cluster.replies[at].remove(&token) {
        Some(NodeReply::WrittenMany { results, .. }) => results,
        other => panic!("{other:?}"),
    }
}

fn at(outcome: WriteOutcome, height: u64, index: u32, duplicate: bool) -> WriteResult {
    Ok(Written { outcome, height, index, duplicate })
}

fn code(result: &WriteResult) -> &str {
    match result {
        Ok(Written { outcome: WriteOutcome::Committed, .. }) => "committed",
        Ok(Written { outcome: WriteOutcome::Refused { code, .. }, .. }) | Err(ApiError { code, .. }) => code,
    }
}

#[test]
fn batch_shares_one_block_and_each_request_has_its_own_outcome() {
    for at_leader in [true, false] {
        let mut cluster = Cluster::new(3);
        let leader = cluster.leader();
        let node = if at_leader { leader } else { (leader + 1) % 3 };
        let requests = [
            ("a", open("alice")),
            ("b", open("bob")),
            ("c", credit("alice", 10)),
            ("d", transfer("alice", "bob", 11)),
            ("c", credit("alice", 10)),
            ("c", credit("alice", 11)),
            ("e", transfer("alice", "bob", 4)),
        ];
        let found = results(&mut cluster, node, &requests);
        let committed = |index| at(WriteOutcome::Committed, 1, index, false);
        assert_eq!(found[..3], [committed(0), committed(1), committed(2)]);
        assert_eq!(
            found.iter().map(code).collect::<Vec<_>>()[3..],
            ["insufficient_funds", "committed", "id_reused", "committed"]
        );
        assert_eq!(found[4], at(WriteOutcome::Committed, 1, 2, true));
        assert_eq!(found[6], at(WriteOutcome::Committed, 1, 4, false));
        cluster.run_ms(500);
        cluster.assert_same_tips();
        assert_eq!(cluster.balance_at(node, "alice"), Some(6));

        // Sent again, it costs no block and changes nothing.
        let again = results(&mut cluster, node, &requests[..3]);
        assert_eq!(again, [0, 1, 2].map(|index| at(WriteOutcome::Committed, 1, index, true)));
        assert_eq!(cluster.node(node).state().tip().height, 1);
    }
}

#[test]
fn batch_is_never_split_and_may_exceed_the_block_size() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    cluster.stall_syncs(0..3);
    // The block size is 100 requests. The first block is in flight while the others arrive.
    let ids: Vec<String> = (0..250).map(|number| format!("r{number}")).collect();
    let put = |id: &String| Operation::Put { key: id.clone().into_bytes(), value: Vec::new() };
    let all: Vec<(&str, Operation)> = ids.iter().map(|id| (id.as_str(), put(id))).collect();
    let first = cluster.write(leader, "first", open("first"));
    let tokens = [&all[..60], &all[60..100], &all[100..101], &all[101..]].map(|part| cluster.send(leader, pack(part)));
    for _ in 0..20 {
        cluster.sync();
    }
    assert!(cluster.replies[leader].contains_key(&first));
    let heights = tokens.map(|token| match &cluster.replies[leader][&token] {
        NodeReply::WrittenMany { results, .. } => match results[..] {
            [Ok(Written { height, .. }), .., Ok(Written { height: last, .. })] => (height, last),
            [Ok(Written { height, .. })] => (height, height),
            _ => panic!("{results:?}"),
        },
        other => panic!("{other:?}"),
    });
    assert_eq!(heights, [(2, 2), (2, 2), (3, 3), (4, 4)]);
}

#[test]
fn malformed_request_fails_its_whole_batch() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.leader();
    for node in [leader, (leader + 1) % 3] {
        let mut many = Many::default();
        assert!(many.push(&request("good", open("alice")).encode()));
        assert!(many.push(b"\x02nonsense"));
        let packed = many.into_bytes();
        // A user who may send a batch must not be able to change the members with it.
        let refound = MemberChange::Refound { number: 1, identity: Hash([1; 32]) };
        let Command::Write(Write { requests: Requests::Many(members), .. }) =
            pack(&[("m", Operation::Member(refound))]).command
        else {
            panic!()
        };
        for (requests, expected) in [
            (packed.clone(), "bad_request"),
            (members, "bad_request"),
            (packed[..9].to_vec(), "bad_batch"),
            (Vec::new(), "bad_batch"),
        ] {
            let batch = NodeRequest::from(Write::many(requests)).within(3_000);
            let token = cluster.send(node, batch);
            cluster.run_ms(100);
            let reply = cluster.replies[node].remove(&token);
            let Some(NodeReply::Failed(ApiError { kind: FailKind::Usage, code, message, .. })) = reply else {
                panic!("{reply:?}")
            };
            assert_eq!(code, expected, "{message}");
        }
    }
    assert_eq!(cluster.node(leader).state().tip().height, 0);
}

#[test]
fn batch_counts_as_pending_until_its_response() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.stall_syncs(0..3);
    let token = cluster.send(leader, pack(&[("b", credit("alice", 5)), ("c", credit("alice", 6))]));
    let local = |cluster: &mut Cluster| {
        let request = NodeRequest::read(
            StateQuery::Account { account: "alice".into(), with_metadata: false },
            Consistency::Local,
        )
        .within(1);
        let token = cluster.send(leader, request);
        match cluster.replies[leader].remove(&token) {
            Some(NodeReply::Account(AccountReply { balance: BalanceReply { state, pending, .. }, .. })) => {
                (balance_of(&state), pending)
            }
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(local(&mut cluster), (0, 11));
    cluster.resume_syncs(0..3);
    assert!(cluster.replies[leader].contains_key(&token));
    assert_eq!(local(&mut cluster), (11, 0));
}

#[test]
fn forwarded_batch_times_out_as_unknown_and_unsent_one_as_not_executed() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    // The follower still knows the leader, and its frame is lost.
    cluster.isolate(follower);
    let lost = cluster.send(follower, pack(&[("b", credit("alice", 5))]));
    cluster.run_ms(4_000);
    let kept = cluster.send(follower, pack(&[("c", credit("alice", 5))]));
    cluster.run_ms(4_000);
    let kind = |reply: &NodeReply| match reply {
        NodeReply::Failed(ApiError { kind, .. }) => *kind,
        other => panic!("{other:?}"),
    };
    assert_eq!(kind(&cluster.replies[follower][&lost]), FailKind::Unknown);
    assert_eq!(kind(&cluster.replies[follower][&kept]), FailKind::NotExecuted);
    cluster.blocked.clear();
    cluster.leader();
    let token = cluster.send(follower, pack(&[("b", credit("alice", 5)), ("c", credit("alice", 5))]));
    let read = cluster.send(follower, balance("alice"));
    cluster.run_ms(2_000);
    assert!(matches!(&cluster.replies[follower][&token], NodeReply::WrittenMany { results, .. } if results.len() == 2));
    assert!(matches!(&cluster.replies[follower][&read], NodeReply::Account(_)));
    assert_eq!(cluster.balance_at(follower, "alice"), Some(10));
}

#[test]
fn deposed_leader_forwards_its_batches() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.isolate(leader);
    let token = cluster.send(leader, pack_within(30_000, &[("b", credit("alice", 5)), ("x", credit("alice", 1))]));
    cluster.run_ms(3_000);
    cluster.blocked.clear();
    cluster.run_ms(6_000);
    let reply = &cluster.replies[leader][&token];
    assert!(
        matches!(reply, NodeReply::WrittenMany { results, .. } if results.iter().all(|result| code(result) == "committed")),
        "{reply:?}"
    );
    cluster.assert_same_tips();
    assert_eq!(cluster.balance_at(leader, "alice"), Some(6));
}

#[test]
fn backlog_of_batches_times_out_as_unknown_without_a_search_for_copies() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    cluster.isolate(follower);
    cluster.run_ms(1_000);
    let batch = pack(&vec![("b", credit("alice", 5)); raftbank_api::MANY_REQUESTS_MAX]);
    let tokens = [(); 5].map(|()| cluster.send(follower, batch.clone()));
    let single = cluster.write(follower, "c", credit("alice", 5));
    cluster.run_ms(6_000);
    let kind = |token| match &cluster.replies[follower][&token] {
        NodeReply::Failed(error) => error.kind,
        other => panic!("{other:?}"),
    };
    assert_eq!((tokens.map(kind), kind(single)), ([FailKind::Unknown; 5], FailKind::NotExecuted));
}
