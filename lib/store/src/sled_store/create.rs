//! Creates a data directory atomically: an interruption leaves nothing that a node would start from.
//!
//! The marker file `creating` is written first and removed last. Nothing has been acknowledged while it exists, so
//! another attempt starts over.

use super::layout::{DirState, Layout};
use crate::{
    crashsafe, meta, record, rows,
    sled_db::SledDb,
    watermark::{Watermark, WatermarkFile},
};
use raftbank_consensus::{Entry, HardState, Record};
use raftbank_ledger::Block;
use raftbank_log::{Meta, StoreError, format_for, summary::Incarnations};
use std::{fs, io::ErrorKind, path::Path};

pub(super) fn create(dir: &Path, meta: &Meta, genesis: &Block) -> Result<(), StoreError> {
    let layout = Layout::new(dir);
    let level = meta.check_genesis(dir, genesis)?;
    match layout.state()? {
        DirState::Complete | DirState::Foreign => return Err(StoreError::AlreadyThere { dir: dir.to_owned() }),
        DirState::Unfinished => clear(&layout)?,
        DirState::Empty => {}
    }
    crashsafe::create_dir_all(dir)?;
    crashsafe::replace_file(&layout.creating(), b"")?;

    let record = Record { index: 0, term: 0, entry: Some(Entry::from(genesis.encode())), members: None };
    let Some((digest, parts)) = record::rows_of(&record, 0) else {
        return Err(StoreError::corrupt("the genesis block is too long to store"));
    };
    {
        let mut sled = SledDb::open(&layout.sled(), dir)?;
        parts.into_iter().try_for_each(|(key, value)| sled.insert(&key, value))?;
        sled.insert(&[rows::OWNER], rows::encode_owner(meta.incarnation))?;
        sled.insert(&[rows::HARD], rows::encode_hard(&HardState::default()))?;
        sled.insert(&[rows::INCARNATIONS], rows::encode_incarnations(&Incarnations::default()))?;
        sled.sync()?;
    }
    crashsafe::sync_tree(&layout.sled())?;
    let watermark = Watermark {
        incarnation: meta.incarnation,
        term: 0,
        vote: None,
        peers_version: 0,
        last_index: 0,
        last_digest: digest,
        committed: 0,
        head: meta.cluster_id.0,
        closed: true,
    };
    WatermarkFile::create(&layout.watermark(), watermark)?;
    meta::write(&layout.meta(), meta, format_for(level))?;
    remove_file(&layout.creating())?;
    crashsafe::sync_dir(dir)
}

/// Removes the leftovers of an interrupted creation, except for the marker.
fn clear(layout: &Layout) -> Result<(), StoreError> {
    crashsafe::remove_dir_all(&layout.sled())?;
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
