//! Creating, opening, copying and locking data directories.

use crate::common::{self, ModelLog};
use raftbank_consensus::{HardState, NodeId, Write};
use raftbank_ledger::{Hash, LEVEL_MAX, NodeName, Request, RequestId};
use raftbank_store::{Batch, Expected, Meta, Reader, SledStore, Store, StoreError};
use std::fs;
use std::path::Path;

fn create(dir: &Path) {
    SledStore::create(dir, &common::meta(), &common::genesis()).unwrap();
}

/// Returns the error with which opening fails.
fn open_error(dir: &Path) -> StoreError {
    match SledStore::open(dir, &common::expected()) {
        Ok(_) => panic!("opened"),
        Err(error) => error,
    }
}

fn format_of(dir: &Path) -> u8 {
    fs::read(dir.join("meta")).unwrap()[11]
}

#[test]
fn new_directory_has_the_format_of_its_first_level() {
    for (level, format) in [(2, 9), (3, 10), (4, 11)] {
        let base = tempfile::tempdir().unwrap();
        let genesis = common::genesis_at(level);
        SledStore::create(base.path(), &Meta { cluster_id: genesis.hash(), ..common::meta() }, &genesis).unwrap();
        assert_eq!(format_of(base.path()), format);
    }
}

#[test]
fn unknown_feature_level_is_reported_as_newer() {
    for (level, format) in [(2, 9), (3, 10), (4, 11), (5, 12), (6, 13), (LEVEL_MAX + 1, 13)] {
        let base = tempfile::tempdir().unwrap();
        create(base.path());
        let (mut store, reader, _) = SledStore::open(base.path(), &common::expected()).unwrap();
        let mut chain = ModelLog::new();
        store
            .write(&Batch { writes: vec![Write::Hard(HardState { term: 1, vote: None })], ..Batch::default() })
            .unwrap();
        chain.small_block(1);
        store.write(&chain.append_batch(1)).unwrap();
        store.sync().unwrap();
        chain.block(1, vec![Request::raise_level(RequestId::parse("finalize").unwrap(), level)]);
        store.write(&chain.append_batch(2)).unwrap();
        store.write(&Batch { state: vec![chain.applied(1), chain.applied(2)], ..Batch::default() }).unwrap();
        store.close().unwrap();
        drop(reader);
        SledStore::renumber(base.path(), 5).unwrap();
        assert_eq!(format_of(base.path()), format, "a release is locked out only by a level that it lacks");
        match SledStore::open(base.path(), &common::expected()) {
            Ok((_, _, opened)) => {
                assert!(opened.state.level() == level);
                assert!(level <= LEVEL_MAX);
            }
            Err(error) => {
                assert_eq!((error.exit_code(), level), (2, LEVEL_MAX + 1), "{error}");
                assert!(error.to_string().contains("written by a newer version"), "{error}");
            }
        }
    }
}

#[test]
fn open_reports_a_missing_or_foreign_directory_and_creates_nothing() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    assert!(matches!(open_error(&dir), StoreError::Missing { .. }));
    assert!(!dir.exists());
    fs::create_dir(&dir).unwrap();
    assert!(matches!(open_error(&dir), StoreError::Missing { .. }));
    fs::write(dir.join("letter.txt"), "hello").unwrap();
    assert!(matches!(open_error(&dir), StoreError::Missing { .. }));
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);
    assert!(matches!(SledStore::open_copy(&dir), Err(StoreError::Missing { .. })));
}

#[test]
fn create_rejects_a_non_empty_directory() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("deep/data");
    create(&dir);
    let before = common::snapshot(&dir);
    let again = SledStore::create(&dir, &common::meta(), &common::genesis()).unwrap_err();
    assert!(matches!(again, StoreError::AlreadyThere { .. }), "{again}");
    assert_eq!(common::snapshot(&dir), before);

    let foreign = base.path().join("foreign");
    fs::create_dir(&foreign).unwrap();
    fs::write(foreign.join("letter.txt"), "hello").unwrap();
    let error = SledStore::create(&foreign, &common::meta(), &common::genesis()).unwrap_err();
    assert!(matches!(error, StoreError::AlreadyThere { .. }), "{error}");

    let file = base.path().join("file");
    fs::write(&file, "x").unwrap();
    let error = SledStore::create(&file, &common::meta(), &common::genesis()).unwrap_err();
    assert!(matches!(error, StoreError::AlreadyThere { .. }), "{error}");

    // Service managers create the empty directory in advance.
    let empty = base.path().join("empty");
    fs::create_dir(&empty).unwrap();
    create(&empty);
}

