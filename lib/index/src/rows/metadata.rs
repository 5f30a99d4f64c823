//! The rows that find a request by its metadata, or by the metadata that it inherits from a hold or payment.
//!
//! A refund quotes its payment, but a capture names only its hold. So a request with metadata that places or captures a
//! hold is also indexed under the pair ([`HOLD_METADATA_KEY`], the hold's id), and that row's value lists the key
//! prefixes of its own pairs. Later requests copy them from there without reading an old block, and a hold without
//! metadata costs only a probe of the segments' filters. Partial captures pass nothing on in this way, so a hold has at
//! most two such rows.

use std::collections::{BTreeSet, HashMap};

use raftbank_ledger::{Entry, LineKind, Outcome, Outline, RequestId};
use raftbank_query::{HOLD_METADATA_KEY, Position, indexed_pairs};

use super::{KeyValue, stripes};
use crate::keys::MetadataPrefix;
use crate::{Error, View, keys};

/// The rows that a block adds to `view`, which ends just before it: those of holds, and the keys of those without a value.
pub fn rows(view: &View, block: &Outline<'_>) -> Result<(Vec<KeyValue>, Vec<stripes::Key>), Error> {
    let mut rows = Vec::new();
    let mut bare = Vec::new();
    let prefix = |key: &str, value: &str| keys::metadata(view.salt, key, value);
    // A value is also indexed under any key.
    let prefixes_of = |(key, value)| [prefix(key, value), prefix("", value)];
    let mut of_this_block: HashMap<&RequestId, BTreeSet<MetadataPrefix>> = HashMap::new();
    for (index, entry) in &block.decoded {
        let request = &entry.request;
        if request.metadata.is_empty() && request.operation.steps().all(|step| step.related.is_none()) {
            continue;
        }
        let position = Position::new(block.header.height, *index);
        let mut prefixes: BTreeSet<_> = indexed_pairs(entry).map(|(key, value)| prefix(key, value)).collect();
        for id in tagged_holds(entry) {
            let row = prefixes.iter().flatten().copied().collect();
            rows.push((keys::with(&prefix(HOLD_METADATA_KEY, id.as_str()), position.0), row));
            of_this_block.entry(id).or_default().extend(prefixes.iter().copied());
        }
        let inherits = entry.outcome == Outcome::Committed || request.transaction().is_none();
        // Once for each refunded payment, however many lines inherit from it.
        let originals = if inherits { request.operation.originals() } else { &[] };
        for original in originals {
            prefixes.extend(original.metadata.iter().flat_map(prefixes_of));
        }
        for id in entry.related_holds().into_iter().filter(|_| inherits) {
            prefixes.extend(of_this_block.get(id).into_iter().flatten().copied());
            let of_hold = prefix(HOLD_METADATA_KEY, id.as_str());
            view.scan_prefix(&of_hold, view.height(), |(key, row)| {
                // During an audit, the index already has the rows of later blocks.
                if Position(keys::suffix(&key)).height() < block.header.height {
                    prefixes.extend(row.as_chunks().0.iter().copied::<MetadataPrefix>());
                }
                Ok(())
            })?;
        }
        bare.extend(prefixes.iter().map(|prefix| stripes::key(prefix, position.0)));
    }
    Ok((rows, bare))
}

/// The holds to which an entry attaches metadata, by placing them or by their final capture.
fn tagged_holds(entry: &Entry) -> BTreeSet<&RequestId> {
    let request = &entry.request;
    let is_tagging = entry.outcome == Outcome::Committed && !request.metadata.is_empty();
    let steps =
        request.operation.steps().filter(|step| is_tagging && matches!(step.kind, LineKind::Hold | LineKind::Capture));
    steps.map(|step| step.related.unwrap_or(&request.id)).collect()
}
