//! Merges small segments, so that a lookup probes few filters and a history reads few tables.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use crate::progress::{self, OnProgress};
use crate::segment::{Row, Segment, SegmentInfo};
use crate::{Error, Index, Limits, View};

/// Rows between two checks of whether the index is closing.
const ROWS_PER_CHECK: usize = 4_096;

/// The next segments to merge: a run of one level.
pub fn due(view: &View, limits: Limits) -> Option<&[Arc<Segment>]> {
    // A start drops a segment that reaches beyond the watermark. Only the newest can, so it stays small.
    let (_, older) = view.segments.split_last()?;
    older.windows(limits.merge_segments).find(|run| {
        run.iter().all(|segment| segment.span.level == run[0].span.level)
            && run.iter().map(|segment| segment.span.requests).sum::<u64>() <= limits.merged_requests_max()
    })
}

/// Merges the next run. Returns whether there was one.
pub fn next(index: &Index, limits: Limits, on_progress: OnProgress<'_>) -> Result<bool, Error> {
    let view = index.view();
    let Some(inputs) = due(&view, limits).map(<[_]>::to_vec) else { return Ok(false) };
    let tables = Arc::clone(&view.tables);
    let others = Arc::clone(&view.segments);
    // It would keep the memtable alive.
    drop(view);
    let oldest = inputs[0].span;
    let last = inputs[inputs.len() - 1].span.last;
    let span = SegmentInfo {
        last,
        level: oldest.level + 1,
        requests: inputs.iter().map(|input| input.span.requests).sum(),
        ..oldest
    };
    let sources = inputs.iter().map(|input| input.range(&[0][..]..=&[0xff][..])).collect();
    let rows = union(sources)?.enumerate().map(|(count, row)| {
        if count % ROWS_PER_CHECK == 0 && index.lock().is_closing { Err(Error::Behind(last)) } else { row }
    });
    // A group cannot drop a member's hashes, so it takes only segments that are unlikely to be merged again.
    let is_final = span.requests * limits.merge_segments as u64 > limits.merged_requests_max();
    let merged = match tables.write(
        span,
        is_final.then_some(&others[..]),
        rows,
        &mut progress::meter("merging index segments", on_progress),
    ) {
        Err(Error::Behind(_)) => return Ok(false),
        merged => Arc::new(merged?),
    };
    let mut current = index.lock();
    let mut segments = current.view.segments.to_vec();
    let at = segments.partition_point(|segment| segment.span.first < span.first);
    for input in segments.splice(at..at + inputs.len(), [merged]) {
        input.retire();
    }
    current.view.segments = segments.into();
    Ok(true)
}

/// The rows of sorted sources in key order. No two sources share a key.
pub fn union<I: Iterator<Item = Result<Row, Error>>>(
    mut sources: Vec<I>,
) -> Result<impl Iterator<Item = Result<Row, Error>> + use<I>, Error> {
    let mut heads = BinaryHeap::new();
    for (number, source) in sources.iter_mut().enumerate() {
        heads.extend(source.next().transpose()?.map(|row| Reverse((row, number))));
    }
    Ok(std::iter::from_fn(move || {
        let Reverse((row, number)) = heads.pop()?;
        Some(sources[number].next().transpose().map(|next| {
            heads.extend(next.map(|next| Reverse((next, number))));
            row
        }))
    }))
}
