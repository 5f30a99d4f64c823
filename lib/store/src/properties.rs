//! Properties of every stored encoding: no input panics a decoder, every value round-trips, the encoding is canonical,
//! and any single corruption is detected.

use crate::fuzzing::{
    record_parts, reencode_meta, reencode_record, reencode_row, reencode_watermark, row_with_checksum, with_checksum,
};
use crate::record::PART_BYTES;
use crate::rows;
use crate::{Meta, meta, watermark};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use raftbank_codec::hostile::{assert_notices_damage, assert_one_spelling, damaged};
use raftbank_consensus::{Entry, HardState, NodeId, Record};
use raftbank_ledger::{Hash, NodeName};
use raftbank_log::summary::Incarnations;

fn any_record() -> impl Strategy<Value = Record> {
    (any::<u64>(), any::<u64>(), proptest::option::of(vec(any::<u8>(), 0..40)))
        .prop_map(|(index, term, entry)| Record { index, term, entry: entry.map(Entry::from), members: None })
}

fn any_watermark() -> impl Strategy<Value = watermark::Watermark> {
    (any::<[u64; 5]>(), any::<Option<u16>>(), any::<[[u8; 32]; 2]>(), any::<bool>()).prop_map(
        |([incarnation, term, peers_version, last_index, committed], vote, [last_digest, head], closed)| {
            watermark::Watermark {
                incarnation,
                term,
                vote,
                peers_version,
                last_index,
                last_digest,
                committed,
                head,
                closed,
            }
        },
    )
}

fn any_meta() -> impl Strategy<Value = Meta> {
    (any::<[u8; 32]>(), "[a-zA-Z0-9._-]{1,32}", any::<u64>(), any::<u16>()).prop_map(
        |(cluster_id, node, incarnation, number)| Meta {
            cluster_id: Hash(cluster_id),
            node: NodeName::parse(&node).unwrap(),
            number,
            incarnation,
        },
    )
}

/// Key and value of a row that is not a log record.
fn any_row() -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
    prop_oneof![
        any::<u64>().prop_map(|incarnation| (vec![rows::OWNER], rows::encode_owner(incarnation))),
        (any::<u64>(), any::<Option<u16>>()).prop_map(|(term, vote)| {
            (vec![rows::HARD], rows::encode_hard(&HardState { term, vote: vote.map(NodeId) }))
        }),
        (any::<u64>(), btree_map(any::<u16>().prop_map(NodeId), any::<u64>(), 0..4)).prop_map(|(version, by_node)| (
            vec![rows::INCARNATIONS],
            rows::encode_incarnations(&Incarnations { version, by_node })
        )),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(64)))]

    #[test]
    fn record_round_trips_and_corruption_is_detected(record in any_record(), prev_term in any::<u64>()) {
        let parts = record_parts(&record, prev_term).unwrap();
        prop_assert_eq!(&parts[..], &reencode_record(record.index, &parts).unwrap()[..]);
        prop_assert_eq!(reencode_record(record.index ^ 1, &parts), None, "read at another index");
        assert_notices_damage(&parts[0], |bytes| reencode_record(record.index, &[bytes.to_vec()]).map(|rows| rows.concat()));
    }

    #[test]
    fn multipart_record_needs_all_parts_in_order(
        length in 2 * PART_BYTES + 1..3 * PART_BYTES,
        seed in any::<u8>(),
        at in any::<prop::sample::Index>(),
    ) {
        let entry: Vec<u8> = (0..length).map(|at| (at % 251) as u8 ^ seed).collect();
        let parts = record_parts(&Record { index: 5, term: 3, entry: Some(Entry::from(entry)), members: None }, 2).unwrap();
        prop_assert_eq!(&reencode_record(5, &parts).unwrap(), &parts);
        let mut swapped = parts.clone();
        swapped.swap(1, 2);
        let mut flipped = parts.clone();
        let part = at.index(parts.len());
        let byte = at.index(parts[at.index(parts.len())].len());
        flipped[part][byte] ^= 1 << (seed % 8);
        // The same bytes, split elsewhere.
        let mut moved = parts.clone();
        let byte = moved[2].remove(0);
        moved[1].push(byte);
        let longer = [parts.clone(), vec![Vec::new()]].concat();
        for bad in [swapped, flipped, longer, parts[..2].to_vec(), parts[1..].to_vec(), Vec::new()] {
            prop_assert_eq!(reencode_record(5, &bad), None);
        }
        let reencoded = reencode_record(5, &moved);
        prop_assert!(reencoded.is_none() || reencoded == Some(moved), "the split is canonical");
    }

    #[test]
    fn watermark_round_trips_and_corruption_is_detected(sequence in any::<u64>(), watermark in any_watermark()) {
        let bytes = watermark::encode(sequence, &watermark);
        prop_assert_eq!(watermark::decode(&bytes), Some((sequence, watermark)));
        assert_notices_damage(&bytes, reencode_watermark);
        // The encoding is canonical even with a corrected checksum.
        for mut other in damaged(&bytes) {
            with_checksum(&mut other);
            assert_one_spelling(&other, reencode_watermark);
        }
    }

    #[test]
    fn meta_corruption_is_detected(meta in any_meta()) {
        let bytes = meta::encode(&meta, crate::FORMAT);
        assert_notices_damage(&bytes, reencode_meta);
        for mut other in damaged(&bytes) {
            with_checksum(&mut other);
            assert_one_spelling(&other, reencode_meta);
        }
    }

    #[test]
    fn row_corruption_is_detected((key, value) in any_row()) {
        assert_notices_damage(&value, |bytes| reencode_row(&key, bytes));
        let payload = &value[..value.len() - 4];
        for payload in damaged(payload) {
            assert_one_spelling(&row_with_checksum(&key, &payload), |bytes| reencode_row(&key, bytes));
        }
        for other in damaged(&key) {
            prop_assert_eq!(reencode_row(&other, &value), None, "a row passed under another key");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(2_000)))]

    #[test]
    #[ignore = "slow"]
    fn random_bytes_are_rejected_or_canonical(
        key in prop::sample::select(&b"rohm"[..]),
        noise in vec(prop_oneof![2 => Just(0_u8), 1 => 0_u8..4, 1 => any::<u8>()], 0..140),
    ) {
        let key = [key];
        assert_one_spelling(&noise, |bytes| reencode_row(&key, bytes));
        assert_one_spelling(&row_with_checksum(&key, &noise), |bytes| reencode_row(&key, bytes));
        prop_assert_eq!(reencode_record(5, std::slice::from_ref(&noise)), None);
        let mut noise = noise;
        with_checksum(&mut noise);
        assert_one_spelling(&noise, reencode_watermark);
        assert_one_spelling(&noise, reencode_meta);
    }
}
