//! For tests and fuzz targets only: each decoder of what is stored, followed by its encoder.
//!
//! `respell_…` decodes bytes and encodes what it got; `None` where the bytes are refused.

use crate::record::{assemble, rows_of};
use crate::{mark, meta, rows};
use raftbank_consensus::{Record, Term};

/// Parts of the record at `index`, which must be put together into one that is cut into the same parts.
pub fn respell_record(index: u64, parts: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    let stored = assemble(index, parts)?;
    let (digest, rows) = rows_of(&stored.record, stored.before)?;
    assert_eq!(digest, stored.digest);
    for (number, (key, _)) in rows.iter().enumerate() {
        assert_eq!(rows::parse_record_key(key), Some((index, number as u16)));
    }
    Some(rows.into_iter().map(|(_, part)| part).collect())
}

/// The parts of a record behind one of this term.
pub fn record_parts(record: &Record, before: Term) -> Option<Vec<Vec<u8>>> {
    Some(rows_of(record, before)?.1.into_iter().map(|(_, part)| part).collect())
}

/// One slot of the file `mark`.
pub fn respell_mark(bytes: &[u8]) -> Option<Vec<u8>> {
    let (sequence, found) = mark::decode(bytes.try_into().ok()?)?;
    Some(mark::encode(sequence, &found).to_vec())
}

/// The file `meta`. One of another format is accepted as such, and is nobody's to spell.
pub fn respell_meta(bytes: &[u8]) -> Option<Vec<u8>> {
    match meta::decode(bytes) {
        meta::Decoded::Meta(found, format) => Some(meta::encode(&found, format)),
        meta::Decoded::OtherFormat(format) => {
            assert!(!(crate::FORMAT_MIN..=crate::FORMAT).contains(&format));
            None
        }
        meta::Decoded::Damaged => None,
    }
}

/// A row beside the log: its key, then its value.
pub fn respell_row(key: &[u8], value: &[u8]) -> Option<Vec<u8>> {
    match *key {
        [rows::OWNER] => rows::unseal_owner(value).map(rows::seal_owner),
        [rows::HARD] => rows::unseal_hard(value).map(|hard| rows::seal_hard(&hard)),
        [rows::MEMBERS] => rows::unseal_members(value).map(|members| rows::seal_members(&members)),
        _ => None,
    }
}

/// A value with the checksum that it needs under this key.
pub fn sealed(key: &[u8], payload: &[u8]) -> Vec<u8> {
    rows::seal(key, payload.to_vec())
}

/// Puts the right checksum at the end of a mark's slot or of a `meta` file.
pub fn with_checksum(bytes: &mut [u8]) {
    if let Some((body, crc)) = bytes.split_last_chunk_mut::<4>() {
        *crc = crc32fast::hash(body).to_be_bytes();
    }
}

/// A mark's slot and a `meta` file, as they are written.
pub fn marks_and_metas() -> [Vec<u8>; 4] {
    let mark = |vote, closed| mark::Mark {
        incarnation: 7,
        term: 3,
        vote,
        members: 4,
        last_index: 9,
        last_digest: [0xab; 32],
        committed: 8,
        head: [0xcd; 32],
        closed,
    };
    let meta = |number| {
        meta::encode(
            &crate::Meta {
                cluster_id: raftbank_ledger::Hash([0x11; 32]),
                node: raftbank_ledger::NodeName::parse("n1").expect("a name"),
                incarnation: 7,
                number,
            },
            crate::FORMAT,
        )
    };
    [mark::encode(5, &mark(Some(2), false)).to_vec(), mark::encode(6, &mark(None, true)).to_vec(), meta(1), meta(258)]
}
