//! The encoding of every row in sled. Numbers are big-endian.
//!
//! | key | value |
//! | --- | --- |
//! | `r` index u64, part u16 | a log record, protected by its digest; see [`crate::record`] |
//! | `o` | incarnation u64 of the data directory that owns these rows |
//! | `f` | index u64: the first record of this range; absent for 0 |
//! | `h` | term u64, voted u8, vote u16: the hard state |
//! | `m` | the incarnation table: version u64, then for each peer its number u16 and incarnation u64 |
//!
//! Every value except those of `r` ends with the CRC-32 of key and value. Everything else is derived from the log:
//! balances, values, holds, request ids, the positions of blocks and the log tree.

use raftbank_consensus::{HardState, Index, NodeId};
use raftbank_log::summary::Incarnations;

pub(crate) const RECORD: u8 = b'r';
pub(crate) const OWNER: u8 = b'o';
pub(crate) const FIRST: u8 = b'f';
pub(crate) const HARD: u8 = b'h';
pub(crate) const INCARNATIONS: u8 = b'm';

pub(crate) fn record_key(index: Index, part: u16) -> [u8; 11] {
    let mut key = [RECORD; 11];
    key[1..9].copy_from_slice(&index.to_be_bytes());
    key[9..].copy_from_slice(&part.to_be_bytes());
    key
}

/// Returns the index and the part number.
pub(crate) fn parse_record_key(key: &[u8]) -> Option<(Index, u16)> {
    let (index, part) = key.strip_prefix(&[RECORD])?.split_first_chunk::<8>()?;
    Some((u64::from_be_bytes(*index), u16::from_be_bytes(part.try_into().ok()?)))
}

/// Appends the CRC-32 of key and payload.
pub(crate) fn append_crc(key: &[u8], mut payload: Vec<u8>) -> Vec<u8> {
    let crc = checksum(key, &payload);
    payload.extend_from_slice(&crc.to_be_bytes());
    payload
}

/// Returns the payload if its checksum matches.
pub(crate) fn strip_crc<'a>(key: &[u8], value: &'a [u8]) -> Option<&'a [u8]> {
    let (payload, crc) = value.split_last_chunk::<4>()?;
    (checksum(key, payload) == u32::from_be_bytes(*crc)).then_some(payload)
}

fn checksum(key: &[u8], payload: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    hasher.update(payload);
    hasher.finalize()
}

pub(crate) fn encode_owner(incarnation: u64) -> Vec<u8> {
    append_crc(&[OWNER], incarnation.to_be_bytes().to_vec())
}

pub(crate) fn decode_owner(value: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(strip_crc(&[OWNER], value)?.try_into().ok()?))
}

pub(crate) fn encode_first(first: Index) -> Vec<u8> {
    append_crc(&[FIRST], first.to_be_bytes().to_vec())
}

pub(crate) fn decode_first(value: &[u8]) -> Option<Index> {
    Some(u64::from_be_bytes(strip_crc(&[FIRST], value)?.try_into().ok()?))
}

pub(crate) fn encode_hard(hard: &HardState) -> Vec<u8> {
    let mut payload = hard.term.to_be_bytes().to_vec();
    payload.push(u8::from(hard.vote.is_some()));
    payload.extend_from_slice(&hard.vote.map_or(0, |node| node.0).to_be_bytes());
    append_crc(&[HARD], payload)
}

pub(crate) fn decode_hard(value: &[u8]) -> Option<HardState> {
    let (term, rest) = strip_crc(&[HARD], value)?.split_first_chunk::<8>()?;
    let vote = match *rest {
        [0, 0, 0] => None,
        [1, high, low] => Some(NodeId(u16::from_be_bytes([high, low]))),
        _ => return None,
    };
    Some(HardState { term: u64::from_be_bytes(*term), vote })
}

pub(crate) fn encode_incarnations(table: &Incarnations) -> Vec<u8> {
    let mut payload = table.version.to_be_bytes().to_vec();
    for (node, incarnation) in &table.by_node {
        payload.extend_from_slice(&node.0.to_be_bytes());
        payload.extend_from_slice(&incarnation.to_be_bytes());
    }
    append_crc(&[INCARNATIONS], payload)
}

pub(crate) fn decode_incarnations(value: &[u8]) -> Option<Incarnations> {
    let mut input = strip_crc(&[INCARNATIONS], value)?;
    let mut table = Incarnations { version: u64::from_be_bytes(take(&mut input)?), ..Incarnations::default() };
    while !input.is_empty() {
        let node = NodeId(u16::from_be_bytes(take(&mut input)?));
        let in_order = table.by_node.last_key_value().is_none_or(|(last, _)| *last < node);
        table.by_node.insert(node, u64::from_be_bytes(take(&mut input)?));
        if !in_order {
            return None;
        }
    }
    Some(table)
}

fn take<const N: usize>(input: &mut &[u8]) -> Option<[u8; N]> {
    let (front, rest) = input.split_first_chunk()?;
    *input = rest;
    Some(*front)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    /// An independent implementation of the checksum.
    fn checksummed(key: &[u8], payload: &[u8]) -> Vec<u8> {
        let crc = crc32fast::hash(&[key, payload].concat());
        [payload, &crc.to_be_bytes()].concat()
    }

    #[test]
    fn keys_are_golden_and_sort_numerically() {
        assert_eq!(record_key(0x0102, 0x03), *b"r\0\0\0\0\0\0\x01\x02\0\x03");
        assert_eq!(parse_record_key(&record_key(5, 6)), Some((5, 6)));
        assert_eq!(parse_record_key(b"i\0\0\0\0\0\0\0\x07\0\x01"), None);
        assert!(record_key(255, u16::MAX) < record_key(256, 0));
    }

    #[test]
    fn values_are_golden_and_round_trip() {
        for (term, vote, bytes) in
            [(3, Some(NodeId(2)), b"\0\0\0\0\0\0\0\x03\x01\0\x02"), (4, None, b"\0\0\0\0\0\0\0\x04\0\0\0")]
        {
            let hard = HardState { term, vote };
            assert_eq!(encode_hard(&hard), checksummed(b"h", bytes));
            assert_eq!(decode_hard(&encode_hard(&hard)), Some(hard));
        }
        assert_eq!(encode_owner(5), checksummed(b"o", b"\0\0\0\0\0\0\0\x05"));
        assert_eq!(decode_owner(&encode_owner(5)), Some(5));

        let peers = BTreeMap::from([(NodeId(1), 5), (NodeId(2), 6)]);
        let table = Incarnations { version: 9, by_node: peers };
        let mut payload = b"\0\0\0\0\0\0\0\x09\0\x01\0\0\0\0\0\0\0\x05\0\x02\0\0\0\0\0\0\0\x06".to_vec();
        assert_eq!(encode_incarnations(&table), checksummed(b"m", &payload));
        assert_eq!(decode_incarnations(&checksummed(b"m", &payload)), Some(table));
        assert_eq!(decode_incarnations(&checksummed(b"m", &payload[..payload.len() - 1])), None);
        // Peers out of order.
        payload.swap(9, 19);
        assert_eq!(decode_incarnations(&checksummed(b"m", &payload)), None);
    }
}
