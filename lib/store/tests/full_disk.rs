//! Every write, file creation and open of a start, a rebuild, a flush, a merge and a seal fails in turn. That is always
//! exit code 7 with the system's error number, from which the advice follows, and nothing is lost.
//!
//! By default a sample of the operations is tried; with `RAFTBANK_LONG=1` all of them.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use crate::syscalls::{self, Op};
use raftbank_consensus::Index;
use raftbank_store::{Reader, Store, StoreError, of_index};
use rustix::io::Errno;
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

/// The last record before the failing run, and after a successful one.
const BEFORE: Index = 7;
const LAST: Index = 14;

/// An operation on a kind of file, and its number among those of that kind. Unlike its number among all operations,
/// this depends little on how the threads interleave.
type Point = (String, usize);

/// As in `Write index/#-#/tree/tables/#`.
fn kind(op: Op, path: &Path) -> String {
    let part = |part: &std::ffi::OsStr| match part.to_str().unwrap() {
        name if name.starts_with(".tmp") => "temporary".to_owned(),
        name if name.starts_with("snap.") => "snap".to_owned(),
        name => {
            let mut chars: Vec<char> = name.chars().map(|c| if c.is_ascii_digit() { '#' } else { c }).collect();
            chars.dedup_by(|one, other| (*one, *other) == ('#', '#'));
            chars.into_iter().collect()
        }
    };
    format!("{op:?} {}", path.iter().map(part).collect::<Vec<_>>().join("/"))
}

/// The first and last block of each sealed segment.
fn segments(dir: &Path) -> Vec<(u64, u64)> {
    let sealed = fs::read_dir(dir.join("index")).into_iter().flatten().map(|entry| entry.unwrap().path());
    let span = |path: PathBuf| {
        let (first, last) = path.file_name()?.to_str()?.split_once('-')?;
        Some((first.parse().ok()?, last.parse().ok()?))
    };
    sealed.filter(|path| path.join("seal").exists()).filter_map(span).collect()
}

/// Starts, appends up to record `last`, and stops once the index is idle. As in a node, an error on the index's threads
/// ends the run.
fn run(dir: &Path, chain: &ModelLog, last: Index, acknowledged: &mut Index) -> Result<(), StoreError> {
    let (mut store, reader, opened) = aged::open(dir)?;
    let mut applied = opened.applied;
    for index in opened.durable.last_index + 1..=last {
        aged::append(&mut store, chain, applied, index)?;
        applied = index - 1;
        *acknowledged = index;
    }
    let index = reader.index();
    let deadline = Instant::now() + Duration::from_secs(60);
    index.view_through(reader.applied().1 - 1).map_err(of_index)?;
    while !index.is_idle(SMALL.index) {
        index.archived().map_err(of_index)?;
        assert!(Instant::now() < deadline, "the index never becomes idle");
        std::thread::sleep(Duration::from_millis(1));
    }
    store.close()
}

#[derive(Clone, Debug)]
struct Fault {
    point: Point,
    errno: Errno,
    /// Later operations of that kind fail too, as on a disk that is full at the same step of a second attempt.
    is_persistent: bool,
}

/// Returns the outcome, the last acknowledged record, and all operations.
fn run_with(
    dir: &Path,
    chain: &ModelLog,
    last: Index,
    fault: Option<Fault>,
) -> (Result<(), StoreError>, Index, Vec<Point>) {
    let points = Arc::new(Mutex::new(Vec::<Point>::new()));
    let seen = Arc::clone(&points);
    let watch = syscalls::watch(dir, move |op, path| {
        if matches!(op, Op::Read | Op::Remove) {
            return Ok(());
        }
        let kind = kind(op, path);
        let mut seen = seen.lock().unwrap();
        let number = seen.iter().filter(|point| point.0 == kind).count();
        seen.push((kind.clone(), number));
        match &fault {
            Some(Fault { point, errno, is_persistent })
                if point.0 == kind && (number == point.1 || *is_persistent && number > point.1) =>
            {
                Err(*errno)
            }
            _ => Ok(()),
        }
    });
    let mut acknowledged = BEFORE;
    let result = run(dir, chain, last, &mut acknowledged);
    drop(watch);
    (result, acknowledged, points.lock().unwrap().clone())
}

