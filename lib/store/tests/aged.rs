//! Fixtures and assertions for data directories with sealed ranges and a flushed index.

use crate::common::{self, ModelLog};
use raftbank_consensus::{HardState, Index, NodeId, Record, Write};
use raftbank_ledger::{Block, RequestId};
use raftbank_store::{Limits, Opened, Reader, SledReader, SledStore, Store, StoreError};
use std::{
    fs,
    path::{Path, PathBuf},
};
use tempfile::TempDir;

/// A seal every four records or so, a flush every three blocks, and a merge after every second flush.
pub const SMALL: Limits =
    Limits { range_bytes: 2_500, index: raftbank_index::Limits { flush_requests: 24, merge_segments: 2 } };

/// A temporary directory with a canonical path.
pub fn temporary() -> TempDir {
    tempfile::tempdir_in(std::env::temp_dir().canonicalize().unwrap()).unwrap()
}

pub fn copy_of(dir: &Path) -> TempDir {
    let copy = temporary();
    common::copy_tree(dir, copy.path());
    copy
}

pub fn open(dir: &Path) -> Result<(SledStore, SledReader, Opened), StoreError> {
    SledStore::open_watched(dir, &common::expected(), SMALL, |_| ())
}

/// Transfers, holds and refunds, with new terms, no-ops and member changes in between.
pub fn chain(last: Index) -> ModelLog {
    let mut chain = ModelLog::new();
    let mut term = 0;
    for index in 1..=last {
        // Every other election is followed by a second one at once.
        if index % 7 == 1 || index % 14 == 9 {
            term += 1;
            chain.no_op(term);
            continue;
        }
        let requests = match index % 6 {
            0 => chain.holds(),
            4 => chain.refunded(),
            _ => vec![chain.transfer("")],
        };
        chain.block(term, requests);
        if index % 5 == 0 {
            chain.change_members();
        }
    }
    chain
}

/// Appends a record with its term and a vote, applies the one before, and syncs.
pub fn append(store: &mut SledStore, chain: &ModelLog, applied: Index, index: Index) -> Result<(), StoreError> {
    let record = chain.record(index);
    store.write(&raftbank_store::Batch {
        writes: vec![
            Write::Hard(HardState { term: record.term, vote: Some(NodeId(2)) }),
            Write::Splice { from: index, records: vec![record] },
        ],
        state: (applied + 1..index).map(|index| chain.applied(index)).collect(),
        peers: vec![(NodeId(3), 77)],
        is_probe: false,
    })?;
    store.sync()
}

/// Starts, appends up to record `last`, and stops cleanly. Calls `acknowledge` for each record once it is synced.
pub fn run(
    dir: &Path,
    limits: Limits,
    chain: &ModelLog,
    last: Index,
    mut acknowledge: impl FnMut(Index),
) -> Result<(), StoreError> {
    let (mut store, _, opened) = SledStore::open_watched(dir, &common::expected(), limits, |_| ())?;
    let mut applied = opened.applied;
    for index in opened.durable.last_index + 1..=last {
        append(&mut store, chain, applied, index)?;
        applied = index - 1;
        acknowledge(index);
    }
    store.close()
}

/// A cleanly stopped directory with the records up to `last`.
pub fn directory(limits: Limits, chain: &ModelLog, last: Index) -> TempDir {
    let dir = temporary();
    SledStore::create(dir.path(), &common::meta(), &common::genesis()).unwrap();
    run(dir.path(), limits, chain, last, drop).unwrap();
    dir
}

/// The same in format 7: one sled database and no index.
pub fn format_7(chain: &ModelLog, last: Index) -> TempDir {
    let dir = directory(Limits::default(), chain, last);
    fs::remove_dir_all(dir.path().join("index")).unwrap();
    set_format(dir.path(), 7);
    dir
}

pub fn set_format(dir: &Path, format: u8) {
    let mut meta = fs::read(dir.join("meta")).unwrap();
    meta.truncate(meta.len() - 4);
    meta[11] = format;
    meta.extend(crc32fast::hash(&meta).to_be_bytes());
    fs::write(dir.join("meta"), meta).unwrap();
}

/// The entries of a directory, sorted.
pub fn list(dir: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

pub fn stored(reader: &impl Reader) -> Result<Vec<Record>, StoreError> {
    let mut records = Vec::new();
    reader.each_stored(0, &mut |record| {
        records.push(record);
        true
    })?;
    Ok(records)
}

/// Asserts that every request id up to the last applied record is in memory or in the archive.
pub fn assert_knows_ids(chain: &ModelLog, reader: &impl Reader, opened: &Opened) {
    let blocks = (1..=opened.applied).filter_map(|index| chain.record(index).entry);
    let entries = blocks.flat_map(|entry| Block::decode(&entry).unwrap().entries);
    let evicted: Vec<RequestId> =
        entries.map(|entry| entry.request.id).filter(|id| opened.state.ids().get(id).is_none()).collect();
    let found = opened.state.archived().map(|as_of| reader.fetch(evicted.clone(), as_of).unwrap().found);
    assert_eq!(found.map_or(0, |found| found.len()), evicted.len(), "ids were forgotten");
}

/// Asserts that a start recovered every record up to `acknowledged`, its vote, and the right state.
pub fn assert_contains(chain: &ModelLog, acknowledged: Index, reader: &SledReader, opened: &Opened) {
    let last = opened.durable.last_index;
    let hard = opened.durable.hard;
    assert!(last >= acknowledged, "record {acknowledged} was acknowledged, but the log ends at {last}");
    assert!(hard.term >= chain.record(last).term, "{hard:?}");
    assert!(hard.vote == Some(NodeId(2)), "{hard:?}");
    assert_eq!(opened.peers.get(&NodeId(3)), Some(&77));
    assert!(reader.records(0, usize::MAX).unwrap() == chain.records(0)[..=last as usize], "records differ");
    let state = chain.state_at(opened.applied);
    assert_eq!((opened.state.tip(), opened.state.log()), (state.tip(), state.log()));
    assert!(opened.state.accounts().eq(state.accounts()));
    assert_knows_ids(chain, reader, opened);
}

/// Opens the directory, and checks both [`assert_contains`] and the files of the log.
pub fn assert_recovers(dir: &Path, chain: &ModelLog, acknowledged: Index, case: &str) -> Opened {
    println!("{case}");
    let (_store, reader, opened) = open(dir).unwrap_or_else(|error| panic!("{case}: {error}"));
    assert_contains(chain, acknowledged, &reader, &opened);
    assert!(stored(&reader).unwrap() == chain.records(0)[..=opened.durable.last_index as usize], "{case}");
    opened
}
