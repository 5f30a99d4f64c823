//! Reads of single entries, and of the holds and refund totals that belong to one. None of them reads a whole block.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{
    ApiError, DetailsReply, EntriesReply, EntryRow, FailKind, HELD_ROWS_MAX, HeldRow, HoldDetails, NodeReply,
};
use raftbank_ledger::{Entry, LineKind, Original, Outcome, RelatedHold, RequestId};

use crate::{Error, Position, Source, parse_id};

/// A list of entries ends once it reaches this size.
const REPLY_BYTES: usize = 1 << 20;

/// The ids whose state belongs to the details of a request.
#[derive(Debug)]
pub struct DetailIds<'a> {
    /// The hold that was asked for, or that a single post or void names. If that was refused, it may not exist.
    pub hold: Option<&'a RequestId>,
    /// That hold, and those that the request captured.
    pub holds: BTreeSet<RequestId>,
    /// The request's own id, if it was asked for and can be refunded.
    pub payment: Option<&'a RequestId>,
}

impl<'a> DetailIds<'a> {
    /// `wanted` is the id under which the entry was found.
    pub fn of(Entry { request, outcome }: &'a Entry, wanted: &'a RequestId) -> Self {
        let places_it =
            *wanted != request.id || request.operation.single_step().is_some_and(|step| step.kind == LineKind::Hold);
        let hold = request.operation.ended_hold_of_single_verb().or(places_it.then_some(wanted));
        let original = (*outcome == Outcome::Committed && *wanted == request.id).then(|| Original::of(request));
        let parts = original.as_ref().map_or_else(Vec::new, |original| original.refundable(None));
        let holds = parts.iter().filter_map(|(_, part)| part.hold()).chain(hold).cloned().collect();
        Self { hold, holds, payment: (!parts.is_empty()).then_some(wanted) }
    }
}

/// The error for an id that no block up to `height` has.
pub fn unknown_request(id: &RequestId, height: u64) -> ApiError {
    let message = format!("request id {id} was not found in the chain up to block {height}");
    ApiError::new(FailKind::Refused, "unknown_request", message)
}

pub fn entry_at(source: &impl Source, height: u64, index: u32) -> Result<NodeReply, Error> {
    if height > source.head() {
        return Err(Error::unknown_block(height, source.head()));
    }
    // To the source, a missing entry means corruption.
    if index >= source.header(height)?.request_count {
        let message = format!("block {height} has no request {index}");
        return Err(Error::failed(FailKind::Refused, "unknown_request", message));
    }
    let position = Position::new(height, index);
    Ok(NodeReply::Entry(row(source, position, &source.entry(position)?.1)?))
}

pub fn entries(source: &impl Source, ids: &[String]) -> Result<NodeReply, Error> {
    let (mut rows, mut covered, mut done, mut bytes) = (Vec::new(), BTreeSet::new(), 0, 0);
    for id in ids.iter().take(HELD_ROWS_MAX) {
        let id = parse_id(id)?;
        if !covered.contains(&id)
            && let Some((position, _, entry)) = source.find(&id)?
        {
            covered.extend(entry.ids().cloned());
            let row = row(source, position, &entry)?;
            bytes += row.entry.len();
            rows.push(row);
        }
        done += 1;
        if bytes >= REPLY_BYTES {
            break;
        }
    }
    Ok(NodeReply::Entries(EntriesReply { height: source.head(), done, rows }))
}

pub fn details(source: &impl Source, wanted: &RequestId) -> Result<NodeReply, Error> {
    let height = source.head();
    let found = source.find(wanted)?.ok_or_else(|| Error::Rejected(unknown_request(wanted, height)))?;
    let (position, _, entry) = &found;
    let (ids, entry_row) = (DetailIds::of(entry, wanted), row(source, *position, entry)?);
    let (mut holds, mut totals, mut hold, mut other) = (Vec::new(), BTreeMap::new(), None, None);
    for id in &ids.holds {
        // The steps of a transaction often refer to the holds of one earlier transaction.
        let has_it = |(.., entry): &(Position, u64, Entry)| entry.ids().any(|own| own == id);
        if !has_it(&found) && !other.as_ref().is_some_and(has_it) {
            other = source.find(id)?;
        }
        let Some((at, time_ms, placing)) = (if has_it(&found) { Some(&found) } else { other.as_ref() }) else {
            continue;
        };
        let Some(placed) = RelatedHold::placed_by(placing, id, *time_ms) else { continue };
        let pending = source.changed_hold(id, at.height()..=height)?.unwrap_or(placed.pending);
        if ids.hold == Some(id) {
            let ended = pending.ended_by.as_ref().map(|by| block_of(source, by)).transpose()?;
            let has_steps = !source.hold_steps(id, Position::new(height + 1, 0), 1)?.is_empty();
            hold = Some(HoldDetails { memo: placed.memo, ended, has_steps });
        }
        holds.push(HeldRow { id: id.to_string(), pending: pending.encode() });
        totals.extend(source.refund_total(id, at.height()..=height)?.map(|total| (id, total)));
    }
    if let Some(id) = ids.payment {
        let total = match source.refund_total(id, position.height()..=height)? {
            None if entry.request.transaction().is_some() => source.drawn(id, position.height())?,
            total => total,
        };
        totals.extend(total.map(|total| (id, total)));
    }
    let totals = totals.into_iter().map(|(id, total)| (id.to_string(), total.encode())).collect();
    Ok(NodeReply::Details(Box::new(DetailsReply { height, entry: entry_row, holds, totals, hold })))
}

/// Height and time of the block of a request that ended a hold.
fn block_of(source: &impl Source, id: &RequestId) -> Result<(u64, u64), Error> {
    let missing = || Error::Corrupt(format!("the index lacks request {id}, which ended a hold"));
    source.find(id)?.map(|(position, time_ms, _)| (position.height(), time_ms)).ok_or_else(missing)
}

fn row(source: &impl Source, position: Position, entry: &Entry) -> Result<EntryRow, Error> {
    Ok(EntryRow { header: source.header(position.height())?.encode(), index: position.index(), entry: entry.encode() })
}
