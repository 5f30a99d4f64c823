//! Read errors during a start: it succeeds or reports exit code 7, and the next one finds every record.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use crate::syscalls::{self, Op};
use raftbank_consensus::{Index, Write};
use raftbank_store::{Batch, Store};
use rustix::io::Errno;
use std::{
    fs,
    path::Path,
    sync::mpsc,
    time::{SystemTime, UNIX_EPOCH},
};
use tempfile::TempDir;

const LAST: Index = 14;

/// As after a power cut: the last three records were acknowledged, but the watermark that says so was not synced.
fn with_a_lagging_watermark(chain: &ModelLog) -> TempDir {
    let dir = aged::directory(SMALL, chain, LAST - 3);
    let (mut store, _, _) = aged::open(dir.path()).unwrap();
    let synced = fs::read(dir.path().join("mark")).unwrap();
    for from in LAST - 2..=LAST {
        let writes = vec![Write::Splice { from, records: vec![chain.record(from)] }];
        store.write(&Batch { writes, ..Batch::default() }).unwrap();
        store.sync().unwrap();
    }
    drop(store);
    fs::write(dir.path().join("mark"), synced).unwrap();
    dir
}

/// Fails each read of the files that `is_hit` selects in turn: once, or with all later reads of that file.
fn fail_each_read(original: &Path, chain: &ModelLog, written: SystemTime, every: u64, is_hit: fn(&Path) -> bool) {
    for (is_persistent, every) in [(false, every), (true, every * common::rounds(3, 1))] {
        for nth in (0..).step_by(every as usize) {
            let dir = aged::copy_of(original);
            let (sender, receiver) = mpsc::channel();
            fs::File::open(dir.path().join("mark")).unwrap().set_modified(written).unwrap();
            let mut reads = 0;
            let mut bad = None;
            let watch = syscalls::watch(dir.path(), move |op, path| {
                if op != Op::Read || !is_hit(path) {
                    return Ok(());
                }
                reads += 1;
                if reads == nth + 1 {
                    sender.send(path.to_owned()).unwrap();
                    bad = Some(path.to_owned());
                    return Err(Errno::IO);
                }
                if is_persistent && bad.as_deref() == Some(path) { Err(Errno::IO) } else { Ok(()) }
            });
            let result = aged::open(dir.path()).map(|(_, _, opened)| opened.durable.last_index);
            drop(watch);
            let failed = receiver.try_recv().ok();
            let case = format!("read {nth} of {failed:?}, lasting: {is_persistent}: {result:?}");
            assert!(result.map_or_else(|error| error.exit_code() == 7, |last| last == LAST), "{case}");
            aged::assert_recovers(dir.path(), chain, LAST, &case);
            if failed.is_none() {
                assert!(nth > 0, "no read was seen");
                break;
            }
        }
    }
}

#[test]
fn read_error_is_never_corruption() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, LAST);
    fail_each_read(dir.path(), &chain, SystemTime::now(), common::rounds(29, 1), |_| true);
}

#[test]
fn read_error_during_a_rebuild_is_never_corruption() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, LAST);
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    let is_of_a_range = |path: &Path| path.starts_with("ranges") || path.starts_with("scratch");
    fail_each_read(dir.path(), &chain, SystemTime::now(), common::rounds(67, 1), is_of_a_range);
}

/// sled takes the failed read for the end of its log, and the watermark cannot contradict it.
#[test]
#[ignore = "slow"]
fn read_error_beyond_the_watermark_loses_no_record() {
    let chain = aged::chain(LAST);
    let dir = with_a_lagging_watermark(&chain);
    fail_each_read(dir.path(), &chain, UNIX_EPOCH, common::rounds(5, 1), |path| path == Path::new("sled/db"));
}

#[test]
fn persistent_read_error_fails_startup_and_destroys_nothing() {
    let chain = aged::chain(LAST);
    let dir = aged::directory(SMALL, &chain, LAST);
    let is_bad = |op, path: &Path| op == Op::Read && path == Path::new("sled/db");
    let watch = syscalls::watch(dir.path(), move |op, path| if is_bad(op, path) { Err(Errno::IO) } else { Ok(()) });
    let error = aged::open(dir.path()).map(drop).unwrap_err();
    drop(watch);
    assert_eq!(error.exit_code(), 7, "{error}");
    assert!(error.to_string().contains("Input/output error"), "{error}");
    aged::assert_recovers(dir.path(), &chain, LAST, "once the file reads again");
}
