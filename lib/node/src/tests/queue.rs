//! What waits at a node, as it tells people.

use raftbank_api::{KEYS_ROWS_MAX, KeysReply, QUEUE_ROWS_MAX, QueuePlace, QueueReply, QueueRow};

use super::many::pack;
use super::*;

fn queue(bank: &mut Bank, at: usize) -> QueueReply {
    let token = bank.ask(at, NodeRequest::Queue);
    match bank.replies[at].remove(&token) {
        Some(NodeReply::Queue(queue)) => queue,
        other => panic!("{other:?}"),
    }
}

/// The id of a write.
fn id(row: &QueueRow) -> String {
    let NodeRequest::Write { request, .. } = &row.request else { panic!("{row:?}") };
    Request::decode(request).unwrap().id.to_string()
}

#[test]
fn each_request_is_told_with_its_age_and_place() {
    let (mut bank, leader) = Bank::led(3);
    let (follower, alone) = ((leader + 1) % 3, (leader + 2) % 3);
    for at in 0..3 {
        let QueueReply { node, total, rows, .. } = queue(&mut bank, at);
        assert_eq!((node, total, rows), (format!("n{}", at + 1), 0, vec![]));
    }
    bank.hold(0..3);
    bank.write(leader, "first", credit("alice", 1));
    bank.run_ms(50);
    bank.write(follower, "second", credit("alice", 2));
    bank.run_ms(20);

    let told = queue(&mut bank, leader);
    assert_eq!((told.total, told.leader), (2, Some(format!("n{}", leader + 1))));
    let rows: Vec<_> = told.rows.iter().map(|row| (id(row), &*row.asked_at, &row.place, row.waited_ms)).collect();
    let names = [leader, follower].map(|at| format!("n{}", at + 1));
    let wanted = [("first", &names[0], QueuePlace::InBlock, 70), ("second", &names[1], QueuePlace::Queued, 20)];
    for (row, (id, at, place, waited_ms)) in rows.iter().zip(&wanted) {
        assert_eq!(*row, ((*id).to_owned(), at.as_str(), place, *waited_ms));
    }
    let told = queue(&mut bank, follower);
    assert_eq!(told.rows[0].place, QueuePlace::Forwarded { to: names[0].clone() });

    bank.isolate(alone);
    bank.run_ms(1_000);
    bank.ask(alone, balance("alice"));
    let told = queue(&mut bank, alone);
    assert_eq!((&told.leader, told.total, &told.rows[0].place), (&None, 1, &QueuePlace::Waiting));
    assert!(matches!(told.rows[0].request, NodeRequest::Balance { timeout_ms: 2_000, .. }), "{told:?}");
}

#[test]
fn a_long_queue_is_cut_and_says_how_long_it_is() {
    let (mut bank, leader) = Bank::led(3);
    bank.isolate(leader);
    bank.write(leader, "alone", credit("alice", 1));
    let ids: Vec<String> = (0..QUEUE_ROWS_MAX + 10).map(|number| format!("b{number}")).collect();
    let rows: Vec<_> = ids.iter().map(|id| (id.as_str(), credit("alice", 1))).collect();
    bank.ask(leader, pack(&rows));
    bank.write(leader, "last", credit("alice", 1));
    let QueueReply { total, rows, .. } = queue(&mut bank, leader);
    assert_eq!((total, rows.len()), (QUEUE_ROWS_MAX as u64 + 12, QUEUE_ROWS_MAX));
    assert_eq!((id(&rows[0]), id(&rows[1])), ("alone".to_owned(), "b0".to_owned()));

    // Long values: not all of them fit.
    let (mut bank, leader) = Bank::led(3);
    bank.isolate(leader);
    for number in 0..100 {
        let value = vec![0; raftbank_ledger::VALUE_BYTES_MAX];
        bank.write(leader, &format!("p{number}"), Operation::Put { key: vec![number], value });
    }
    let told = queue(&mut bank, leader);
    let bytes = raftbank_codec::encode(&NodeReply::Queue(told.clone())).len();
    assert!(told.total == 100 && told.rows.len() < 100 && bytes < 5 << 20, "{} rows, {bytes} bytes", told.rows.len());
}

#[test]
fn keys_come_in_pages() {
    let (mut bank, leader) = Bank::led(3);
    let ids: Vec<String> = (0..KEYS_ROWS_MAX + 5).map(|number| format!("k{number:04}")).collect();
    let put = |id: &String| Operation::Put { key: id.clone().into_bytes(), value: vec![0; 3] };
    let rows: Vec<_> = ids.iter().map(|id| (id.as_str(), put(id))).collect();
    bank.ask(leader, pack(&rows));
    bank.run_ms(500);
    for (at, local) in [(leader, false), ((leader + 1) % 3, false), ((leader + 2) % 3, true)] {
        let (mut found, mut pages, mut after) = (Vec::new(), 0, None);
        loop {
            let request = NodeRequest::Keys { prefix: b"k".to_vec(), after, local, timeout_ms: 1_000 };
            let token = bank.ask(at, request);
            bank.run_ms(100);
            let Some(NodeReply::Keys(KeysReply { keys, next, .. })) = bank.replies[at].remove(&token) else {
                panic!("no keys")
            };
            assert!(keys.len() <= KEYS_ROWS_MAX && keys.iter().all(|(_, bytes)| *bytes == 3));
            found.extend(keys.into_iter().map(|(key, _)| String::from_utf8(key).unwrap()));
            (pages, after) = (pages + 1, next);
            if after.is_none() {
                break;
            }
        }
        assert_eq!((found, pages), (ids.clone(), 2));
    }
}
