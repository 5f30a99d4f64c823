//! Rewriting damaged sealed ranges from the index, and the cases in which that must not happen.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use crate::disk::{Crash, Disk};
use crate::ranges::{ranges, swap};
use crate::syscalls::{self, Op};
use raftbank_consensus::Index;
use raftbank_index::seal::Seal;
use raftbank_store::{Limits, Reader, ScrubPosition, SledReader, SledStore, StoreError};
use rustix::io::Errno;
use std::{
    fs,
    path::{Path, PathBuf},
    sync::mpsc,
    time::{Duration, Instant},
};
use tempfile::TempDir;

const LAST: Index = 24;
/// Enough for one sealed range.
const SHORT: Index = 8;

pub fn flip(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    bytes[30] ^= 4;
    fs::write(path, bytes).unwrap();
}

pub fn halve(path: &Path) {
    let file = fs::OpenOptions::new().write(true).open(path).unwrap();
    file.set_len(file.metadata().unwrap().len() / 2).unwrap();
}

/// A directory whose index has flushed every sealed block, as a running node's has a moment after a seal.
fn directory(chain: &ModelLog, last: Index) -> TempDir {
    let dir = aged::directory(SMALL, chain, last);
    let mut limits = Limits::default();
    limits.index.flush_requests = 1;
    aged::run(dir.path(), limits, chain, last, drop).unwrap();
    dir
}

/// Scrubs and repairs, as the daemon does. Returns the number of ranges written.
fn repair_all(reader: &SledReader) -> Result<u64, StoreError> {
    while let Err(error) = reader.scrub(&mut |_| true) {
        if error.exit_code() != 6 {
            return Err(error);
        }
    }
    let mut count = 0;
    while reader.repair_next(SMALL.range_bytes, &mut |_| true)?.is_some() {
        count += 1;
    }
    Ok(count)
}

/// Asserts that a start serves everything at once, and that the log alone has everything after its repairs.
fn assert_heals(dir: &Path, chain: &ModelLog, last: Index, case: &str) {
    let (store, reader, opened) = aged::open(dir).unwrap_or_else(|error| panic!("{case}: {error}"));
    aged::assert_contains(chain, last, &reader, &opened);
    repair_all(&reader).unwrap_or_else(|error| panic!("{case}: {error}"));
    assert!(reader.damage().is_empty(), "{case}");
    assert!(reader.repairs().is_some(), "{case}");
    drop((store, reader));
    fs::remove_dir_all(dir.join("index")).unwrap();
    aged::assert_recovers(dir, chain, last, case);
}

