//! Making a data folder, so that an interruption at any point leaves either nothing usable or all of it.
//!
//! The file `creating` is the first thing written and the last removed. Until then nothing was promised on the folder,
//! and making it again starts over.

use super::layout::{Layout, Standing};
use crate::{
    crashsafe,
    mark::{Mark, MarkFile},
    meta, record, rows,
    sled_db::SledDb,
};
use raftbank_consensus::{Entry, HardState, Record};
use raftbank_ledger::Block;
use raftbank_log::{Meta, StoreError, shape::Peers};
use std::{fs, io::ErrorKind, path::Path};

pub(super) fn create(dir: &Path, meta: &Meta, genesis: &Block) -> Result<(), StoreError> {
    let layout = Layout::new(dir);
    meta.check_genesis(dir, genesis)?;
    match layout.standing()? {
        Standing::Folder | Standing::Foreign => return Err(StoreError::AlreadyThere { dir: dir.to_owned() }),
        Standing::Unfinished => clear(&layout)?,
        Standing::Nothing => {}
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
        sled.insert(&[rows::OWNER], rows::seal_owner(meta.incarnation))?;
        sled.insert(&[rows::HARD], rows::seal_hard(&HardState::default()))?;
        sled.insert(&[rows::MEMBERS], rows::seal_members(&Peers::default()))?;
        sled.sync()?;
    }
    crashsafe::sync_tree(&layout.sled())?;
    let mark = Mark {
        incarnation: meta.incarnation,
        term: 0,
        vote: None,
        members: 0,
        last_index: 0,
        last_digest: digest,
        committed: 0,
        head: meta.cluster_id.0,
        closed: true,
    };
    MarkFile::create(&layout.mark(), mark)?;
    meta::write(&layout.meta(), meta, crate::FORMAT_UNBLINDED)?;
    remove_file(&layout.creating())?;
    crashsafe::sync_dir(dir)
}

/// Removes what an interrupted creation left, the marker last.
fn clear(layout: &Layout) -> Result<(), StoreError> {
    crashsafe::remove_dir_all(&layout.sled())?;
    for path in [layout.mark(), layout.meta()] {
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
