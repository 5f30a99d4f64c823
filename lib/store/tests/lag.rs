//! An indexer that has fallen behind the log.

use crate::aged::{self, SMALL};
use crate::syscalls::{self, Op};
use raftbank_store::Reader;
use std::{fs, sync::mpsc};

#[test]
fn lagging_indexer_is_reported_and_delays_only_unindexed_records() {
    let chain = aged::chain(24);
    let last = 24;
    let dir = aged::directory(SMALL, &chain, 1);
    let (mut store, reader, _) = aged::open(dir.path()).unwrap();
    assert_eq!(reader.index().lag(), None);
    // The indexer blocks in its first flush, until `release` is dropped.
    let (release, released) = mpsc::channel::<()>();
    let (block, blocked) = mpsc::channel();
    let watch = syscalls::watch(&dir.path().join("index"), move |op, _| {
        if op == Op::Create && block.send(()).is_ok() {
            let _ = released.recv();
        }
        Ok(())
    });
    for index in 2..=last {
        aged::append(&mut store, &chain, index - 2, index).unwrap();
    }
    blocked.recv().unwrap();

    let ready = reader.ready_records(0, usize::MAX).unwrap();
    assert!((2..10).contains(&ready.len()), "{}", ready.len());
    assert!(ready == chain.records(0)[..ready.len()], "{}", ready.len());
    assert!(reader.ready_records(ready.len() as u64, usize::MAX).unwrap().is_empty());
    assert!(reader.ready_records(last, usize::MAX).unwrap() == chain.records(last), "the active range needs no index");
    assert_eq!(reader.index().lag().unwrap().blocks, reader.applied().1 - 1 - reader.index().view().height());

    drop((release, blocked, watch));
    assert!(reader.records(0, usize::MAX).unwrap() == chain.records(0));
    assert!(reader.ready_records(0, usize::MAX).unwrap() == chain.records(0));
    assert!(fs::read_dir(dir.path().join("ranges")).unwrap().count() >= 4);
}