#[test]
fn interrupted_creation_counts_as_missing_and_can_be_repeated() {
    let base = tempfile::tempdir().unwrap();
    let complete = base.path().join("whole");
    create(&complete);
    // The marker stays until the end, beside any of the other files.
    for names in [&[][..], &["sled"], &["sled", "mark"], &["sled", "mark", "meta"]] {
        let dir = base.path().join(format!("cut-{}", names.len()));
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("creating"), "").unwrap();
        for name in names {
            let from = complete.join(name);
            if from.is_dir() {
                common::copy_tree(&from, &dir.join(name));
            } else {
                fs::copy(from, dir.join(name)).unwrap();
            }
        }
        assert!(matches!(open_error(&dir), StoreError::Missing { .. }));
        create(&dir);
        assert!(!dir.join("creating").exists());
        SledStore::open(&dir, &common::expected()).unwrap();
    }
}

#[test]
fn identity_mismatch_changes_nothing() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    create(&dir);
    let before = common::snapshot(&dir);
    let other_cluster = Expected { cluster_id: Hash([9; 32]), ..common::expected() };
    let other_node = Expected { node: NodeName::parse("n2").unwrap(), ..common::expected() };
    for (expected, word) in [(other_cluster, "cluster id"), (other_node, "node id n1")] {
        let Err(error) = SledStore::open(&dir, &expected) else { panic!("opened") };
        assert!(matches!(error, StoreError::Mismatch { .. }));
        assert!(error.to_string().contains(word), "{error}");
    }
    let mut wrong = common::meta();
    wrong.cluster_id = Hash([9; 32]);
    let error = SledStore::create(&base.path().join("other"), &wrong, &common::genesis()).unwrap_err();
    assert!(matches!(error, StoreError::Mismatch { .. }), "{error}");
    assert!(!base.path().join("other").exists());
    assert_eq!(common::snapshot(&dir), before);
}

#[test]
fn directory_in_use_cannot_be_opened_or_copied() {
    let base = tempfile::tempdir().unwrap();
    create(base.path());
    let running = SledStore::open(base.path(), &common::expected()).unwrap();
    let error = open_error(base.path());
    assert!(matches!(error, StoreError::InUse { .. }), "{error}");
    assert!(error.to_string().contains(&base.path().display().to_string()), "{error}");
    let Err(error) = SledStore::open_copy(base.path()) else { panic!("copied") };
    assert!(matches!(error, StoreError::InUse { .. }), "{error}");
    drop(running);
    SledStore::open(base.path(), &common::expected()).unwrap();
}

#[test]
fn copy_reads_everything_and_leaves_the_original_unchanged() {
    let base = tempfile::tempdir().unwrap();
    create(base.path());
    let mut chain = ModelLog::new();
    for _ in 0..20 {
        chain.small_block(1);
    }
    {
        let (mut store, _reader, _) = SledStore::open(base.path(), &common::expected()).unwrap();
        let mut batch = chain.append_batch(1);
        batch.writes.insert(0, Write::Hard(HardState { term: 1, vote: Some(NodeId(2)) }));
        batch.state = (1..=15).map(|index| chain.applied(index)).collect();
        store.write(&batch).unwrap();
        store.close().unwrap();
    }
    let before = common::snapshot(base.path());
    let copy = SledStore::open_copy(base.path()).unwrap();
    assert_eq!(copy.opened.applied, 15);
    assert_eq!(copy.opened.durable.tail, chain.records(16));
    let records: Vec<_> = copy.reader.walk(0, 1000).map(Result::unwrap).collect();
    assert_eq!(records, chain.records(0));
    assert_eq!(copy.reader.applied().0, 15);
    assert_eq!(common::snapshot(base.path()), before);
    drop(copy);
    assert_eq!(common::snapshot(base.path()), before);
}