#[test]
fn damaged_or_missing_ranges_are_rewritten() {
    let chain = aged::chain(LAST);
    let intact = directory(&chain, LAST);
    type Corruption = fn(&[PathBuf]);
    let cases: [(&str, Corruption); 11] = [
        ("a flipped bit", |ranges| flip(&ranges[1].join("db"))),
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
    for (case, corrupt) in cases {
        let dir = aged::copy_of(intact.path());
        corrupt(&ranges(dir.path()));
        assert_heals(dir.path(), &chain, LAST, case);
        assert!(ranges(dir.path()).len() > 1, "{case}: a long gap becomes several ranges");
    }
}

#[test]
fn damage_from_before_the_seal_is_repaired_and_evidence_is_bounded() {
    let chain = aged::chain(SHORT);
    let dir = directory(&chain, SHORT);
    let range = &ranges(dir.path())[0];
    flip(&range.join("db"));
    Seal::write(range, Seal::read(range).unwrap().fields, &mut drop).unwrap();
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    assert_eq!(repair_all(&reader).unwrap(), 0, "the checksums match");
    assert_eq!(aged::stored(&reader).unwrap_err().exit_code(), 6);
    assert_eq!(repair_all(&reader).unwrap(), 1);
    for _ in 0..3 {
        flip(&range.join("db"));
        assert_eq!(repair_all(&reader).unwrap(), 1);
    }
    assert_eq!(aged::stored(&reader).unwrap(), chain.records(0));
    assert_eq!(reader.repairs().unwrap().count, 4);
    assert_eq!(aged::list(&dir.path().join("damaged")).len(), 3, "two ranges and the record");
}

#[test]
fn repair_removes_the_pieces_of_an_interrupted_one() {
    // The last applied record must be a block, because the index has no copy of no-ops after its last block.
    let last = 21;
    let chain = aged::chain(last);
    let dir = aged::directory(Limits::default(), &chain, last);
    // This start seals the whole log as one range.
    aged::open(dir.path()).unwrap().0.flush_index().unwrap();
    flip(&ranges(dir.path())[0].join("db"));
    for (range_bytes, repairs, directories) in [(500, 2, 3), (1 << 20, 1, 1)] {
        let (_store, reader, _) = aged::open(dir.path()).unwrap();
        reader.scrub(&mut |_| true).unwrap_err();
        for _ in 0..repairs {
            reader.repair_next(range_bytes, &mut |_| true).unwrap().unwrap();
        }
        assert_eq!(ranges(dir.path()).len(), directories);
    }
    assert_heals(dir.path(), &chain, last, "after both repairs");
}

#[test]
fn start_gives_sealed_records_their_second_copy() {
    let chain = aged::chain(SHORT);
    let dir = aged::directory(SMALL, &chain, SHORT);
    // As after a kill between the first seal and the index's flush.
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    let (store, reader, _) = SledStore::open(dir.path(), &common::expected()).unwrap();
    let deadline = Instant::now() + Duration::from_secs(30);
    while reader.archived().is_none() {
        assert!(Instant::now() < deadline, "the index has not flushed");
        std::thread::sleep(Duration::from_millis(5));
    }
    drop((store, reader));
    halve(&ranges(dir.path())[0].join("db"));
    assert_heals(dir.path(), &chain, SHORT, "after the flush");
}

#[test]
fn dangling_link_or_read_error_causes_no_repair() {
    let intact = directory(&aged::chain(SHORT), SHORT);
    for name in ["ranges", "ranges/000000000000", "ranges/000000000000/db"] {
        let dir = aged::copy_of(intact.path());
        let (store, reader, _) = aged::open(dir.path()).unwrap();
        fs::rename(dir.path().join(name), dir.path().join("elsewhere")).unwrap();
        std::os::unix::fs::symlink(dir.path().join("unmounted"), dir.path().join(name)).unwrap();
        assert_eq!(repair_all(&reader).unwrap_err().exit_code(), 7, "{name}");
        assert_eq!(aged::stored(&reader).unwrap_err().exit_code(), 7, "{name}");
        assert_eq!(reader.damage(), []);
        drop((store, reader));
        assert_eq!(aged::open(dir.path()).map(drop).unwrap_err().exit_code(), 7, "{name}");
    }
    let (_store, reader, _) = aged::open(intact.path()).unwrap();
    let _watch =
        syscalls::watch(&intact.path().join("ranges"), |op, _| if op == Op::Read { Err(Errno::IO) } else { Ok(()) });
    assert_eq!(repair_all(&reader).unwrap_err().exit_code(), 7);
    assert_eq!(reader.damage(), []);
}

#[test]
fn rebuild_deletes_no_index_file_while_a_range_is_damaged() {
    let dir = directory(&aged::chain(LAST), LAST);
    let index = dir.path().join("index");
    flip(&ranges(dir.path()).last().unwrap().join("db"));
    for segment in aged::list(&index).iter().filter(|path| path.is_dir()) {
        halve(&segment.join("seal"));
    }
    let before = common::snapshot(&index);
    let error = aged::open(dir.path()).map(drop).unwrap_err();
    assert_eq!(error.exit_code(), 6, "{error}");
    assert!(error.to_string().contains("the index cannot replace it"), "{error}");
    assert!(common::snapshot(&index) == before, "the index has changed");
}

#[test]
fn index_that_does_not_lead_into_the_log_repairs_nothing() {
    let [dir, fork] = ["a", "b"].map(|memo| {
        let mut chain = ModelLog::new();
        for _ in 0..14 {
            let request = chain.transfer(memo);
            chain.block(1, vec![request]);
        }
        directory(&chain, 14)
    });
    swap(&ranges(dir.path())[1], &ranges(fork.path())[1]);
    flip(&ranges(dir.path())[0].join("db"));
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    let error = repair_all(&reader).unwrap_err();
    assert_eq!(error.exit_code(), 6, "{error}");
    assert!(error.to_string().contains("do not lead to record"), "{error}");
    assert_eq!(reader.repairs(), None);
}

#[test]
fn scrub_resumes_at_any_position() {
    let dir = directory(&aged::chain(LAST), LAST);
    let (_store, reader, _) = aged::open(dir.path()).unwrap();
    let records_from = |from| {
        let mut positions: Vec<ScrubPosition> = Vec::new();
        reader.scrub_from(from, &mut |position| positions.push(position), &mut |_| true).unwrap();
        // Segments may be merged meanwhile, so only the ranges are compared.
        assert!(positions.iter().all(|position| position.height == 0 || position.height > from.height));
        positions.retain(|position| position.height == 0);
        positions
    };
    let all = records_from(ScrubPosition::default());
    assert_eq!(all.len(), ranges(dir.path()).len());
    assert_eq!(records_from(all[1]), all[2..]);
    assert_eq!(records_from(ScrubPosition { height: 12, ..all[all.len() - 1] }), []);
}

/// Whether an operation is one of a repair's changes, and not the index's own work.
fn is_step(op: Op, path: &Path) -> bool {
    !matches!(op, Op::Read | Op::Open) && !path.starts_with("index")
}

#[test]
fn crash_or_power_cut_at_any_step_of_a_repair_loses_nothing() {
    let chain = aged::chain(SHORT);
    let dir = directory(&chain, SHORT);
    flip(&ranges(dir.path())[0].join("db"));
    // These limits cause no merge, which would change the index while the disk is modelled.
    let (_store, reader, _) = SledStore::open(dir.path(), &common::expected()).unwrap();
    let (sender, receiver) = mpsc::channel();
    let mut disk = Disk::new(dir.path());
    let mut follows_move = false;
    let watch = syscalls::watch(dir.path(), move |op, path| {
        if is_step(op, path) {
            // By default, only after the two moves of a range.
            for crash in [Crash::Kill, Crash::DataLost, Crash::NamesLost] {
                if follows_move || common::rounds(0, 1) == 1 {
                    sender.send((format!("{crash:?} before {op:?} {}", path.display()), disk.image(crash))).unwrap();
                }
            }
            follows_move = op == Op::Rename && path.ends_with("000000000000");
        }
        if op == Op::Sync {
            disk.sync(path);
        }
        Ok(())
    });
    assert_eq!(repair_all(&reader).unwrap(), 1);
    drop(watch);
    let cases: Vec<_> = receiver.try_iter().collect();
    assert!(cases.len() >= 6, "{}", cases.len());
    for (case, image) in cases {
        let left = aged::temporary();
        image.restore(left.path());
        assert_heals(left.path(), &chain, SHORT, &case);
    }
}

#[test]
fn full_disk_at_any_step_of_a_repair_loses_nothing() {
    let chain = aged::chain(SHORT);
    let original = directory(&chain, SHORT);
    flip(&ranges(original.path())[0].join("db"));
    for nth in (0..).step_by(common::rounds(13, 1) as usize) {
        let dir = aged::copy_of(original.path());
        let (store, reader, _) = aged::open(dir.path()).unwrap();
        let mut steps = 0;
        let watch = syscalls::watch(dir.path(), move |op, path| {
            let needs_space = is_step(op, path) && op != Op::Remove;
            steps += usize::from(needs_space);
            if needs_space && steps > nth { Err(Errno::NOSPC) } else { Ok(()) }
        });
        let result = repair_all(&reader);
        drop(watch);
        let Err(error) = result else {
            assert!(nth > 20, "{nth} steps");
            break;
        };
        assert_eq!(error.exit_code(), 7, "step {nth}: {error}");
        assert_eq!(repair_all(&reader).unwrap(), 1, "step {nth}: the running node tries again");
        drop((store, reader));
        assert_heals(dir.path(), &chain, SHORT, &format!("step {nth}"));
    }
}
