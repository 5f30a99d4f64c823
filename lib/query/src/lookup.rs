//! Reads of single entries, and of the holds and refund totals that belong to one. None of them reads a whole block.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{
    ApiError, DetailsReply, EntriesReply, EntryRow, FailKind, HELD_ROWS_MAX, HeldRow, HoldDetails, NodeReply,
};
use raftbank_ledger::{Entry, Original, Outcome, Pending, RelatedHold, Request, RequestId, Returned};

use crate::{Error, Position, Source, parse_id};

/// A list of entries ends once it reaches this size.
const REPLY_BYTES: usize = 1 << 20;

/// The ids whose state belongs to the details of a request.
#[derive(Debug)]
pub struct DetailIds<'a> {
    /// The hold that was asked for, or that a single post or void names. If that was refused, it may not exist.
    pub hold: Option<&'a RequestId>,
    /// That hold, and those that the request placed or captured.
    pub holds: BTreeSet<RequestId>,
    /// The request's own id, if it was asked for and can be refunded.
    pub payment: Option<&'a RequestId>,
}

impl<'a> DetailIds<'a> {
    /// `wanted` is the id under which the entry was found.
    pub fn of(entry @ Entry { request, outcome }: &'a Entry, wanted: &'a RequestId) -> Self {
        let places_it = *wanted != request.id || request.places_hold(wanted);
        let hold = request.operation.ended_hold_of_single_verb().or(places_it.then_some(wanted));
        let original = (*outcome == Outcome::Committed && *wanted == request.id).then(|| Original::of(request));
        let parts = original.as_ref().map_or_else(Vec::new, |original| original.refundable(None));
        let placed = entry.ids().filter(|id| original.is_some() && *id != wanted);
        let holds = parts.iter().filter_map(|(_, part)| part.hold()).chain(placed).chain(hold).cloned().collect();
        Self { hold, holds, payment: (!parts.is_empty()).then_some(wanted) }
    }
}

/// The error for an id that no block up to `height` has.
pub fn unknown_request(id: &RequestId, height: u64) -> ApiError {
    let message = format!("request id {id} was not found in the chain up to block {height}");
    ApiError::new(FailKind::Refused, "unknown_request", message)
}

pub fn entries(source: &impl Source, ids: &[String]) -> Result<NodeReply, Error> {
    let mut rows = Vec::new();
    let mut covered = BTreeSet::new();
    let mut done = 0;
    let mut bytes = 0;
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

/// A request with holds and refund totals as of the source's head.
pub(crate) struct RequestState {
    pub position: Position,
    pub entry: Entry,
    pub holds: BTreeMap<RequestId, Pending>,
    pub totals: BTreeMap<RequestId, Returned>,
    /// The hold of [`DetailIds::hold`], if it exists.
    pub hold: Option<(RequestId, HoldDetails)>,
    /// The last entry that placed a hold. The steps of a transaction often refer to the holds of one earlier one.
    placing: (Position, u64, Entry),
}

impl RequestState {
    /// Reads what [`DetailIds`] names.
    pub fn read(source: &impl Source, wanted: &RequestId) -> Result<Self, Error> {
        let found = source.find(wanted)?.ok_or_else(|| Error::Rejected(unknown_request(wanted, source.head())))?;
        let (position, _, entry) = found.clone();
        let DetailIds { hold, holds, payment } = DetailIds::of(&entry, wanted);
        let hold = hold.cloned();
        let is_refundable = payment.is_some();
        let mut state =
            Self { position, entry, holds: BTreeMap::new(), totals: BTreeMap::new(), hold: None, placing: found };
        for id in holds {
            let Some(RelatedHold { pending, memo, .. }) = state.add_hold(source, &id)? else { continue };
            if hold.as_ref() == Some(&id) {
                let ended = pending.ended_by.as_ref().map(|by| block_of(source, by)).transpose()?;
                let has_steps = !source.hold_steps(&id, Position::new(source.head() + 1, 0), 1)?.is_empty();
                state.hold = Some((id, HoldDetails { memo, ended, has_steps }));
            }
        }
        if is_refundable {
            state.totals.extend(total_of(source, &state.entry.request, position)?.map(|total| (wanted.clone(), total)));
        }
        Ok(state)
    }

    /// Adds a hold with its refund total, and returns it as it is now.
    pub fn add_hold(&mut self, source: &impl Source, id: &RequestId) -> Result<Option<RelatedHold>, Error> {
        if !self.placing.2.ids().any(|own| own == id) {
            let Some(found) = source.find(id)? else { return Ok(None) };
            self.placing = found;
        }
        let (position, time_ms, placing) = &self.placing;
        let Some(mut hold) = RelatedHold::placed_by(placing, id, *time_ms) else { return Ok(None) };
        let heights = position.height()..=source.head();
        hold.pending = source.changed_hold(id, heights.clone())?.unwrap_or(hold.pending);
        self.holds.insert(id.clone(), hold.pending.clone());
        self.totals.extend(source.refund_total(id, heights)?.map(|total| (id.clone(), total)));
        Ok(Some(hold))
    }

    pub fn into_reply(self, source: &impl Source) -> Result<DetailsReply, Error> {
        Ok(DetailsReply {
            height: source.head(),
            entry: row(source, self.position, &self.entry)?,
            holds: self.holds.iter().map(|(id, hold)| HeldRow { id: id.to_string(), pending: hold.encode() }).collect(),
            totals: self.totals.iter().map(|(id, total)| (id.to_string(), total.encode())).collect(),
            hold: self.hold.map(|(_, details)| details),
        })
    }
}

/// The refund total of a recorded request. A transaction without refunds may still have one for its draws and captures.
pub(crate) fn total_of(source: &impl Source, request: &Request, position: Position) -> Result<Option<Returned>, Error> {
    match source.refund_total(&request.id, position.height()..=source.head())? {
        None if request.transaction().is_some() => source.drawn(&request.id, position.height()),
        total => Ok(total),
    }
}

/// Height and time of the block of a request that ended a hold.
fn block_of(source: &impl Source, id: &RequestId) -> Result<(u64, u64), Error> {
    let missing = || Error::Corrupt(format!("the index lacks request {id}, which ended a hold"));
    source.find(id)?.map(|(position, time_ms, _)| (position.height(), time_ms)).ok_or_else(missing)
}

fn row(source: &impl Source, position: Position, entry: &Entry) -> Result<EntryRow, Error> {
    Ok(EntryRow { header: source.header(position.height())?.encode(), index: position.index(), entry: entry.encode() })
}
