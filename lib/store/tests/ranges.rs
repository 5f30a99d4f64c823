//! Sealed ranges: reading across them, and what happens when one is damaged.

use crate::aged::{self, SMALL};
use crate::common;
use raftbank_consensus::{HardState, Index, NodeId, Write};
use raftbank_store::{Reader, Salvage, SledStore, Store};
use std::{
    fs,
    path::{Path, PathBuf},
};

const LAST: Index = 24;

fn ranges(dir: &Path) -> Vec<PathBuf> {
    aged::list(&dir.join("ranges"))
}

fn swap(one: &Path, other: &Path) {
    let aside = one.with_extension("aside");
    for (from, to) in [(one, &*aside), (other, one), (&*aside, other)] {
        fs::rename(from, to).unwrap();
    }
}

fn halve(path: &Path) {
    let file = fs::OpenOptions::new().write(true).open(path).unwrap();
    file.set_len(file.metadata().unwrap().len() / 2).unwrap();
}

fn assert_refused(dir: &Path, case: &str) {
    let Err(error) = aged::open(dir) else { panic!("{case}: opened") };
    assert_eq!(error.exit_code(), 6, "{case}: {error}");
}

#[test]
fn every_reader_sees_the_same_records_across_ranges() {
    let chain = aged::chain(LAST);
    let (dir, records) = (aged::directory(SMALL, &chain, LAST), chain.records(0));
    assert!(ranges(dir.path()).len() >= 4);
    let before = common::snapshot(dir.path());
    let copy = SledStore::open_copy(dir.path()).unwrap();
    aged::assert_holds(&chain, LAST, &copy.reader, &copy.opened);
    assert_eq!(aged::stored(&copy.reader).unwrap(), records);
    let salvage = Salvage::open(dir.path()).unwrap();
    assert_eq!(salvage.applied, Ok(LAST - 1));
    for index in 0..=LAST + 1 {
        assert_eq!(salvage.record(index).unwrap().as_ref(), records.get(index as usize));
    }
    assert!(common::snapshot(dir.path()) == before);

    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    assert!(reader.scrub(&mut |_| true).unwrap() == Some(0) && reader.audit(&mut || true).unwrap());
    for (from, bytes_max) in (0..=LAST).flat_map(|from| [0, 700, 3_000].map(|bytes_max| (from, bytes_max))) {
        let (mut expected, mut bytes) = (chain.records(from), 0);
        let fitting = expected.iter().take_while(|record| {
            bytes += record.entry.as_ref().map_or(0, |entry| entry.len());
            bytes <= bytes_max
        });
        expected.truncate(fitting.count().max(1));
        assert!(reader.records(from, bytes_max).unwrap() == expected, "{bytes_max} bytes from {from}");
    }
}

#[test]
fn records_that_a_seal_carried_over_can_be_replaced() {
    let mut chain = aged::chain(LAST);
    let dir = aged::directory(raftbank_store::Limits::default(), &chain, LAST);
    // This start seals everything, with the last record not applied.
    let (mut store, reader, _) = aged::open(dir.path()).unwrap();
    assert_eq!(reader.log_usage().0, 1);
    chain.cut(LAST);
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
        let (copy, mut mark) = (aged::copy_of(dir.path()), fs::read(dir.path().join("mark")).unwrap());
        mark[slot] ^= 1;
        fs::write(copy.path().join("mark"), mark).unwrap();
        aged::assert_recovers(copy.path(), &chain, last.unwrap(), &format!("the slot at {slot} is corrupt"));
    }
}

#[test]
fn a_missing_truncated_or_swapped_range_stops_the_start() {
    let chain = aged::chain(LAST);
    let whole = aged::directory(SMALL, &chain, LAST);
    type Damage = fn(&[PathBuf]);
    let cases: [(&str, Damage); 10] = [
        ("no ranges", |ranges| fs::remove_dir_all(ranges[0].parent().unwrap()).unwrap()),
        ("no first range", |ranges| fs::remove_dir_all(&ranges[0]).unwrap()),
        ("no middle range", |ranges| fs::remove_dir_all(&ranges[1]).unwrap()),
        ("no last range", |ranges| fs::remove_dir_all(ranges.last().unwrap()).unwrap()),
        ("no seal", |ranges| fs::remove_file(ranges[1].join("seal")).unwrap()),
        ("no database", |ranges| fs::remove_file(ranges[1].join("db")).unwrap()),
        ("half a seal", |ranges| halve(&ranges[1].join("seal"))),
        ("half a database", |ranges| halve(&ranges[1].join("db"))),
        ("swapped ranges", |ranges| swap(&ranges[1], &ranges[2])),
        ("swapped seals", |ranges| swap(&ranges[1].join("seal"), &ranges[2].join("seal"))),
    ];
    for (case, damage) in cases {
        let dir = aged::copy_of(whole.path());
        damage(&ranges(dir.path()));
        assert_refused(dir.path(), case);
    }
}

#[test]
fn a_flipped_bit_in_a_range_is_found_by_whatever_reads_it() {
    let chain = aged::chain(LAST);
    let whole = aged::directory(SMALL, &chain, LAST);
    for name in ["db", "conf"] {
        let dir = aged::copy_of(whole.path());
        let path = ranges(dir.path())[1].join(name);
        let mut bytes = fs::read(&path).unwrap();
        bytes[30] ^= 4;
        fs::write(path, bytes).unwrap();
        let (store, reader, opened) = aged::open(dir.path()).unwrap();
        aged::assert_holds(&chain, LAST, &reader, &opened);
        assert_eq!(reader.scrub(&mut |_| true).unwrap_err().exit_code(), 6, "{name}");
        assert_eq!(aged::stored(&reader).unwrap_err().exit_code(), 6, "{name}");
        drop((store, reader));
        fs::remove_dir_all(dir.path().join("index")).unwrap();
        assert_refused(dir.path(), name);
    }
}

#[test]
fn the_scrub_finds_ranges_that_were_swapped_under_a_running_node() {
    let dir = aged::directory(SMALL, &aged::chain(LAST), LAST);
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    let ranges = ranges(dir.path());
    swap(&ranges[1], &ranges[2]);
    assert_eq!(reader.scrub(&mut |_| true).unwrap_err().exit_code(), 6);
}

#[test]
fn an_older_active_range_is_refused_even_with_its_own_watermark() {
    let chain = aged::chain(LAST);
    let older = aged::directory(SMALL, &chain, 10);
    let newer = aged::copy_of(older.path());
    aged::run(newer.path(), SMALL, &chain, LAST, drop).unwrap();
    for names in [&["sled"][..], &["sled", "mark"], &["sled", "mark", "index"]] {
        let (dir, older) = (aged::copy_of(newer.path()), aged::copy_of(older.path()));
        names.iter().for_each(|name| swap(&dir.path().join(name), &older.path().join(name)));
        assert_refused(dir.path(), &format!("{names:?}"));
    }
}
