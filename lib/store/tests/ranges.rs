//! Sealed ranges: reading across them, and detecting their corruption.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc;

use raftbank_consensus::{HardState, Index, NodeId, Write};
use raftbank_store::{Limits, Reader, Salvage, SledStore, Store, StoreError};

use crate::aged::{self, SMALL};
use crate::common;
use crate::syscalls::{self, Op};

const LAST: Index = 24;

pub fn ranges(dir: &Path) -> Vec<PathBuf> {
    aged::list(&dir.join("ranges"))
}

pub fn swap(one: &Path, other: &Path) {
    let aside = one.with_extension("aside");
    for (from, to) in [(one, &*aside), (other, one), (&*aside, other)] {
        fs::rename(from, to).unwrap();
    }
}

fn assert_corrupt(dir: &Path, case: &str) {
    let Err(error) = aged::open(dir) else { panic!("{case}: opened") };
    assert_eq!(error.exit_code(), 6, "{case}: {error}");
}

#[test]
fn all_readers_agree_across_ranges() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, LAST);
    let records = chain.records(0);
    assert!(ranges(dir.path()).len() >= 4);
    let before = common::snapshot(dir.path());
    let copy = SledStore::open_copy(dir.path()).unwrap();
    aged::assert_contains(&chain, LAST, &copy.reader, &copy.opened);
    assert_eq!(aged::stored(&copy.reader).unwrap(), records);
    let salvage = Salvage::open(dir.path()).unwrap();
    assert_eq!(salvage.applied, Ok(LAST - 1));
    for index in 0..=LAST + 1 {
        assert_eq!(salvage.record(index).unwrap().as_ref(), records.get(index as usize));
    }
    assert!(common::snapshot(dir.path()) == before);

    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    assert_eq!(reader.scrub(&mut |_| true).unwrap(), Some(0));
    assert!(reader.audit(&mut || true).unwrap());
    for (from, bytes_max) in (0..=LAST).flat_map(|from| [0, 700, 3_000].map(|bytes_max| (from, bytes_max))) {
        let mut expected = chain.records(from);
        let mut bytes = 0;
        let fitting = expected.iter().take_while(|record| {
            bytes += record.entry.as_ref().map_or(0, |entry| entry.len());
            bytes <= bytes_max
        });
        expected.truncate(fitting.count().max(1));
        assert!(reader.records(from, bytes_max).unwrap() == expected, "{bytes_max} bytes from {from}");
    }
}

/// sled syncs the file `db` when it opens it, and the syncs of the live log would wait behind that.
#[test]
fn reading_a_sealed_range_writes_no_copy_of_it_to_the_disk() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, LAST);
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    let (sender, written) = mpsc::channel();
    let watch = syscalls::watch(dir.path(), move |op, path| {
        if matches!(op, Op::Write | Op::Sync) && path.starts_with("scratch") {
            sender.send(path.to_owned()).unwrap();
        }
        Ok(())
    });
    assert_eq!(aged::stored(&reader).unwrap(), chain.records(0));
    drop(watch);
    let written: Vec<_> = written.try_iter().collect();
    assert!(written.iter().any(|path| path.ends_with("conf")), "no range was copied");
    assert_eq!(written.iter().find(|path| path.ends_with("db")), None);
}

#[test]
fn view_changes_nothing_and_reads_no_sealed_range() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, LAST);
    let view = || SledStore::open_view(dir.path(), &common::expected(), SMALL, |_| ());
    let (store, reader, _) = aged::open(dir.path()).unwrap();
    store.flush_index().unwrap();
    assert!(matches!(view(), Err(StoreError::InUse { .. })));
    drop((store, reader));
    fs::write(dir.path().join("index/leftover"), "a start would remove this").unwrap();
    crate::repairs::flip(&ranges(dir.path())[0].join("db"));
    let before = common::snapshot(dir.path());
    let view = view().unwrap();
    aged::assert_contains(&chain, LAST, &view.reader, &view.opened);
    drop(view);
    assert!(common::snapshot(dir.path()) == before);
}

