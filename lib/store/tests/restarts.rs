//! After each kind of exit, a restart recovers the state up to the watermark's commit index.

use crate::common::{self, ModelLog};
use raftbank_consensus::{HardState, Index, Write};
use raftbank_store::{Batch, Opened, Reader, Salvage, SledReader, SledStore, Store, StoreError};
use std::path::Path;

fn open(dir: &Path) -> Result<(SledStore, SledReader, Opened), StoreError> {
    SledStore::open(dir, &common::expected())
}

/// Creates a directory with ten synced records of one term, applied up to `applied`.
fn populate(dir: &Path, applied: Index) -> (ModelLog, SledStore, SledReader) {
    SledStore::create(dir, &common::meta(), &common::genesis()).unwrap();
    let mut chain = ModelLog::new();
    chain.no_op(1);
    while chain.last_index() < 10 {
        chain.small_block(1);
    }
    let (mut store, reader, _) = open(dir).unwrap();
    let mut batch = chain.append_batch(1);
    batch.writes.insert(0, Write::Hard(HardState { term: 1, vote: None }));
    store.write(&batch).unwrap();
    store.sync().unwrap();
    store.write(&results(&chain, 1, applied)).unwrap();
    store.sync().unwrap();
    (chain, store, reader)
}

fn results(chain: &ModelLog, from: Index, to: Index) -> Batch {
    Batch { state: (from..=to).map(|index| chain.applied(index)).collect(), ..Batch::default() }
}

fn assert_recovered(chain: &ModelLog, applied: Index, reader: &SledReader, opened: &Opened) {
    assert_eq!((opened.applied, opened.durable.committed), (applied, applied));
    assert_eq!(opened.durable.tail, chain.records(applied + 1));
    let state = chain.state_at(applied);
    assert_eq!((opened.state.tip(), opened.state.log()), (state.tip(), state.log()));
    assert!(opened.state.accounts().eq(state.accounts()));
    assert!(opened.state.values().eq(state.values()));
    assert!(opened.state.pendings() == state.pendings());
    assert!(opened.state.ids() == state.ids());
    let tip = state.tip().height;
    assert_eq!(reader.applied(), (applied, tip + 1));
    assert!(reader.block(tip).unwrap().is_some());
    assert!(reader.block(tip + 1).unwrap().is_none());
}

#[test]
fn restart_after_a_kill_recovers_the_same_state() {
    for applied in [0, 1, 2, 7, 10] {
        let base = tempfile::tempdir().unwrap();
        let dir = base.path().join("data");
        let (chain, store, reader) = populate(&dir, applied);
        drop((store, reader));
        // Repeatedly, and also after a clean shutdown.
        for close in [false, true, false] {
            let (store, reader, opened) = open(&dir).unwrap();
            assert_recovered(&chain, applied, &reader, &opened);
            drop(reader);
            if close { store.close().unwrap() } else { drop(store) }
        }
    }
}

#[test]
fn copy_of_a_killed_node_recovers_the_same_state_and_changes_nothing() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    let (chain, store, reader) = populate(&dir, 7);
    drop((store, reader));
    let before = common::snapshot(&dir);
    let copy = SledStore::open_copy(&dir).unwrap();
    assert_recovered(&chain, 7, &copy.reader, &copy.opened);
    assert_eq!(Salvage::open(&dir).unwrap().applied, Ok(7));
    assert_eq!(common::snapshot(&dir), before);
}

#[test]
fn unsynced_commits_wait_for_a_leader() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    let (chain, mut store, reader) = populate(&dir, 4);
    store.write(&results(&chain, 5, 9)).unwrap();
    assert_eq!(reader.applied().0, 9, "the running node shows it");
    drop((store, reader));
    let (mut store, reader, opened) = open(&dir).unwrap();
    assert_recovered(&chain, 4, &reader, &opened);
    // They are applied again once a leader commits them.
    store.write(&results(&chain, 5, 10)).unwrap();
    drop(reader);
    store.close().unwrap();
    let (_store, reader, opened) = open(&dir).unwrap();
    assert_recovered(&chain, 10, &reader, &opened);
}
