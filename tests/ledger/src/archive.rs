//! Eviction changes no decision, and a snapshot restores the state.
#![allow(clippy::unwrap_used)]

use super::*;

/// Answers a lookup as an archive of the blocks up to this state's tip would.
pub(super) fn fetch(archive: &State, asked: Vec<RequestId>) -> Fetched {
    let row = |id: &RequestId| {
        let hold = archive.pendings().get(id).filter(|hold| !hold.is_open()).cloned();
        Some((
            id.clone(),
            Archived { record: archive.request(id)?.clone(), hold, refund: archive.returned(id).cloned() },
        ))
    };
    Fetched { as_of: archive.tip().height, found: asked.iter().filter_map(row).collect(), asked }
}

/// Restores a state as a restart does: from a snapshot after the first `archived` blocks, and a replay of the rest.
pub(super) fn restored(blocks: &[Block], archived: usize) -> State {
    let genesis = genesis().block().unwrap();
    let archive = replayed(&blocks[..archived]).unwrap();
    let (mut replay, _) = Replay::new(&genesis, 7).unwrap();
    let changes: Vec<_> =
        blocks[..archived].iter().map(|block| replay.apply(block, Fetched::none()).unwrap().changes).collect();
    replay.evict();
    let mut bytes = Vec::new();
    replay.write_snapshot(|piece| std::io::Write::write_all(&mut bytes, piece)).unwrap();
    let mut replay = Replay::from_snapshot(&genesis, &blocks[archived - 1].header, &bytes, 9).unwrap();
    for block in &blocks[archived..] {
        let asked = replay.state().references(block.entries.iter().map(|entry| &entry.request));
        replay.apply(block, &fetch(&archive, asked)).unwrap();
    }
    let mut leaves = Vec::new();
    for (id, row) in fetch(&archive, archive.ids().sorted().into_iter().map(|(id, _)| id).collect()).found {
        let last_to = |has_id: &dyn Fn(&Changes) -> bool| {
            blocks.iter().zip(&changes).rfind(|(_, changes)| has_id(changes)).unwrap().0
        };
        if let Some(hold) = row.hold
            && Some(last_to(&|changes| changes.finished_holds().any(|(other, _)| *other == id)).header.height)
                <= replay.finished_holds_until()
        {
            leaves.extend(replay.hold_leaf(&id, &hold));
        }
        leaves.extend(row.refund.filter(Returned::is_refunded).map(|total| {
            replay.refund_leaf(&id, &total, last_to(&|changes| changes.refunds().any(|(other, _)| *other == id)).seed())
        }));
    }
    replay.finish_with(leaves).unwrap()
}

pub(super) fn refund(id: &str, operation: Operation, value: u64) -> Operation {
    let original =
        Box::new(Original { metadata: Default::default(), id: RequestId::parse(id).unwrap(), date: None, operation });
    Operation::Reverse { original, amount: Some(amount(value)), memo: String::new() }
}

fn rent() -> Operation {
    transfer("alice", "bob", 10)
}

/// A partly refunded payment, a posted hold, an open one, a value and a voter change.
fn sample_chain() -> (State, Vec<Block>) {
    let mut state = fresh();
    let (name, key) = member("n4", 4);
    let batches = [
        vec![request("rent", rent()), request("done", pending("alice", "bob", 5, 99))],
        vec![request("back", refund("rent", rent(), 6)), request("post", post("done", 0))],
        vec![
            request("open", pending("alice", "bob", 7, 99)),
            request("key", put("k", "v")),
            request("n4", Operation::Member(MemberChange::Add { name, key, votes: false })),
            request("n1", Operation::Member(MemberChange::Remove { name: NodeName::parse("n1").unwrap() })),
        ],
    ];
    let blocks = batches.map(|batch| push(&mut state, batch).0).to_vec();
    (state, blocks)
}

#[test]
fn evicted_requests_are_still_paid_and_refunded_only_once() {
    let (full, _) = sample_chain();
    let mut state = full.clone();
    state.evict(3);
    assert_eq!((state.ids().len(), state.pendings().rows().len()), (0, 1));
    assert_eq!(state.returned(&RequestId::parse("rent").unwrap()), None);
    let batch = [
        request("rent", rent()),
        request("key", rent()),
        request("a", refund("rent", rent(), 5)),
        request("b", refund("rent", rent(), 4)),
        request("c", post("done", 0)),
        request("d", refund("done", pending("alice", "bob", 5, 99), 5)),
        request("e", post("open", 0)),
    ];
    let executed = state.execute_with(&fetch(&full, state.lookup(batch.iter())), &batch, 2_000);
    let expected =
        ["duplicate", "id_reused", "exceeds_original", "committed", "already_posted", "committed", "committed"];
    assert_eq!(outcomes(&executed.decisions), expected);
    assert_eq!(executed.state_root, full.execute(&batch, 2_000).state_root);
}

