//! Writes a memtable as a segment: at once, or in a rebuild on a thread of its own.

use std::ops::Bound;
use std::sync::mpsc::{self, Receiver};
use std::sync::{Arc, RwLock};
use std::thread::{self, JoinHandle};

use raftbank_query::Position;

use crate::memtable::Memtable;
use crate::progress::{OnProgress, Progress, meter};
use crate::rows::{ids, stripes};
use crate::segment::{Row, SegmentInfo};
use crate::{Error, Index, Limits, digest, keys, merge, postings, value_dates, view};

const REPORTS_QUEUED: usize = 1_024;

/// Writes the memtable that has the blocks of `span`, and puts the segment in its place.
pub fn write(
    index: &Index,
    span: SegmentInfo,
    memtable: &RwLock<Memtable>,
    on_progress: OnProgress<'_>,
) -> Result<(), Error> {
    let memtable = view::read(memtable);
    let rows = memtable.range(Bound::Unbounded, Bound::Unbounded).flat_map(|row| {
        let (whole, buckets) = match row {
            Ok((key, value)) if key[0] == keys::IDS => (None, ids::split(&value)),
            Ok((key, _)) if stripes::is_stripe(&key) => (None, Vec::new()),
            row => (Some(row.and_then(finish_row)), Vec::new()),
        };
        whole.into_iter().chain(buckets.into_iter().map(Ok))
    });
    let rows = merge::union(vec![Box::new(rows) as view::Rows<'_>, Box::new(stripes::rows(&memtable))])?;
    let tables = index.view().tables;
    let segment = tables.write(span, None, rows, &mut meter("writing an index segment", on_progress))?;
    drop(memtable);
    let mut current = index.lock();
    current.view.segments = current.view.segments.iter().cloned().chain([Arc::new(segment)]).collect();
    if current.view.flushing.take().is_none() {
        current.view.memtable = Arc::default();
    }
    index.set_archived(span.last);
    drop(current);
    index.0.changed.notify_all();
    Ok(())
}

/// A flush, and the merges that it makes due, beside the indexing of further blocks. Dropping it waits for them.
pub struct Background {
    thread: Option<JoinHandle<Result<(), Error>>>,
    progress: Receiver<Progress>,
}

impl Background {
    /// Sets the current memtable aside, where readers still find it.
    pub fn start(index: &Index, span: SegmentInfo, limits: Limits) -> Result<Self, Error> {
        let mut current = index.lock();
        let memtable = std::mem::take(&mut current.view.memtable);
        current.view.flushing = Some((span.last, Arc::clone(&memtable)));
        drop(current);
        let index = index.clone();
        let (sender, progress) = mpsc::sync_channel(REPORTS_QUEUED);
        let thread = thread::Builder::new().name("index-flush".to_owned()).spawn(move || {
            // The indexer passes them on once it waits. By then, the first ones are enough to show progress.
            let mut on_progress = |progress| _ = sender.try_send(progress);
            write(&index, span, &memtable, &mut on_progress)?;
            drop(memtable);
            while merge::next(&index, limits, &mut on_progress)? {}
            Ok(())
        });
        let thread = thread.map_err(|source| Error::Io { what: "starting a thread".to_owned(), source })?;
        Ok(Self { thread: Some(thread), progress })
    }

    pub fn finish(mut self, on_progress: OnProgress<'_>) -> Result<(), Error> {
        for progress in &self.progress {
            on_progress(progress);
        }
        let thread = self.thread.take().expect("only this and the drop take it");
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        // The indexer has failed, and reports its own error.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Completes a row of the memtable with what can be computed only once nothing more is appended to it.
fn finish_row((key, value): Row) -> Result<Row, Error> {
    let position = Position(keys::suffix(&key));
    let is_long = value.len() >= digest::ROW_BYTES_MIN;
    let finished = match key[0] {
        keys::CORRECTIONS => Some(value_dates::fold_corrections(&value)?),
        keys::DATED if is_long => value_dates::with_digest(position, &value),
        keys::POSTINGS if is_long => postings::with_digest(position, &value),
        _ => None,
    };
    Ok((key, finished.map_or(value, Into::into)))
}
