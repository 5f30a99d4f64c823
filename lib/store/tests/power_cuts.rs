//! Power cuts on the in-memory store: all synced writes survive, and a prefix of the unsynced ones.

use crate::common::{self, ModelLog};
use raftbank_consensus::{HardState, NodeId, Write};
use raftbank_store::{Batch, MemoryDisk, Reader, Store};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha12Rng;

fn disk() -> MemoryDisk {
    MemoryDisk::create(&common::meta(), &common::genesis()).unwrap()
}

#[test]
fn rollback_below_the_watermark_is_detected() {
    let write = |term: u64, chain: &ModelLog, from: u64| {
        let mut batch = chain.append_batch(from);
        batch.writes.insert(0, Write::Hard(HardState { term, vote: None }));
        batch
    };
    // Detected after a new term, or after a record once the watermark was synced. A younger record is not covered.
    for (term, syncs_watermark, is_detected) in [(2, false, true), (1, true, true), (1, false, false)] {
        let disk = disk();
        let mut chain = ModelLog::new();
        chain.small_block(1);
        let (mut store, _, _) = disk.open(&common::expected()).unwrap();
        store.write(&write(1, &chain, 1)).unwrap();
        store.sync().unwrap();
        store.sync_watermark().unwrap();
        let backup = disk.image();
        chain.small_block(1);
        store.write(&write(term, &chain, 2)).unwrap();
        store.sync().unwrap();
        if syncs_watermark {
            store.sync_watermark().unwrap();
        }
        disk.crash(|_| 0);
        disk.roll_back(backup);
        match disk.open(&common::expected()) {
            Err(error) => {
                assert!(is_detected, "{error}");
                assert_eq!(error.exit_code(), 6, "{error}");
            }
            Ok(_) => assert!(!is_detected, "term {term}, watermark synced: {syncs_watermark}"),
        };
    }
}

#[test]
fn power_cut_keeps_synced_writes_and_a_prefix_of_the_rest() {
    let mut lost_total = 0;
    let mut kept_some = 0;
    for seed in 0..common::rounds(25, 100) {
        let mut rng = ChaCha12Rng::seed_from_u64(seed);
        let disk = disk();
        let (mut store, reader, _) = disk.open(&common::expected()).unwrap();
        let mut chain = ModelLog::new();
        store
            .write(&Batch { writes: vec![Write::Hard(HardState { term: 1, vote: None })], ..Batch::default() })
            .unwrap();
        let mut synced = 0;
        for _ in 0..rng.random_range(1..20) {
            let from = chain.last_index() + 1;
            chain.small_block(1);
            chain.small_block(1);
            store.write(&chain.append_batch(from)).unwrap();
            if rng.random_bool(0.3) {
                store.sync().unwrap();
                assert_eq!(disk.unsynced(), 0);
                synced = chain.last_index();
            }
        }
        let unsynced = disk.unsynced();
        let lost = disk.crash(|steps| rng.random_range(0..=steps));
        lost_total += lost;
        assert!(store.write(&Batch::default()).is_err(), "a store outlived its machine");
        drop((store, reader));
        let (_store, reader, opened) = disk.open(&common::expected()).unwrap();
        let last = opened.durable.last_index;
        assert!(last >= synced);
        assert!(last <= chain.last_index());
        if last > synced && lost > 0 {
            kept_some += 1;
        }
        if unsynced == 0 {
            assert_eq!(last, chain.last_index());
        }
        assert_eq!(reader.records(0, usize::MAX).unwrap(), chain.records(0)[..=last as usize]);
        // Whatever an open has returned is durable.
        drop((_store, reader));
        disk.crash(|_| 0);
        assert_eq!(disk.open(&common::expected()).unwrap().2.durable.last_index, last);
    }
    assert!(lost_total > 0, "{lost_total} {kept_some}");
    assert!(kept_some > 0, "{lost_total} {kept_some}");
}

#[test]
fn failed_sync_is_final_and_loses_unsynced_writes() {
    let disk = disk();
    let (mut store, _reader, _) = disk.open(&common::expected()).unwrap();
    let mut chain = ModelLog::new();
    let mut batch = Batch { writes: vec![Write::Hard(HardState { term: 1, vote: None })], ..Batch::default() };
    store.write(&batch).unwrap();
    store.sync().unwrap();
    chain.small_block(1);
    batch = chain.append_batch(1);
    store.write(&batch).unwrap();
    disk.fail_next_sync();
    assert_eq!(store.sync().unwrap_err().exit_code(), 7);
    assert_eq!(store.sync().unwrap_err().exit_code(), 7, "a second sync must not succeed");
    assert_eq!(store.write(&batch).unwrap_err().exit_code(), 7);
    disk.crash(|_| 0);
    drop(store);
    let opened = disk.open(&common::expected()).unwrap().2;
    assert_eq!((opened.durable.hard.term, opened.durable.last_index), (1, 0));
}

#[test]
fn idle_sync_is_free() {
    let disk = disk();
    let (mut store, _reader, _) = disk.open(&common::expected()).unwrap();
    for _ in 0..5 {
        store.sync().unwrap();
    }
    assert_eq!(disk.syncs(), 0);
}

#[test]
fn stale_incarnation_table_is_detected() {
    for known in [false, true] {
        let disk = disk();
        let (mut store, _, _) = disk.open(&common::expected()).unwrap();
        let older = disk.image();
        store.write(&Batch { peers: vec![(NodeId(1), 7)], ..Batch::default() }).unwrap();
        // A power cut may lose unsynced writes, on which nothing depends.
        if known {
            store.sync().unwrap();
        }
        disk.crash(|_| 0);
        assert_eq!(disk.has_newer_incarnations_than(&older), known);
        disk.roll_back_incarnations(&older);
        match disk.open(&common::expected()) {
            Err(error) => {
                assert!(known, "{error}");
                assert_eq!(error.exit_code(), 6, "{error}");
            }
            Ok(_) => assert!(!known),
        };
    }
}
