//! Listings of the queue and of keys.

use raftbank_api::{
    Consistency, KEYS_ROWS_MAX, KeysReply, NodeQuery, QUEUE_ROWS_MAX, QueuePlace, QueueReply, QueueRow, QueuedRequest,
    StateQuery,
};

use super::batches::pack;
use super::*;

fn queue(cluster: &mut Cluster, at: usize) -> QueueReply {
    let token = cluster.send(at, NodeRequest::from(NodeQuery::Queue));
    match cluster.replies[at].remove(&token) {
        Some(NodeReply::Queue(queue)) => queue,
        other => panic!("{other:?}"),
    }
}

fn id(row: &QueueRow) -> String {
    let QueuedRequest::Write(request) = &row.request else { panic!("{row:?}") };
    Request::decode(request).unwrap().id.to_string()
}

#[test]
fn queue_shows_the_age_and_stage_of_each_request() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let follower = (leader + 1) % 3;
    let alone = (leader + 2) % 3;
    for at in 0..3 {
        let QueueReply { node, total, rows, .. } = queue(&mut cluster, at);
        assert_eq!((node, total, rows), (format!("n{}", at + 1), 0, vec![]));
    }
    cluster.stall_syncs(0..3);
    cluster.write(leader, "first", credit("alice", 1));
    cluster.run_ms(50);
    cluster.write(follower, "second", credit("alice", 2));
    cluster.run_ms(20);

    let reported = queue(&mut cluster, leader);
    assert_eq!((reported.total, reported.leader), (2, Some(format!("n{}", leader + 1))));
    let rows: Vec<_> = reported.rows.iter().map(|row| (id(row), &*row.asked_at, &row.place, row.waited_ms)).collect();
    let names = [leader, follower].map(|at| format!("n{}", at + 1));
    let expected = [("first", &names[0], QueuePlace::InBlock, 70), ("second", &names[1], QueuePlace::Queued, 20)];
    for (row, (id, at, place, waited_ms)) in rows.iter().zip(&expected) {
        assert_eq!(*row, ((*id).to_owned(), at.as_str(), place, *waited_ms));
    }
    let reported = queue(&mut cluster, follower);
    assert_eq!(reported.rows[0].place, QueuePlace::Forwarded { to: names[0].clone() });

    cluster.isolate(alone);
    cluster.run_ms(1_000);
    cluster.send(alone, balance("alice"));
    let reported = queue(&mut cluster, alone);
    assert_eq!((&reported.leader, reported.total, &reported.rows[0].place), (&None, 1, &QueuePlace::Waiting));
    assert!(matches!(reported.rows[0].request, QueuedRequest::Read(StateQuery::Account { .. })), "{reported:?}");
}

#[test]
fn long_queue_is_truncated_and_reports_its_length() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.isolate(leader);
    cluster.write(leader, "alone", credit("alice", 1));
    let ids: Vec<String> = (0..QUEUE_ROWS_MAX + 10).map(|number| format!("b{number}")).collect();
    let rows: Vec<_> = ids.iter().map(|id| (id.as_str(), credit("alice", 1))).collect();
    cluster.send(leader, pack(&rows));
    cluster.write(leader, "last", credit("alice", 1));
    let QueueReply { total, rows, .. } = queue(&mut cluster, leader);
    assert_eq!((total, rows.len()), (QUEUE_ROWS_MAX as u64 + 12, QUEUE_ROWS_MAX));
    assert_eq!((id(&rows[0]), id(&rows[1])), ("alone".to_owned(), "b0".to_owned()));

    // With large values, the limit on bytes applies.
    let (mut cluster, leader) = Cluster::with_leader(3);
    cluster.isolate(leader);
    for number in 0..100 {
        let value = vec![0; raftbank_ledger::VALUE_BYTES_MAX];
        cluster.write(leader, &format!("p{number}"), Operation::Put { key: vec![number], value });
    }
    let reported = queue(&mut cluster, leader);
    let bytes = raftbank_codec::encode(&NodeReply::Queue(reported.clone())).len();
    assert_eq!(reported.total, 100, "{} rows, {bytes} bytes", reported.rows.len());
    assert!(reported.rows.len() < 100, "{} rows, {bytes} bytes", reported.rows.len());
    assert!(bytes < 5 << 20, "{} rows, {bytes} bytes", reported.rows.len());
}

#[test]
fn keys_are_paginated() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let ids: Vec<String> = (0..KEYS_ROWS_MAX + 5).map(|number| format!("k{number:04}")).collect();
    let put = |id: &String| Operation::Put { key: id.clone().into_bytes(), value: vec![0; 3] };
    let rows: Vec<_> = ids.iter().map(|id| (id.as_str(), put(id))).collect();
    cluster.send(leader, pack(&rows));
    cluster.run_ms(500);
    for (at, local) in [(leader, false), ((leader + 1) % 3, false), ((leader + 2) % 3, true)] {
        let mut found = Vec::new();
        let mut pages = 0;
        let mut after = None;
        loop {
            let request = NodeRequest::read(
                StateQuery::Keys { prefix: b"k".to_vec(), after },
                if local { Consistency::Local } else { Consistency::Linearizable },
            )
            .within(1_000);
            let token = cluster.send(at, request);
            cluster.run_ms(100);
            let Some(NodeReply::Keys(KeysReply { keys, next, .. })) = cluster.replies[at].remove(&token) else {
                panic!("no keys")
            };
            assert!(keys.len() <= KEYS_ROWS_MAX);
            assert!(keys.iter().all(|(_, bytes)| *bytes == 3));
            found.extend(keys.into_iter().map(|(key, _)| String::from_utf8(key).unwrap()));
            pages += 1;
            after = next;
            if after.is_none() {
                break;
            }
        }
        assert_eq!((found, pages), (ids.clone(), 2));
    }
}
