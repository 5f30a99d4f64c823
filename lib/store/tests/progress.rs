//! Progress reports at startup, and the number of recoveries that a start runs.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use crate::syscalls::{self, Op};
use raftbank_store::{Limits, Progress, SledStore};
use rustix::io::Errno;
use std::{
    fs,
    path::Path,
    sync::mpsc,
    time::{SystemTime, UNIX_EPOCH},
};

#[test]
fn rebuild_reports_progress_within_large_records_and_merges() {
    let mut chain = ModelLog::new();
    let last = 8;
    let mut noise = <rand_chacha::ChaCha8Rng as rand::SeedableRng>::seed_from_u64(1);
    for _ in 0..last {
        // Incompressible, so that the segments are as large as the blocks.
        let put = |_| {
            let mut value = vec![0; 60_000];
            rand::Rng::fill_bytes(&mut noise, &mut value);
            chain.request(raftbank_ledger::Operation::Put { key: b"key".to_vec(), value })
        };
        let requests = (0..6).map(put).collect();
        chain.block(1, requests);
    }
    let index = raftbank_index::Limits { flush_requests: 5_000, merge_segments: 2 };
    let limits = Limits { range_bytes: 1 << 20, index };
    let dir = aged::directory(limits, &chain, last);
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    let mut reports = Vec::new();
    SledStore::open_watched(dir.path(), &common::expected(), limits, |progress| reports.push(progress)).unwrap();
    let count = |is_wanted: fn(&Progress) -> bool| reports.iter().filter(|progress| is_wanted(progress)).count();
    assert_eq!(
        count(|it| matches!(it, Progress::Reading { what: "records indexed", done: 1.., .. })),
        2,
        "{reports:?}"
    );
    let merging = count(|it| matches!(it, Progress::Writing { what: "merging index segments", bytes: 1_000_000.. }));
    assert!(merging >= 2, "{reports:?}");
    assert!(count(|it| matches!(it, Progress::Writing { what: "writing an index segment", .. })) >= 3, "{reports:?}");
}

#[test]
fn log_is_recovered_twice_only_after_a_reboot() {
    let chain = aged::chain(3);
    let original = aged::directory(SMALL, &chain, 3);
    drop(aged::open(original.path()).unwrap());
    // As under `ProcSubset=pid`.
    let _hidden = syscalls::watch(Path::new("/proc/uptime"), |_, _| Err(Errno::NOENT));
    for (written, expected) in [(SystemTime::now(), 1), (UNIX_EPOCH, 2)] {
        let dir = aged::copy_of(original.path());
        let (sender, copies) = mpsc::channel();
        fs::File::open(dir.path().join("mark")).unwrap().set_modified(written).unwrap();
        let _watch = syscalls::watch(dir.path(), move |op, path| {
            if op == Op::Create && path == Path::new("sled") {
                sender.send(()).unwrap();
            }
            Ok(())
        });
        aged::open(dir.path()).unwrap();
        assert_eq!(copies.try_iter().count(), expected);
    }
}
