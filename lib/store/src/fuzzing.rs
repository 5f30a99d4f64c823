//! Round trips through each stored encoding, for tests and fuzz targets.
//!
//! Each `reencode_…` decodes bytes and encodes the result again. It returns `None` if the decoder rejects them.

use crate::record::{assemble, rows_of};
use crate::{meta, rows, watermark};
use raftbank_consensus::{Record, Term};

/// Round-trips the parts of the record at `index`.
pub fn reencode_record(index: u64, parts: &[Vec<u8>]) -> Option<Vec<Vec<u8>>> {
    let stored = assemble(index, parts)?;
    let (digest, rows) = rows_of(&stored.record, stored.prev_term)?;
    assert_eq!(digest, stored.digest);
    for (number, (key, _)) in rows.iter().enumerate() {
        assert_eq!(rows::parse_record_key(key), Some((index, number as u16)));
    }
    Some(rows.into_iter().map(|(_, part)| part.to_vec()).collect())
}

/// Encodes a record that follows one of term `prev_term`.
pub fn record_parts(record: &Record, prev_term: Term) -> Option<Vec<Vec<u8>>> {
    Some(rows_of(record, prev_term)?.1.into_iter().map(|(_, part)| part.to_vec()).collect())
}

/// Round-trips one slot of the watermark.
pub fn reencode_watermark(bytes: &[u8]) -> Option<Vec<u8>> {
    let (sequence, found) = watermark::decode(bytes.try_into().ok()?)?;
    Some(watermark::encode(sequence, &found).to_vec())
}

/// Round-trips the file `meta`. Returns `None` for an unsupported format too.
pub fn reencode_meta(bytes: &[u8]) -> Option<Vec<u8>> {
    match meta::decode(bytes) {
        meta::Decoded::Meta(found, format) => Some(meta::encode(&found, format)),
        meta::Decoded::OtherFormat(format) => {
            assert!(!(crate::FORMAT_MIN..=crate::FORMAT).contains(&format));
            None
        }
        meta::Decoded::Corrupt => None,
    }
}

/// Round-trips the value of a row that is not a log record.
pub fn reencode_row(key: &[u8], value: &[u8]) -> Option<Vec<u8>> {
    match *key {
        [rows::OWNER] => rows::decode_owner(value).map(rows::encode_owner),
        [rows::HARD] => rows::decode_hard(value).map(|hard| rows::encode_hard(&hard)),
        [rows::INCARNATIONS] => {
            rows::decode_incarnations(value).map(|peers_version| rows::encode_incarnations(&peers_version))
        }
        _ => None,
    }
}

/// Appends the checksum that a value needs under this key.
pub fn row_with_checksum(key: &[u8], payload: &[u8]) -> Vec<u8> {
    rows::append_crc(key, payload.to_vec())
}

/// Corrects the checksum at the end of a watermark slot or a `meta` file.
pub fn with_checksum(bytes: &mut [u8]) {
    if let Some((body, crc)) = bytes.split_last_chunk_mut::<4>() {
        *crc = crc32fast::hash(body).to_be_bytes();
    }
}

/// Returns valid watermark slots and `meta` files, to seed a fuzzer.
pub fn seeds() -> [Vec<u8>; 4] {
    let watermark = |vote, closed| watermark::Watermark {
        incarnation: 7,
        term: 3,
        vote,
        peers_version: 4,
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
    [
        watermark::encode(5, &watermark(Some(2), false)).to_vec(),
        watermark::encode(6, &watermark(None, true)).to_vec(),
        meta(1),
        meta(258),
    ]
}