#[test]
fn lookup_covers_only_its_own_requests_until_the_next_eviction() {
    let (archive, _) = sample_chain();
    let mut state = archive.clone();
    state.evict(3);
    let batch = [request("late", rent()), request("other", void("done"))];
    let fetched = fetch(&archive, state.lookup(batch.iter()));
    assert!(state.is_covered(&fetched, batch.iter()));
    assert!(state.is_covered(&fetched, batch[1..].iter()));
    assert!(!state.is_covered(&fetched, [request("unasked", rent())].iter()));
    assert!(!state.is_covered(&fetch(&archive, vec![batch[1].id.clone()]), batch[1..].iter()), "the hold is missing");

    let executed = state.execute_with(&fetched, &batch, 2_000);
    let header = executed.seal(&state, 3, NodeName::parse("n2").unwrap());
    state.commit(executed, &header).unwrap();
    assert!(state.is_covered(&fetched, batch.iter()), "memory has what the lookup lacks");
    state.evict(4);
    assert!(!state.is_covered(&fetched, batch.iter()), "a stale lookup would pay twice");
}

#[test]
#[should_panic(expected = "the batch was looked up first")]
fn executing_without_a_lookup_panics_instead_of_paying_twice() {
    let (mut state, _) = sample_chain();
    state.evict(3);
    state.execute([request("rent", rent())], 2_000);
}

#[test]
fn refund_total_stays_in_memory_until_its_last_change_is_archived() {
    let (mut state, _) = sample_chain();
    push(&mut state, vec![request("more", refund("rent", rent(), 1))]);
    let total = |state: &State| state.returned(&RequestId::parse("rent").unwrap()).map(|refund| refund.amount);
    state.evict(3);
    assert_eq!((total(&state), state.ids().len()), (Some(7), 1));
    state.evict(4);
    state.evict(2);
    assert_eq!((total(&state), state.archived()), (None, Some(4)));
}

#[test]
fn snapshot_restores_the_state_and_a_corrupt_one_is_refused() {
    let (full, blocks) = sample_chain();
    let genesis = genesis().block().unwrap();
    let (mut replay, _) = Replay::new(&genesis, 7).unwrap();
    for block in &blocks {
        drop(replay.push(block).unwrap());
    }
    replay.evict();
    let mut bytes = Vec::new();
    let collect = |piece: &[u8]| {
        bytes.extend_from_slice(piece);
        Ok::<_, ()>(())
    };
    replay.write_snapshot(collect).unwrap();

    let [done, rent] = ["done", "rent"].map(|id| RequestId::parse(id).unwrap());
    let evicted = [
        (pending_key(&done), Hash::of(&[&full.pendings().get(&done).unwrap().encode()])),
        (returned_key(&rent), Hash::of(&[&full.returned(&rent).unwrap().encode()])),
    ];
    let restore = |height: usize, bytes: &[u8], evicted: &[(Hash, Hash)]| {
        Replay::from_snapshot(&genesis, &blocks[height - 1].header, bytes, 9)?
            .finish_with(evicted.iter().copied().map(Leaf::from).collect())
    };
    let state = restore(3, &bytes, &evicted).unwrap();
    assert_eq!((state.tip(), state.log(), state.members()), (full.tip(), full.log(), full.members()));
    assert!(state.accounts().eq(full.accounts()));
    assert!(state.values().eq(full.values()));
    assert!(state.pendings().open().eq(full.pendings().open()));
    assert_eq!((state.archived(), state.pendings().held(&account("alice"))), (Some(3), 7));

    assert!(matches!(restore(3, &bytes, &evicted[1..]), Err(Violation::StateRoot { .. })));
    assert!(restore(1, &bytes, &evicted).is_err(), "another height");
    let (id, hold) = full.pendings().open().next().unwrap();
    let hold = hold.encode();
    let row = [&[id.as_str().len() as u8], id.as_str().as_bytes(), &(hold.len() as u16).to_be_bytes(), &hold].concat();
    let at = bytes.windows(row.len()).position(|window| window == row).unwrap();
    let mut repeated = [&bytes[..at], &row, &bytes[at..]].concat();
    // The last byte of the count of holds.
    repeated[at - 1] += 1;
    assert!(restore(3, &repeated, &evicted).unwrap_err().to_string().contains("is repeated"));
    assert!((0..bytes.len()).all(|length| restore(3, &bytes[..length], &evicted).is_err()));
    for position in 0..bytes.len() {
        let mut flipped = bytes.clone();
        flipped[position] ^= 1 << (position % 8);
        // The state root covers neither the log tree's peaks nor the earlier voters: the file's checksum does.
        if let Ok(state) = restore(3, &flipped, &evicted) {
            assert!(state.accounts().eq(full.accounts()), "byte {position}");
            assert!(state.values().eq(full.values()), "byte {position}");
            assert!(state.pendings().open().eq(full.pendings().open()), "byte {position}");
        }
    }
}