/// Fails each operation of a run in turn. Returns the kinds of operations seen.
fn fail_each(original: &Path, chain: &ModelLog, last: Index) -> BTreeSet<String> {
    let (result, _, points) = run_with(aged::copy_of(original).path(), chain, last, None);
    result.unwrap();
    let indexed = segments(original).into_iter().map(|(_, last)| last).max();
    let every = common::rounds(53, 1) as usize;
    let mut failures = 0;
    for (number, point) in points.iter().enumerate() {
        // The libraries hide the error numbers of temporary files.
        let is_sampled = number % every == 0 || point.1 == 0 && point.0.ends_with("/temporary");
        let errnos: &[Errno] = match point.0.split(' ').next().unwrap() {
            "Open" => &[Errno::MFILE, Errno::NFILE],
            "Create" => &[Errno::NOSPC, Errno::DQUOT, Errno::MFILE, Errno::ROFS],
            _ => &[Errno::NOSPC, Errno::DQUOT, Errno::IO],
        };
        for is_persistent in [true, false].into_iter().take(if is_sampled { common::rounds(1, 2) as usize } else { 0 })
        {
            let errno = errnos[(number + usize::from(is_persistent)) % errnos.len()];
            let dir = aged::copy_of(original);
            let fault = Fault { point: point.clone(), errno, is_persistent };
            let (result, acknowledged, _) = run_with(dir.path(), chain, last, Some(fault.clone()));
            let case = format!("{fault:?}: {result:?}");
            match &result {
                // Some failures do not matter, such as that of sled's last sync.
                Ok(()) => assert_eq!(acknowledged, last, "{case}"),
                Err(error @ StoreError::Io { what, source }) => {
                    assert_eq!((error.exit_code(), Errno::from_io_error(source)), (7, Some(errno)), "{case}");
                    assert!(!what.contains("corrupt"), "{case}");
                    failures += 1;
                }
                Err(_) => panic!("{case}"),
            }
            let kept = segments(dir.path());
            for height in indexed.into_iter().flat_map(|last| 0..=last) {
                assert!(kept.iter().any(|span| (span.0..=span.1).contains(&height)), "{case}: only {kept:?} are left");
            }
            let notes = aged::assert_recovers(dir.path(), chain, acknowledged, &case).notes;
            assert!(!notes.iter().any(|note| note.contains("corrupt")), "{case}: {notes:?}");
        }
    }
    println!("{} operations; {failures} runs failed", points.len());
    assert!(failures > points.len() / every / 2);
    points.into_iter().map(|(kind, _)| kind).collect()
}

fn assert_covers(kinds: &BTreeSet<String>, wanted: &[&str]) {
    assert!(wanted.iter().all(|kind| kinds.contains(*kind)), "{wanted:?} are not all in {kinds:#?}");
}

#[test]
#[ignore = "slow"]
fn start_flush_merge_and_seal_survive_each_failure() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, BEFORE);
    run(dir.path(), &chain, BEFORE, &mut 0).unwrap();
    let kinds = fail_each(dir.path(), &chain, LAST);
    assert_covers(
        &kinds,
        &["Rename sled.previous", "Rename ranges/#", "Create index/#-#/tree/temporary", "Write index/snapshot-#-#"],
    );
    let before = segments(dir.path());
    run(dir.path(), &chain, LAST, &mut 0).unwrap();
    assert!(before.iter().any(|span| !segments(dir.path()).contains(span)), "nothing was merged");
}

#[test]
#[ignore = "slow"]
fn rebuild_survives_each_failure() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, BEFORE);
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    let kinds = fail_each(dir.path(), &chain, BEFORE);
    assert_covers(&kinds, &["Create scratch/temporary", "Write index/#-#/tree/temporary", "Write index/#-#/seal"]);
}

/// Writes that succeed and store nothing: the new index is unreadable, and the log is not to blame.
#[test]
fn unreadable_new_index_is_not_log_corruption() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, LAST);
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    let root = dir.path().to_owned();
    let watch = syscalls::watch(dir.path(), move |op, path| {
        if op == Op::Create && path.starts_with("index") && path.ends_with("seal") {
            let tables = aged::list(&root.join(path).with_file_name("tree/tables"));
            for table in &tables {
                fs::write(table, vec![0; 4_096]).unwrap();
            }
        }
        Ok(())
    });
    let error = aged::open(dir.path()).map(drop).unwrap_err();
    drop(watch);
    assert_eq!(error.exit_code(), 7, "{error}");
    aged::assert_recovers(dir.path(), &chain, LAST, "on a disk that works");
}
