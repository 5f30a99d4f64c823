//! Keys and values of every row in sled, byte by byte. Numbers are big-endian.
//!
//! | key | value |
//! | --- | --- |
//! | `r` index u64, part u16 | a record of the log, see [`crate::record`]; guarded by its digest |
//! | `o` | incarnation u64: the folder that these rows belong to |
//! | `f` | index u64: the first record of this range; absent for 0 |
//! | `h` | term u64, voted u8, vote u16: the hard state |
//! | `m` | version u64; then for each member that was met: its number u16, incarnation u64 |
//!
//! All values but those of `r` end with the CRC-32 of key and value. Everything else follows from the log: balances,
//! values, pending transfers, request ids, the places of blocks and the log tree.

use raftbank_consensus::{HardState, Index, NodeId};
use raftbank_log::shape::Peers;

pub(crate) const RECORD: u8 = b'r';
pub(crate) const OWNER: u8 = b'o';
pub(crate) const FIRST: u8 = b'f';
pub(crate) const HARD: u8 = b'h';
pub(crate) const MEMBERS: u8 = b'm';

/// Key of one part of a record.
pub(crate) fn record_key(index: Index, part: u16) -> [u8; 11] {
    let mut key = [RECORD; 11];
    key[1..9].copy_from_slice(&index.to_be_bytes());
    key[9..].copy_from_slice(&part.to_be_bytes());
    key
}

/// Index and part of a record's key.
pub(crate) fn parse_record_key(key: &[u8]) -> Option<(Index, u16)> {
    let (index, part) = key.strip_prefix(&[RECORD])?.split_first_chunk::<8>()?;
    Some((u64::from_be_bytes(*index), u16::from_be_bytes(part.try_into().ok()?)))
}

/// Appends the checksum.
pub(crate) fn seal(key: &[u8], mut payload: Vec<u8>) -> Vec<u8> {
    let crc = checksum(key, &payload);
    payload.extend_from_slice(&crc.to_be_bytes());
    payload
}

/// The payload, if the checksum is right.
pub(crate) fn unseal<'a>(key: &[u8], value: &'a [u8]) -> Option<&'a [u8]> {
    let (payload, crc) = value.split_last_chunk::<4>()?;
    (checksum(key, payload) == u32::from_be_bytes(*crc)).then_some(payload)
}

fn checksum(key: &[u8], payload: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    hasher.update(payload);
    hasher.finalize()
}

/// The sealed incarnation of the folder.
pub(crate) fn seal_owner(incarnation: u64) -> Vec<u8> {
    seal(&[OWNER], incarnation.to_be_bytes().to_vec())
}

/// The same read back.
pub(crate) fn unseal_owner(value: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(unseal(&[OWNER], value)?.try_into().ok()?))
}

/// The sealed index of a range's first record.
pub(crate) fn seal_first(first: Index) -> Vec<u8> {
    seal(&[FIRST], first.to_be_bytes().to_vec())
}

/// The same read back.
pub(crate) fn unseal_first(value: &[u8]) -> Option<Index> {
    Some(u64::from_be_bytes(unseal(&[FIRST], value)?.try_into().ok()?))
}

/// The sealed hard state.
pub(crate) fn seal_hard(hard: &HardState) -> Vec<u8> {
    let mut payload = hard.term.to_be_bytes().to_vec();
    payload.push(u8::from(hard.vote.is_some()));
    payload.extend_from_slice(&hard.vote.map_or(0, |node| node.0).to_be_bytes());
    seal(&[HARD], payload)
}

/// The same read back.
pub(crate) fn unseal_hard(value: &[u8]) -> Option<HardState> {
    let (term, rest) = unseal(&[HARD], value)?.split_first_chunk::<8>()?;
    let vote = match *rest {
        [0, 0, 0] => None,
        [1, high, low] => Some(NodeId(u16::from_be_bytes([high, low]))),
        _ => return None,
    };
    Some(HardState { term: u64::from_be_bytes(*term), vote })
}

/// What is known of the other members, sealed.
pub(crate) fn seal_members(members: &Peers) -> Vec<u8> {
    let mut payload = members.version.to_be_bytes().to_vec();
    for (node, incarnation) in &members.peers {
        payload.extend_from_slice(&node.0.to_be_bytes());
        payload.extend_from_slice(&incarnation.to_be_bytes());
    }
    seal(&[MEMBERS], payload)
}

/// The same read back.
pub(crate) fn unseal_members(value: &[u8]) -> Option<Peers> {
    let mut input = unseal(&[MEMBERS], value)?;
    let mut members = Peers { version: u64::from_be_bytes(take(&mut input)?), ..Peers::default() };
    while !input.is_empty() {
        let node = NodeId(u16::from_be_bytes(take(&mut input)?));
        let in_order = members.peers.last_key_value().is_none_or(|(last, _)| *last < node);
        members.peers.insert(node, u64::from_be_bytes(take(&mut input)?));
        if !in_order {
            return None;
        }
    }
    Some(members)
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

    /// A payload with its checksum over key and payload.
    fn sealed(key: &[u8], payload: &[u8]) -> Vec<u8> {
        let crc = crc32fast::hash(&[key, payload].concat());
        [payload, &crc.to_be_bytes()].concat()
    }

    #[test]
    fn keys_are_golden_and_order_as_their_numbers() {
        assert_eq!(record_key(0x0102, 0x03), *b"r\0\0\0\0\0\0\x01\x02\0\x03");
        assert_eq!(parse_record_key(&record_key(5, 6)), Some((5, 6)));
        assert_eq!(parse_record_key(b"i\0\0\0\0\0\0\0\x07\0\x01"), None);
        assert!(record_key(255, u16::MAX) < record_key(256, 0));
    }

    #[test]
    fn values_are_golden_and_read_back() {
        for (term, vote, bytes) in
            [(3, Some(NodeId(2)), b"\0\0\0\0\0\0\0\x03\x01\0\x02"), (4, None, b"\0\0\0\0\0\0\0\x04\0\0\0")]
        {
            let hard = HardState { term, vote };
            assert_eq!(seal_hard(&hard), sealed(b"h", bytes));
            assert_eq!(unseal_hard(&seal_hard(&hard)), Some(hard));
        }
        assert_eq!(seal_owner(5), sealed(b"o", b"\0\0\0\0\0\0\0\x05"));
        assert_eq!(unseal_owner(&seal_owner(5)), Some(5));

        let peers = BTreeMap::from([(NodeId(1), 5), (NodeId(2), 6)]);
        let members = Peers { version: 9, peers };
        let mut payload = b"\0\0\0\0\0\0\0\x09\0\x01\0\0\0\0\0\0\0\x05\0\x02\0\0\0\0\0\0\0\x06".to_vec();
        assert_eq!(seal_members(&members), sealed(b"m", &payload));
        assert_eq!(unseal_members(&sealed(b"m", &payload)), Some(members));
        assert_eq!(unseal_members(&sealed(b"m", &payload[..payload.len() - 1])), None);
        // Peers out of order.
        payload.swap(9, 19);
        assert_eq!(unseal_members(&sealed(b"m", &payload)), None);
    }
}
