//! Compressing sealed ranges loses nothing: not in a crash, on a failing disk, or with a flipped bit.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use crate::disk::{Crash, Disk};
use crate::syscalls::{self, Op};
use raftbank_consensus::Index;
use raftbank_store::{Reader, Salvage, SledReader, SledStore};
use rustix::io::Errno;
use std::{
    fs,
    path::{Path, PathBuf},
    sync::mpsc,
};
use tempfile::TempDir;

/// Enough for one sealed range, and for two.
const ONE_RANGE: Index = 7;
const TWO_RANGES: Index = 11;

/// A directory as it is after `upgrade finalize`.
fn finalized(chain: &ModelLog, last: Index) -> TempDir {
    let dir = aged::directory(SMALL, chain, last);
    aged::set_format(dir.path(), 12);
    dir
}

fn first_range(dir: &Path) -> PathBuf {
    aged::list(&dir.join("ranges")).remove(0)
}

/// Which forms of sled's file the first range has.
fn forms(dir: &Path) -> Vec<&'static str> {
    ["db", "db.lz4"].into_iter().filter(|name| first_range(dir).join(name).exists()).collect()
}

fn compress_all(reader: &SledReader) -> u64 {
    (0..).find(|_| !reader.compress_next(&mut |_| true).unwrap()).unwrap()
}

fn flip(path: &Path, offset: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[offset] ^= 4;
    fs::write(path, bytes).unwrap();
}

/// The directory has every record, and its compression can be completed.
fn assert_resumes(dir: &Path, chain: &ModelLog, case: &str) {
    let (_store, reader, _) = aged::open(dir).unwrap_or_else(|error| panic!("{case}: {error}"));
    compress_all(&reader);
    assert_eq!(forms(dir), ["db.lz4"], "{case}");
    assert!(aged::stored(&reader).unwrap() == chain.records(0), "{case}");
}

#[test]
fn every_reader_gets_the_same_records_from_compressed_ranges() {
    let chain = aged::chain(TWO_RANGES);
    let dir = finalized(&chain, TWO_RANGES);
    let (store, reader, _) = aged::open(dir.path()).unwrap();
    let (ranges, before) = reader.log_usage();
    assert!(ranges >= 2);
    assert!(!reader.compress_next(&mut |_| false).unwrap());
    assert_eq!(forms(dir.path()), ["db"], "a stop leaves nothing behind");

    // Verification has begun with the ranges as they were.
    let mut records = Vec::new();
    let mut each = |record| {
        assert_eq!(compress_all(&reader), if records.is_empty() { ranges } else { 0 });
        records.push(record);
        true
    };
    reader.each_stored(0, &mut each).unwrap();
    assert_eq!(records, chain.records(0));
    assert!(reader.log_usage().1 < before);
    assert_eq!(reader.scrub(&mut |_| true).unwrap(), Some(0));
    drop((store, reader));

    assert_eq!(aged::stored(&SledStore::open_copy(dir.path()).unwrap().reader).unwrap(), chain.records(0));
    assert_eq!(Salvage::open(dir.path()).unwrap().record(2).unwrap(), Some(chain.record(2)));
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    aged::assert_recovers(dir.path(), &chain, TWO_RANGES, "a rebuild");
}

#[test]
fn nothing_is_compressed_while_a_rollback_is_possible() {
    let dir = aged::directory(SMALL, &aged::chain(ONE_RANGE), ONE_RANGE);
    aged::set_format(dir.path(), 11);
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    assert_eq!((compress_all(&reader), forms(dir.path())), (0, vec!["db"]));
}