/// Items above a quarter of a segment would go to `blobs/`, which sled never syncs.
#[test]
fn blobs_stay_empty_under_the_largest_values_and_blocks() {
    let base = tempfile::tempdir().unwrap();
    create(base.path());
    let (mut store, reader, _) = SledStore::open(base.path(), &common::expected()).unwrap();
    let mut chain = ModelLog::new();
    let mut hard = Batch { writes: vec![Write::Hard(HardState { term: 1, vote: None })], ..Batch::default() };
    store.write(&hard).unwrap();
    hard.writes.clear();
    for round in 0..12 {
        // A block of about 1.5 MiB, one of 4 KiB, one of 100 bytes; keys that fill leaf pages and are overwritten.
        let large = (0..24).map(|key| chain.put(&format!("key-{:03}", (round * 17 + key) % 90), 65_536)).collect();
        let medium = (0..10).map(|_| chain.transfer(&"m".repeat(256))).collect();
        for requests in [large, medium, vec![]] {
            let from = chain.last_index() + 1;
            let requests: Vec<_> = if requests.is_empty() { vec![chain.transfer("")] } else { requests };
            let record = chain.block(1, requests);
            let mut batch = chain.append_batch(from);
            batch.state = vec![chain.applied(record.index)];
            store.write(&batch).unwrap();
            store.sync().unwrap();
        }
        assert_eq!(fs::read_dir(base.path().join("sled/blobs")).unwrap().count(), 0, "round {round}");
    }
    let longest = chain.records(1).iter().filter_map(|record| record.entry.as_ref().map(|entry| entry.len())).max();
    assert!(longest.unwrap() > 1 << 20);
    assert_eq!(reader.records(0, usize::MAX).unwrap(), chain.records(0));
    drop(reader);
    store.close().unwrap();
    let (_store, _reader, opened) = SledStore::open(base.path(), &common::expected()).unwrap();
    assert_eq!(opened.state.tip(), chain.state_at(chain.last_index()).tip());
    assert_eq!(fs::read_dir(base.path().join("sled/blobs")).unwrap().count(), 0);
}

#[test]
fn idle_store_writes_nothing() {
    let base = tempfile::tempdir().unwrap();
    create(base.path());
    let (mut store, _reader, _) = SledStore::open(base.path(), &common::expected()).unwrap();
    store.sync().unwrap();
    let before = common::snapshot(base.path());
    for _ in 0..5 {
        store.write(&Batch::default()).unwrap();
        store.sync().unwrap();
        store.sync_watermark().unwrap();
    }
    std::thread::sleep(std::time::Duration::from_millis(700));
    assert_eq!(common::snapshot(base.path()), before);
}

#[test]
fn restart_reports_only_an_unclean_shutdown() {
    let base = tempfile::tempdir().unwrap();
    create(base.path());
    let (store, reader, opened) = SledStore::open(base.path(), &common::expected()).unwrap();
    assert!(opened.notes.is_empty(), "{:?}", opened.notes);
    assert_eq!(reader.block(0).unwrap().unwrap().len(), common::genesis().encode().len());
    drop(reader);
    store.close().unwrap();
    let (store, _, opened) = SledStore::open(base.path(), &common::expected()).unwrap();
    assert!(opened.notes.is_empty(), "{:?}", opened.notes);
    drop(store);
    let (_, _, opened) = SledStore::open(base.path(), &common::expected()).unwrap();
    assert!(opened.notes[0].contains("did not shut down cleanly"), "{:?}", opened.notes);
}

/// A full disk or a power cut leaves such a file.
#[test]
fn unfinished_sled_snapshot_is_not_corruption() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    SledStore::create(&dir, &common::meta(), &common::genesis()).unwrap();
    let mut chain = ModelLog::new();
    chain.no_op(1);
    for round in 0..6_u64 {
        chain.small_block(1);
        let (mut store, _reader, opened) = SledStore::open(&dir, &common::expected()).unwrap();
        assert_eq!(opened.durable.last_index, if round == 0 { 0 } else { round + 1 });
        let mut batch = chain.append_batch(opened.durable.last_index + 1);
        batch.writes.insert(0, Write::Hard(HardState { term: 1, vote: None }));
        store.write(&batch).unwrap();
        store.close().unwrap();
        // The snapshot is empty, truncated, or complete but not renamed.
        let complete = fs::read_dir(dir.join("sled"))
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .find(|path| path.file_name().unwrap().to_string_lossy().starts_with("snap."))
            .map_or_else(Vec::new, |path| fs::read(path).unwrap());
        let length = [0, 5, complete.len() / 2, complete.len()][(round % 4) as usize];
        fs::write(dir.join("sled/snap.7FFFFFFFFFFFFFFF.generating"), &complete[..length.min(complete.len())]).unwrap();
    }
    let (_store, _reader, opened) = SledStore::open(&dir, &common::expected()).unwrap();
    assert_eq!(opened.durable.last_index, 7);
    assert_eq!(opened.durable.tail, chain.records(1));
}
