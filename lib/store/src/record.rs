//! The encoding of a log record as rows: split into parts, with one digest over the whole.
//!
//! Part 0: term u64 · previous record's term u64 · kind u8 (0: no-op, 1: entry, 2: membership change) · content length
//! u32 · digest [32] · first bytes of the content. Each further part holds the next bytes. The content is the entry.
//! For kind 2 the members precede it: voter count u8 · each u16 · learner count u8 · each u16. The digest is SHA-256
//! over `raftbank/record/1\n` · index u64 · part 0 up to the digest · the whole content. Numbers are big-endian.
//!
//! Logs that agree on a record's index and term agree on all earlier records (Raft thesis §3.5). Storing the previous
//! term therefore shows whether two adjacent records belong to the same log.
//!
//! Parts are small because sled puts any item above a quarter of a segment, including a leaf page, into a file that it
//! never syncs.

use crate::rows;
use raftbank_consensus::{Entry, Index, Members, NodeId, Record, Term};
use raftbank_ledger::Hash;
use sled::IVec;
use std::borrow::Cow;

/// Bytes of an entry in one part. A leaf page holds up to 20 rows while it waits to be split or merged:
/// 20 × 64 KiB is far below 4 MiB, a quarter of a segment.
pub(crate) const PART_BYTES: usize = 64 << 10;

/// The largest entry: a 4 MiB block with room to spare. A greater length in a row is corruption.
pub(crate) const ENTRY_BYTES_MAX: usize = 8 << 20;

/// The domain separator of the digest.
const DOMAIN: &[u8] = b"raftbank/record/1\n";

/// Length of part 0 before the digest.
const HEADER_BYTES: usize = 8 + 8 + 1 + 4;

const NO_OP: u8 = 0;
const ENTRY: u8 = 1;
const CHANGE: u8 = 2;

pub(crate) type RecordDigest = [u8; 32];

/// A decoded record with its stored metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredRecord {
    pub record: Record,
    pub prev_term: Term,
    pub digest: RecordDigest,
}

/// The header of part 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordHeader {
    term: Term,
    prev_term: Term,
    kind: u8,
    /// Length of the content.
    pub length: u32,
    pub digest: RecordDigest,
}

impl RecordHeader {
    /// Decodes part 0. Also returns the content bytes that follow the header.
    pub fn decode(part: &[u8]) -> Option<(RecordHeader, &[u8])> {
        let (term, rest) = part.split_first_chunk::<8>()?;
        let (prev_term, rest) = rest.split_first_chunk::<8>()?;
        let (kind, rest) = rest.split_first_chunk::<1>()?;
        let (length, rest) = rest.split_first_chunk::<4>()?;
        let (digest, front) = rest.split_first_chunk::<32>()?;
        let [kind] = *kind;
        let length = u32::from_be_bytes(*length);
        let is_possible = if kind == NO_OP { length == 0 } else { length as usize <= ENTRY_BYTES_MAX };
        let term = u64::from_be_bytes(*term);
        let prev_term = u64::from_be_bytes(*prev_term);
        let head = RecordHeader { term, prev_term, kind, length, digest: *digest };
        (kind <= CHANGE && is_possible).then_some((head, front))
    }
}

/// `head` is part 0 up to the digest.
fn digest(index: Index, head: &[u8], content: &[u8]) -> RecordDigest {
    Hash::of(&[DOMAIN, &index.to_be_bytes(), head, content]).0
}

/// Returns the kind and the content of a record.
fn content(record: &Record) -> (u8, Cow<'_, [u8]>) {
    let entry = record.entry.as_deref().unwrap_or_default();
    let Some(members) = record.members.as_deref() else {
        return (if record.entry.is_some() { ENTRY } else { NO_OP }, Cow::Borrowed(entry));
    };
    let mut bytes = Vec::with_capacity(entry.len() + 100);
    for ids in [&members.voters, &members.learners] {
        // Consensus limits their number.
        bytes.push(ids.len() as u8);
        for id in ids {
            bytes.extend_from_slice(&id.0.to_be_bytes());
        }
    }
    bytes.extend_from_slice(entry);
    (CHANGE, Cow::Owned(bytes))
}

/// Splits the content of a membership change into the members and the entry.
fn split_members(content: &[u8]) -> Option<(Members, &[u8])> {
    let (voters, rest) = split_ids(content)?;
    let (learners, entry) = split_ids(rest)?;
    Some((Members { voters, learners }, entry))
}

fn split_ids(bytes: &[u8]) -> Option<(Vec<NodeId>, &[u8])> {
    let (count, rest) = bytes.split_first()?;
    let (ids, rest) = rest.split_at_checked(2 * usize::from(*count))?;
    let (ids, _) = ids.as_chunks::<2>();
    Some((ids.iter().map(|id| NodeId(u16::from_be_bytes(*id))).collect(), rest))
}

