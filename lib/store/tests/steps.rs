//! A crash or a failing disk at each file operation of a start, a conversion, a seal, a flush, a merge and a snapshot.
//!
//! By default a sample of the operations is tried; with `RAFTBANK_LONG=1` all of them.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use crate::disk::{Crash, Disk};
use crate::syscalls::{self, Op};
use raftbank_consensus::Index;
use rustix::io::Errno;
use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
        mpsc,
    },
};

/// The last record before the interrupted run.
const BEFORE: Index = 7;
/// The last record that an ordinary run, and one that begins with a conversion, appends.
const LAST: Index = 13;
const LAST_CONVERTING: Index = 9;

/// Asserts that a run reached the steps under test.
fn assert_covers(steps: &[(Op, PathBuf)]) {
    for (op, part) in
        [(Op::Rename, "sled.previous"), (Op::Rename, "ranges/"), (Op::Write, "/filter"), (Op::Write, "snapshot-")]
    {
        assert!(
            steps.iter().any(|step| step.0 == op && step.1.to_string_lossy().contains(part)),
            "no {op:?} of {part}"
        );
    }
}

fn crash_at_each_step(dir: &Path, chain: &ModelLog, last: Index) {
    let every = common::rounds(37, 1);
    let acknowledged = Arc::new(AtomicU64::new(BEFORE));
    let (sender, receiver) = mpsc::channel();
    let mut disk = Disk::new(dir);
    let mut step = 0;
    let mut follows_rename = false;
    let seen = Arc::clone(&acknowledged);
    let watch = syscalls::watch(dir, move |op, path| {
        if !matches!(op, Op::Read | Op::Open) {
            // The renames are the commit points.
            let crashes = [Crash::Kill, Crash::DataLost, Crash::NamesLost].into_iter().zip(0..);
            let crashes = crashes.filter(|(_, shift)| follows_rename || (step + 12 * shift) % every == 0);
            let images: Vec<_> = crashes.map(|(crash, _)| (crash, disk.image(crash))).collect();
            sender.send(((op, path.to_owned()), seen.load(SeqCst), images)).unwrap();
            step += 1;
            follows_rename = op == Op::Rename && !path.to_string_lossy().contains("snap.");
        }
        if op == Op::Sync {
            disk.sync(path);
        }
        Ok(())
    });
    aged::run(dir, SMALL, chain, last, |index| acknowledged.store(index, SeqCst)).unwrap();
    drop(watch);
    let mut steps = Vec::new();
    for (step, acknowledged, images) in receiver.try_iter() {
        for (crash, image) in images {
            let left = aged::temporary();
            image.restore(left.path());
            aged::assert_recovers(left.path(), chain, acknowledged, &format!("{crash:?} before {step:?}"));
        }
        steps.push(step);
    }
    assert_covers(&steps);
}

/// From some operation on the disk is full, or that one operation fails with an I/O error.
fn fail_at_each_step(original: &Path, chain: &ModelLog, last: Index) {
    let every = common::rounds(47, 1) as usize;
    for (is_full, first) in [(true, 0), (false, every / 2)] {
        for nth in (first..).step_by(every) {
            let dir = aged::copy_of(original);
            let (sender, receiver) = mpsc::channel();
            let mut step = 0;
            let watch = syscalls::watch(dir.path(), move |op, path| {
                if matches!(op, Op::Read | Op::Open) || is_full && op == Op::Remove {
                    return Ok(());
                }
                sender.send((op, path.to_owned())).unwrap();
                step += 1;
                match is_full {
                    true if step > nth => Err(Errno::NOSPC),
                    false if step == nth + 1 => Err(Errno::IO),
                    _ => Ok(()),
                }
            });
            let mut acknowledged = BEFORE;
            let result = aged::run(dir.path(), SMALL, chain, last, |index| acknowledged = index);
            let steps: Vec<_> = receiver.try_iter().collect();
            let case = format!("full disk: {is_full}, at {:?}: {result:?}", steps.get(nth));
            assert!(result.as_ref().err().is_none_or(|error| error.exit_code() == 7), "{case}");
            drop(watch);
            aged::assert_recovers(dir.path(), chain, acknowledged, &case);
            if steps.len() <= nth {
                result.unwrap();
                assert_covers(&steps);
                break;
            }
        }
    }
}

#[test]
fn crash_at_any_step_loses_nothing() {
    let chain = aged::chain(LAST);
    crash_at_each_step(aged::directory(SMALL, &chain, BEFORE).path(), &chain, LAST);
}

#[test]
#[ignore = "slow"]
fn crash_at_any_step_of_a_conversion_loses_nothing() {
    let chain = aged::chain(LAST);
    crash_at_each_step(aged::format_7(&chain, BEFORE).path(), &chain, LAST_CONVERTING);
}

#[test]
#[ignore = "slow"]
fn disk_failure_at_any_step_loses_nothing() {
    let chain = aged::chain(LAST);
    fail_at_each_step(aged::directory(SMALL, &chain, BEFORE).path(), &chain, LAST);
}

#[test]
fn disk_failure_at_any_step_of_a_conversion_loses_nothing() {
    let chain = aged::chain(LAST);
    fail_at_each_step(aged::format_7(&chain, BEFORE).path(), &chain, LAST_CONVERTING);
}

/// sled syncs when it is closed, and panics if that fails.
#[test]
fn sync_failure_on_drop_does_not_panic() {
    let chain = aged::chain(BEFORE);
    let dir = aged::directory(SMALL, &chain, BEFORE);
    let store = aged::open(dir.path()).unwrap();
    let watch = syscalls::watch(dir.path(), |op, _| if op == Op::Sync { Err(Errno::IO) } else { Ok(()) });
    drop((store, watch));
    aged::assert_recovers(dir.path(), &chain, BEFORE, "after the failed sync");
}