#[test]
fn records_carried_over_by_a_seal_can_be_replaced() {
    let mut chain = aged::chain(LAST);
    let dir = aged::directory(Limits::default(), &chain, LAST);
    // This start seals everything, with the last record not applied.
    let (mut store, reader, _) = aged::open(dir.path()).unwrap();
    assert_eq!(reader.log_usage().0, 1);
    chain.truncate(LAST);
    chain.no_op(50);
    let mut batch = chain.append_batch(LAST);
    batch.writes.insert(0, Write::Hard(HardState { term: 50, vote: Some(NodeId(2)) }));
    store.write(&batch).unwrap();
    store.sync().unwrap();
    drop((store, reader));
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    aged::assert_recovers(dir.path(), &chain, LAST, "the sealed range still has the replaced record");
    assert_eq!(Salvage::open(dir.path()).unwrap().record(LAST).unwrap(), Some(chain.record(LAST)));
}

#[test]
fn either_slot_of_the_watermark_suffices_right_after_a_seal() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, 1);
    let (mut store, reader, _) = aged::open(dir.path()).unwrap();
    let last = (2..=LAST).find(|index| {
        aged::append(&mut store, &chain, index - 2, *index).unwrap();
        reader.log_usage().0 == 1
    });
    drop((store, reader));
    for slot in [0, 4096] {
        let copy = aged::copy_of(dir.path());
        let mut watermark = fs::read(dir.path().join("mark")).unwrap();
        watermark[slot] ^= 1;
        fs::write(copy.path().join("mark"), watermark).unwrap();
        aged::assert_recovers(copy.path(), &chain, last.unwrap(), &format!("the slot at {slot} is corrupt"));
    }
}

#[test]
fn every_reader_detects_a_flipped_bit_in_a_range() {
    let chain = aged::chain(LAST);
    let intact = aged::directory(SMALL, &chain, LAST);
    for name in ["db", "conf"] {
        let dir = aged::copy_of(intact.path());
        let path = ranges(dir.path())[1].join(name);
        let mut bytes = fs::read(&path).unwrap();
        bytes[30] ^= 4;
        fs::write(path, bytes).unwrap();
        let (store, reader, opened) = aged::open(dir.path()).unwrap();
        aged::assert_contains(&chain, LAST, &reader, &opened);
        assert_eq!(reader.scrub(&mut |_| true).unwrap_err().exit_code(), 6, "{name}");
        drop((store, reader));
        let (store, reader, _) = aged::open(dir.path()).unwrap();
        assert_eq!(aged::stored(&reader).unwrap_err().exit_code(), 6, "{name}");
        drop((store, reader));
        fs::remove_dir_all(dir.path().join("index")).unwrap();
        assert_corrupt(dir.path(), name);
    }
}

#[test]
fn scrub_detects_swapped_ranges() {
    let dir = aged::directory(SMALL, &aged::chain(LAST), LAST);
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    let ranges = ranges(dir.path());
    swap(&ranges[1], &ranges[2]);
    assert_eq!(reader.scrub(&mut |_| true).unwrap_err().exit_code(), 6);
}

#[test]
fn old_active_range_is_rejected_even_with_its_watermark() {
    let chain = aged::chain(LAST);
    let older = aged::directory(SMALL, &chain, 10);
    let newer = aged::copy_of(older.path());
    aged::run(newer.path(), SMALL, &chain, LAST, drop).unwrap();
    for names in [&["sled"][..], &["sled", "mark"], &["sled", "mark", "index"]] {
        let dir = aged::copy_of(newer.path());
        let older = aged::copy_of(older.path());
        for name in names {
            swap(&dir.path().join(name), &older.path().join(name));
        }
        assert_corrupt(dir.path(), &format!("{names:?}"));
    }
}

#[test]
fn sealed_range_keeps_no_zeros() {
    // The system's temporary directory is often in memory or on an overlay, which get no zeros.
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    if !raftbank_store::writes_zeros(dir.path()).unwrap() {
        return raftbank_os::skipped("the store writes zeros only on ext4 and XFS, and target/ is on neither");
    }
    let limits = Limits { range_bytes: 640 << 10, ..Limits::default() };
    let mut chain = common::ModelLog::new();
    for _ in 0..420 {
        let request = chain.put("key", 3_000);
        chain.block(1, vec![request]);
    }
    SledStore::create(dir.path(), &common::meta(), &common::genesis()).unwrap();
    aged::run(dir.path(), limits, &chain, chain.last_index(), drop).unwrap();
    // A start has filled the first range's segment.
    let file = fs::read(ranges(dir.path())[1].join("db")).unwrap();
    let zeros = file.iter().rev().take_while(|byte| **byte == 0).count();
    assert!(zeros < 1_000, "{zeros} of {} bytes", file.len());
}
