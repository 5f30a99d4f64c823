//! Reading while the node runs.

use super::log::Log;
use crate::sled_db::Tree;
use raftbank_consensus::{Entry, Index, Record};
use raftbank_ledger::Hash;
use raftbank_log::{Reader, StoreError, shape::Shape};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

/// The reading side of a data folder. While one of these lives, the folder stays locked.
#[derive(Clone)]
pub struct SledReader {
    pub(super) tree: Tree,
    pub(super) shape: Arc<RwLock<Shape>>,
}

impl SledReader {
    fn shape(&self) -> RwLockReadGuard<'_, Shape> {
        self.shape.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reader for SledReader {
    fn records(&self, from: Index, bytes_max: usize) -> Result<Vec<Record>, StoreError> {
        let shape = self.shape();
        let (mut records, mut bytes) = (Vec::new(), 0_usize);
        let mut log = Log::at(&self.tree, from)?;
        for _ in from..=shape.last_index {
            bytes = bytes.saturating_add(log.next_length());
            if bytes > bytes_max && !records.is_empty() {
                break;
            }
            records.push(log.read()?.record);
        }
        Ok(records)
    }

    fn block(&self, height: u64) -> Result<Option<Entry>, StoreError> {
        let Some(index) = self.shape().chain.index_of(height) else { return Ok(None) };
        // It is applied, and so it never changes: the writer need not wait.
        match Log::at(&self.tree, index)?.read()?.record.entry {
            Some(entry) => Ok(Some(entry)),
            None => Err(self.tree.corrupt(format!("record {index} does not contain the expected block {height}"))),
        }
    }

    fn applied(&self) -> (Index, u64) {
        let shape = self.shape();
        (shape.applied, shape.chain.blocks())
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Option<Hash>, StoreError> {
        Ok(self.shape().chain.node(level, index))
    }
}
