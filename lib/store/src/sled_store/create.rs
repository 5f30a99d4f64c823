//! Creates a data directory atomically: an interruption leaves nothing that a node would start from.
//!
//! The marker file `creating` is written first and removed last. Nothing has been acknowledged while it exists, so
//! another attempt starts over.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use raftbank_consensus::{Entry, HardState, Record, Term};
use raftbank_ledger::{Block, Hash};
use raftbank_log::summary::Incarnations;
use raftbank_log::{Meta, StoreError, format_for};

use super::layout::{DirState, Layout};
use crate::sled_db::SledDb;
use crate::watermark::{Watermark, WatermarkFile};
use crate::{crashsafe, meta, record, rows};

pub(super) fn create(dir: &Path, meta: &Meta, genesis: &Block) -> Result<(), StoreError> {
    let layout = Layout::new(dir);
    let level = meta.check_genesis(dir, genesis)?;
    begin(&layout)?;
    let record = Record { index: 0, term: 0, entry: Some(Entry::from(genesis.encode())), members: None };
    fill::<StoreError>(&layout, meta, format_for(level), 0, [Ok(record)].into_iter(), meta.cluster_id)?;
    finish(&layout)
}

/// Leaves a directory that has only the marker.
pub(super) fn begin(layout: &Layout) -> Result<(), StoreError> {
    match layout.state()? {
        DirState::Complete | DirState::Foreign => return Err(StoreError::AlreadyThere { dir: layout.shown.clone() }),
        DirState::Unfinished => clear(layout)?,
        DirState::Empty => {}
    }
    crashsafe::create_dir_all(layout.root())?;
    crashsafe::replace_file(&layout.creating(), b"")
}

/// Writes committed records as the active range, without a vote or peers. `prev_term` is the term before the first
/// record, and `head` is the hash of the last block.
pub(super) fn fill<E: From<StoreError>>(
    layout: &Layout,
    meta: &Meta,
    format: u32,
    prev_term: Term,
    records: impl Iterator<Item = Result<Record, E>>,
    head: Hash,
) -> Result<(), E> {
    let mut watermark = Watermark {
        incarnation: meta.incarnation,
        term: prev_term,
        vote: None,
        peers_version: 0,
        last_index: 0,
        last_digest: [0; 32],
        committed: 0,
        head: head.0,
        closed: true,
    };
    let mut sled = SledDb::open(&layout.sled(), &layout.shown)?;
    let mut first = None;
    for record in records {
        let record = record?;
        let too_long = || StoreError::corrupt(format!("the block in record {} is too long to store", record.index));
        let (digest, parts) = record::rows_of(&record, watermark.term).ok_or_else(too_long)?;
        for (key, value) in parts {
            sled.insert(&key, value)?;
        }
        first.get_or_insert(record.index);
        watermark.term = record.term;
        watermark.last_index = record.index;
        watermark.last_digest = digest;
        watermark.committed = record.index;
    }
    if let Some(first @ 1..) = first {
        sled.insert(&[rows::FIRST], rows::encode_first(first))?;
    }
    sled.insert(&[rows::OWNER], rows::encode_owner(meta.incarnation))?;
    sled.insert(&[rows::HARD], rows::encode_hard(&HardState { term: watermark.term, vote: None }))?;
    sled.insert(&[rows::INCARNATIONS], rows::encode_incarnations(&Incarnations::default()))?;
    sled.sync()?;
    drop(sled);
    crashsafe::sync_tree(&layout.sled())?;
    WatermarkFile::create(&layout.watermark(), watermark)?;
    Ok(meta::write(&layout.meta(), meta, format)?)
}

/// Removes the marker.
pub(super) fn finish(layout: &Layout) -> Result<(), StoreError> {
    remove_file(&layout.creating())?;
    crashsafe::sync_dir(layout.root())
}

/// Removes the leftovers of an interrupted creation, except for the marker.
fn clear(layout: &Layout) -> Result<(), StoreError> {
    for dir in &[layout.sled(), layout.ranges(), layout.index()] {
        crashsafe::remove_dir_all(dir)?;
    }
    for path in [layout.watermark(), layout.meta()] {
        remove_file(&path)?;
        remove_file(&path.with_extension("new"))?;
    }
    remove_file(&layout.creating().with_extension("new"))
}

fn remove_file(path: &Path) -> Result<(), StoreError> {
    match fs::remove_file(path) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(StoreError::io("removing", path, error)),
    }
}