#[test]
fn crash_at_any_step_of_compressing_loses_nothing() {
    let chain = aged::chain(ONE_RANGE);
    let dir = finalized(&chain, ONE_RANGE);
    let stopped = aged::copy_of(dir.path());
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    let ranges = dir.path().join("ranges");
    let (sender, receiver) = mpsc::channel();
    let mut disk = Disk::new(&ranges);
    let mut previous = Op::Read;
    let watch = syscalls::watch(&ranges, move |op, path| {
        // The writes of the new file are all alike.
        if !matches!(op, Op::Read | Op::Open) && (op, std::mem::replace(&mut previous, op)) != (Op::Write, Op::Write) {
            for crash in [Crash::Kill, Crash::DataLost, Crash::NamesLost] {
                sender.send((format!("{crash:?} before {op:?} {}", path.display()), disk.image(crash))).unwrap();
            }
        }
        if op == Op::Sync {
            disk.sync(path);
        }
        Ok(())
    });
    assert!(reader.compress_next(&mut |_| true).unwrap());
    drop(watch);
    let cases: Vec<_> = receiver.try_iter().collect();
    assert!(cases.iter().any(|(case, _)| case.contains("Remove")), "{}", cases.len());
    assert!(cases.len() >= 24, "{}", cases.len());
    // The last ones are around the commit.
    for (case, image) in cases.iter().rev().take(common::rounds(9, 1_000) as usize) {
        let left = aged::copy_of(stopped.path());
        fs::remove_dir_all(left.path().join("ranges")).unwrap();
        fs::create_dir(left.path().join("ranges")).unwrap();
        image.restore(&left.path().join("ranges"));
        assert_resumes(left.path(), &chain, case);
    }
}

#[test]
#[ignore = "slow"]
fn disk_failure_at_any_step_of_compressing_loses_nothing() {
    let chain = aged::chain(ONE_RANGE);
    let original = finalized(&chain, ONE_RANGE);
    for nth in 0.. {
        let dir = aged::copy_of(original.path());
        let (store, reader, _) = aged::open(dir.path()).unwrap();
        let errno = [Errno::NOSPC, Errno::IO][nth % 2];
        let mut seen: Vec<(Op, PathBuf)> = Vec::new();
        let (sender, receiver) = mpsc::channel();
        let watch = syscalls::watch(&dir.path().join("ranges"), move |op, path| {
            let step = (op, path.to_owned());
            if seen.last() != Some(&step) {
                seen.push(step.clone());
            }
            if seen.len() == nth + 1 { sender.send(step).map_or(Ok(()), |()| Err(errno)) } else { Ok(()) }
        });
        let result = reader.compress_next(&mut |_| true);
        drop(watch);
        let Ok(step) = receiver.try_recv() else {
            assert!(result.unwrap(), "{nth} steps");
            assert!(nth > 10, "{nth} steps");
            break;
        };
        let case = format!("{errno} at {step:?}: {result:?}");
        assert_eq!(result.map_err(|error| error.exit_code()), Err(7), "{case}");
        assert!(reader.scrub(&mut |_| true).is_ok(), "{case}");
        assert!(aged::stored(&reader).unwrap() == chain.records(0), "{case}");
        drop((store, reader));
        assert_resumes(dir.path(), &chain, &case);
    }
}

#[test]
fn flipped_bit_before_during_or_after_compressing_is_detected() {
    let chain = aged::chain(ONE_RANGE);
    let dir = finalized(&chain, ONE_RANGE);
    let range = first_range(dir.path());
    let (store, reader, _) = aged::open(dir.path()).unwrap();

    flip(&range.join("db"), 30);
    assert_eq!(reader.compress_next(&mut |_| true).unwrap_err().exit_code(), 6);
    assert_eq!(forms(dir.path()), ["db"]);
    assert!(reader.repair_next(SMALL.range_bytes, &mut |_| true).unwrap().is_some());

    let written = range.join("db.lz4");
    let watch = syscalls::watch(&range, move |op, path| {
        if op == Op::Sync && path.ends_with("db.lz4") {
            flip(&written, 40);
        }
        Ok(())
    });
    assert_eq!(reader.compress_next(&mut |_| true).unwrap_err().exit_code(), 7);
    drop(watch);
    assert_eq!(forms(dir.path()), ["db"]);

    compress_all(&reader);
    flip(&range.join("db.lz4"), 40);
    assert_eq!(reader.scrub(&mut |_| true).unwrap_err().exit_code(), 6);
    assert_eq!(aged::stored(&reader).unwrap_err().exit_code(), 6);
    drop((store, reader));
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    assert_eq!(aged::open(dir.path()).map(drop).unwrap_err().exit_code(), 6);
}
