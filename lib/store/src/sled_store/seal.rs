//! Sealing the active range and beginning the next.
//!
//! Sealing queues a flush of the index, which gives the range's blocks their second copy. It does not wait for that
//! flush, because commits would wait with it.

use std::sync::{Arc, PoisonError};

use raftbank_log::{Reader, StoreError};

use super::derived::of_index;
use super::ranges::{self, Range};
use super::reader::stopped;
use super::writer::SledStore;
use super::{active, lock, log};
use crate::sled_db::SledDb;
use crate::{crashsafe, record, rows};

impl SledStore {
    /// Requests the flush that a seal had queued, if the node stopped before it ran. Until then no repair has a second
    /// copy of the sealed records, and an idle node might not flush for days.
    pub(super) fn flush_sealed(&self) -> Result<(), StoreError> {
        let archived = self.reader.archived();
        let last_flushed = archived.and_then(|height| self.reader.contents().summary.block_map.index_of(height));
        if self.layout.is_copy() || last_flushed.unwrap_or(0) >= self.reader.sealed_records() {
            return Ok(());
        }
        self.worker.flush().map_err(of_index)
    }

    /// Seals the active range if it is full. The next one starts with the last applied record, so the records that a new
    /// leader may still replace are always in the active range.
    pub(super) fn seal_if_full(&mut self) -> Result<(), StoreError> {
        let kept = |store: &Self| store.recent.iter().map(log::weight).sum::<u64>();
        if self.active_bytes < self.limits.range_bytes || self.layout.is_copy() || self.active_bytes < 2 * kept(self) {
            return Ok(());
        }
        let shared = Arc::clone(&self.reader.contents);
        let first = self.reader.contents().first;
        let last = self.reader.contents().summary.applied;
        if first == last {
            return Ok(());
        }
        // The watermark must never point into a sealed range. Both slots: either may be the one that survives.
        self.sync_all()?;
        self.watermark.lower(*self.watermark.current())?;
        // So that the next start need not open the sealed range.
        self.worker.flush().map_err(of_index)?;

        let mut contents = shared.write().unwrap_or_else(PoisonError::into_inner);
        contents.tree = None;
        drop(self.sled.take().ok_or_else(stopped)?);
        lock::wait_until_closed(&self.layout)?;
        active::begin(&self.layout)?;
        active::remove_first(&self.layout)?;
        let range = Range::seal(&self.layout, self.meta.incarnation, first, last)?;
        let mut sled = SledDb::open(&self.layout.sled(), &self.layout.shown)?;
        sled.insert(&[rows::OWNER], rows::encode_owner(self.meta.incarnation))?;
        sled.insert(&[rows::FIRST], rows::encode_first(last))?;
        sled.insert(&[rows::HARD], rows::encode_hard(&self.hard))?;
        sled.insert(&[rows::INCARNATIONS], rows::encode_incarnations(&self.incarnations))?;
        for record in &self.recent {
            let (_, parts) =
                record::rows_of(record, contents.summary.term_at(record.index - 1)).expect("it was stored before");
            for (key, value) in parts {
                sled.insert(&key, value)?;
            }
        }
        sled.sync()?;
        crashsafe::create_dir_all(&self.layout.ranges())?;
        active::commit(&self.layout, last, &ranges::path(&self.layout, first))?;

        contents.ranges.push(range);
        contents.first = last;
        contents.tree = Some(sled.tree().clone());
        self.sled = Some(sled);
        self.active_bytes = kept(self);
        Ok(())
    }
}