/// Returns the digest and the rows of a record, or `None` if its entry is longer than [`ENTRY_BYTES_MAX`].
#[allow(clippy::type_complexity)]
pub(crate) fn rows_of(record: &Record, prev_term: Term) -> Option<(RecordDigest, Vec<([u8; 11], IVec)>)> {
    let (kind, bytes) = content(record);
    if bytes.len() > ENTRY_BYTES_MAX {
        return None;
    }
    let (front, rest) = bytes.split_at(bytes.len().min(PART_BYTES));
    let mut first = Vec::with_capacity(HEADER_BYTES + 32 + front.len());
    first.extend_from_slice(&record.term.to_be_bytes());
    first.extend_from_slice(&prev_term.to_be_bytes());
    first.push(kind);
    first.extend_from_slice(&(bytes.len() as u32).to_be_bytes());
    let digest = digest(record.index, &first, &bytes);
    first.extend_from_slice(&digest);
    first.extend_from_slice(front);
    let mut rows = vec![(rows::record_key(record.index, 0), first.into())];
    for (number, part) in rest.chunks(PART_BYTES).enumerate() {
        // ENTRY_BYTES_MAX / PART_BYTES parts at most.
        rows.push((rows::record_key(record.index, number as u16 + 1), part.into()));
    }
    Some((digest, rows))
}

/// Reassembles a record from its parts, in order, and checks its digest.
pub(crate) fn assemble<P: AsRef<[u8]>>(index: Index, parts: &[P]) -> Option<StoredRecord> {
    let (first, rest) = parts.split_first()?;
    let (head, front) = RecordHeader::decode(first.as_ref())?;
    let length = head.length as usize;
    if parts.len() != length.div_ceil(PART_BYTES).max(1) {
        return None;
    }
    let mut bytes = Vec::with_capacity(length);
    for part in std::iter::once(front).chain(rest.iter().map(AsRef::as_ref)) {
        // The encoding is canonical: every part but the last is full.
        if part.len() != PART_BYTES.min(length - bytes.len()) {
            return None;
        }
        bytes.extend_from_slice(part);
    }
    if digest(index, &first.as_ref()[..HEADER_BYTES], &bytes) != head.digest {
        return None;
    }
    let (entry, members) = match head.kind {
        NO_OP => (None, None),
        ENTRY => (Some(Entry::from(bytes)), None),
        _ => {
            let (members, entry) = split_members(&bytes)?;
            (Some(Entry::from(entry)), Some(Box::new(members)))
        }
    };
    let record = Record { index, term: head.term, entry, members };
    Some(StoredRecord { record, prev_term: head.prev_term, digest: head.digest })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(entry: Option<Vec<u8>>) -> Record {
        Record { index: 5, term: 3, entry: entry.map(Entry::from), members: None }
    }

    fn parts(record: &Record) -> Vec<Vec<u8>> {
        rows_of(record, 2).unwrap().1.into_iter().map(|(_, value)| value.to_vec()).collect()
    }

    #[test]
    fn round_trips_lengths_around_a_part_boundary() {
        for length in [0, 1, 100, PART_BYTES - 1, PART_BYTES, PART_BYTES + 1, 3 * PART_BYTES, 1 << 20] {
            let record = record(Some((0..length).map(|at| (at % 251) as u8).collect()));
            let (digest, _) = rows_of(&record, 2).unwrap();
            let parts = parts(&record);
            assert!(parts.iter().all(|part| part.len() <= PART_BYTES + HEADER_BYTES + 32));
            assert_eq!(assemble(5, &parts), Some(StoredRecord { record, prev_term: 2, digest }));
        }
        let no_op = record(None);
        assert_eq!(parts(&no_op).len(), 1);
        assert_eq!(assemble(5, &parts(&no_op)).unwrap().record, no_op);
        assert_ne!(parts(&no_op), parts(&record(Some(Vec::new()))), "an empty entry is not a no-op");
        let members = Members { voters: vec![NodeId(1), NodeId(258)], learners: vec![NodeId(7)] };
        let change = Record { members: Some(members.into()), ..record(Some(b"abc".to_vec())) };
        assert!(parts(&change)[0].ends_with(b"\x02\0\x01\x01\x02\x01\0\x07abc"));
        assert_eq!(assemble(5, &parts(&change)).unwrap().record, change);
        assert!(rows_of(&record(Some(vec![0; ENTRY_BYTES_MAX + 1])), 2).is_none());
    }

    #[test]
    fn bytes_are_golden() {
        let (digest, rows) = rows_of(&record(Some(b"abc".to_vec())), 2).unwrap();
        assert_eq!(rows[0].0, *b"r\0\0\0\0\0\0\0\x05\0\0");
        let head = b"\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x02\x01\0\0\0\x03";
        assert_eq!(rows[0].1, [&head[..], &digest, b"abc"].concat());
        assert_eq!(digest, Hash::of(&[b"raftbank/record/1\n", b"\0\0\0\0\0\0\0\x05", head, b"abc"]).0);
    }
}
