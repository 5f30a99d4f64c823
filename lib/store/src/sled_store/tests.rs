//! When the watermark is written and synced, which cannot be observed from outside the store.

use std::path::Path;

use raftbank_consensus::{HardState, Index, NodeId, Record, Write};
use raftbank_ledger::{Genesis, NodeName};
use raftbank_log::{Batch, Expected, Meta, Reader, Store};

use super::{Limits, SledStore, log};
use crate::meta;
use crate::progress::Progress;

fn store(dir: &Path) -> SledStore {
    let text = r#"{"name":"t","salt":"s","members":{"n1":"0101010101010101010101010101010101010101010101010101010101010101"},"difficulty":0,"time_ms":0,"accounts":[],"transfers":[]}"#;
    let genesis: Genesis = serde_json::from_str(text).unwrap();
    let block = genesis.block().unwrap();
    let node = NodeName::parse("n1").unwrap();
    let meta = Meta { cluster_id: block.hash(), node: node.clone(), number: 1, incarnation: 1 };
    SledStore::create(dir, &meta, &block).unwrap();
    let expected = Expected { cluster_id: block.hash(), node };
    SledStore::open(dir, &expected).unwrap().0
}

fn hard(term: u64) -> Batch {
    Batch { writes: vec![Write::Hard(HardState { term, vote: Some(NodeId(1)) })], ..Batch::default() }
}

fn no_ops(from: Index, to: Index, term: u64) -> Batch {
    let records = (from..=to).map(|index| Record { index, term, entry: None, members: None }).collect();
    Batch { writes: vec![Write::Splice { from, records }], ..Batch::default() }
}

#[test]
fn vote_syncs_the_watermark_and_append_only_writes_it() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = store(dir.path());
    store.write(&hard(1)).unwrap();
    assert_eq!(store.watermark.current().term, 0, "the watermark must not run ahead of sled");
    store.sync().unwrap();
    assert_eq!((store.watermark.current().term, store.watermark.current().vote), (1, Some(1)));
    assert!(!store.watermark.is_dirty(), "the watermark is synced before a vote is sent");

    store.write(&no_ops(1, 10, 1)).unwrap();
    assert_eq!(store.watermark.current().last_index, 0);
    store.sync().unwrap();
    assert_eq!(store.watermark.current().last_index, 10);
    assert!(store.watermark.is_dirty(), "records cost no second sync");
    store.sync_watermark().unwrap();
    assert!(!store.watermark.is_dirty());
}

#[test]
fn watermark_is_lowered_and_synced_before_truncation() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = store(dir.path());
    store.write(&hard(2)).unwrap();
    store.write(&no_ops(1, 10, 1)).unwrap();
    store.sync().unwrap();
    store.write(&no_ops(6, 7, 2)).unwrap();
    assert_eq!(store.watermark.current().last_index, 5);
    assert_eq!(log::digest_at(store.sled().unwrap().tree(), 5).unwrap(), store.watermark.current().last_digest);
    assert!(!store.watermark.is_dirty());
    store.sync().unwrap();
    assert_eq!(store.watermark.current().last_index, 7);
    // A truncation above the watermark leaves it unchanged.
    store.sync_watermark().unwrap();
    store.write(&no_ops(8, 12, 2)).unwrap();
    store.write(&no_ops(10, 10, 2)).unwrap();
    assert_eq!(store.watermark.current().last_index, 7);
}

#[test]
fn open_reports_progress() {
    let dir = tempfile::tempdir().unwrap();
    let mut first = store(dir.path());
    first.write(&hard(1)).unwrap();
    first.write(&no_ops(1, 1_000, 1)).unwrap();
    first.sync().unwrap();
    let expected = Expected { cluster_id: first.meta.cluster_id, node: first.meta.node.clone() };
    first.close().unwrap();
    let mut reports = Vec::new();
    SledStore::open_watched(dir.path(), &expected, Limits::default(), |progress| reports.push(progress)).unwrap();
    assert!(matches!(reports.first(), Some(Progress::Opening { bytes }) if *bytes > 0), "{reports:?}");
    let log: Vec<u64> = reports
        .iter()
        .filter_map(|progress| match progress {
            Progress::Reading { what: "records", done, total: Some(1_001) } => Some(*done),
            _ => None,
        })
        .collect();
    assert_eq!(log, [0, 256, 512, 768]);
}

/// In unit tests a scan reopens sled after 256 no-ops.
#[test]
fn converts_a_format_7_log_larger_than_the_cache() {
    let dir = tempfile::tempdir().unwrap();
    let mut old = store(dir.path());
    old.write(&hard(1)).unwrap();
    old.write(&no_ops(1, 1_000, 1)).unwrap();
    let state = (1..=700).map(|index| raftbank_log::StateWrite { index, term: 1, height: None, delta: None }).collect();
    old.write(&Batch { state, ..Batch::default() }).unwrap();
    let identity = old.meta.clone();
    let records = old.reader.records(0, usize::MAX).unwrap();
    old.close().unwrap();
    meta::write(&dir.path().join("meta"), &identity, 7).unwrap();
    let expected = Expected { cluster_id: identity.cluster_id, node: identity.node };
    // The second start rebuilds from the sealed range.
    for _ in 0..2 {
        std::fs::remove_dir_all(dir.path().join("index")).unwrap();
        let limits = Limits { range_bytes: 1 << 10, ..Limits::default() };
        let (_store, reader, opened) = SledStore::open_watched(dir.path(), &expected, limits, |_| ()).unwrap();
        assert_eq!((opened.applied, reader.log_usage().0), (700, 1));
        assert_eq!(opened.durable.tail, records[701..]);
        assert_eq!(reader.records(0, usize::MAX).unwrap(), records);
    }
}
