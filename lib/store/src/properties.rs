//! What must be true of everything that is stored: no bytes break a decoder, every value survives, every value has one
//! spelling, and no single damage passes.

use crate::fuzzing::{record_parts, respell_mark, respell_meta, respell_record, respell_row, sealed, with_checksum};
use crate::record::PART_BYTES;
use crate::rows;
use crate::{Meta, mark, meta};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use raftbank_codec::hostile::{assert_notices_damage, assert_one_spelling, damaged};
use raftbank_consensus::{Entry, HardState, NodeId, Record};
use raftbank_ledger::{Hash, NodeName};
use raftbank_log::shape::Peers;

fn any_record() -> impl Strategy<Value = Record> {
    (any::<u64>(), any::<u64>(), proptest::option::of(vec(any::<u8>(), 0..40)))
        .prop_map(|(index, term, entry)| Record { index, term, entry: entry.map(Entry::from), members: None })
}

fn any_mark() -> impl Strategy<Value = mark::Mark> {
    (any::<[u64; 5]>(), any::<Option<u16>>(), any::<[[u8; 32]; 2]>(), any::<bool>()).prop_map(
        |([incarnation, term, members, last_index, committed], vote, [last_digest, head], closed)| mark::Mark {
            incarnation,
            term,
            vote,
            members,
            last_index,
            last_digest,
            committed,
            head,
            closed,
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

/// A row beside the log, its key first.
fn any_row() -> impl Strategy<Value = (Vec<u8>, Vec<u8>)> {
    prop_oneof![
        any::<u64>().prop_map(|incarnation| (vec![rows::OWNER], rows::seal_owner(incarnation))),
        (any::<u64>(), any::<Option<u16>>()).prop_map(|(term, vote)| {
            (vec![rows::HARD], rows::seal_hard(&HardState { term, vote: vote.map(NodeId) }))
        }),
        (any::<u64>(), btree_map(any::<u16>().prop_map(NodeId), any::<u64>(), 0..4))
            .prop_map(|(version, peers)| (vec![rows::MEMBERS], rows::seal_members(&Peers { version, peers }))),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_record_survives_and_its_damage_is_seen(record in any_record(), before in any::<u64>()) {
        let parts = record_parts(&record, before).unwrap();
        prop_assert_eq!(&parts[..], &respell_record(record.index, &parts).unwrap()[..]);
        prop_assert_eq!(respell_record(record.index ^ 1, &parts), None, "read at another index");
        assert_notices_damage(&parts[0], |bytes| respell_record(record.index, &[bytes.to_vec()]).map(|rows| rows.concat()));
    }

    #[test]
    fn a_record_of_several_parts_needs_all_of_them_in_order(
        length in 2 * PART_BYTES + 1..3 * PART_BYTES,
        seed in any::<u8>(),
        at in any::<prop::sample::Index>(),
    ) {
        let entry: Vec<u8> = (0..length).map(|at| (at % 251) as u8 ^ seed).collect();
        let parts = record_parts(&Record { index: 5, term: 3, entry: Some(Entry::from(entry)), members: None }, 2).unwrap();
        prop_assert_eq!(&respell_record(5, &parts).unwrap(), &parts);
        let mut swapped = parts.clone();
        swapped.swap(1, 2);
        let mut flipped = parts.clone();
        let (part, byte) = (at.index(parts.len()), at.index(parts[at.index(parts.len())].len()));
        flipped[part][byte] ^= 1 << (seed % 8);
        // The same bytes, cut elsewhere.
        let mut moved = parts.clone();
        let byte = moved[2].remove(0);
        moved[1].push(byte);
        let longer = [parts.clone(), vec![Vec::new()]].concat();
        for bad in [swapped, flipped, longer, parts[..2].to_vec(), parts[1..].to_vec(), Vec::new()] {
            prop_assert_eq!(respell_record(5, &bad), None);
        }
        let respelled = respell_record(5, &moved);
        prop_assert!(respelled.is_none() || respelled == Some(moved), "cut in one way only");
    }

    #[test]
    fn marks_survive_and_their_damage_is_seen(sequence in any::<u64>(), mark in any_mark()) {
        let bytes = mark::encode(sequence, &mark);
        prop_assert_eq!(mark::decode(&bytes), Some((sequence, mark)));
        assert_notices_damage(&bytes, respell_mark);
        // With a checksum that is right again there is still only one spelling.
        for mut other in damaged(&bytes) {
            with_checksum(&mut other);
            assert_one_spelling(&other, respell_mark);
        }
    }

    #[test]
    fn metas_survive_and_their_damage_is_seen(meta in any_meta()) {
        let bytes = meta::encode(&meta, crate::FORMAT);
        assert_notices_damage(&bytes, respell_meta);
        for mut other in damaged(&bytes) {
            with_checksum(&mut other);
            assert_one_spelling(&other, respell_meta);
        }
    }

    #[test]
    fn rows_survive_and_their_damage_is_seen((key, value) in any_row()) {
        assert_notices_damage(&value, |bytes| respell_row(&key, bytes));
        let payload = &value[..value.len() - 4];
        for payload in damaged(payload) {
            assert_one_spelling(&sealed(&key, &payload), |bytes| respell_row(&key, bytes));
        }
        for other in damaged(&key) {
            prop_assert_eq!(respell_row(&other, &value), None, "a row passed under another key");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn noise_is_refused_or_has_one_spelling(
        key in prop::sample::select(&b"rohm"[..]),
        noise in vec(prop_oneof![2 => Just(0_u8), 1 => 0_u8..4, 1 => any::<u8>()], 0..140),
    ) {
        let key = [key];
        assert_one_spelling(&noise, |bytes| respell_row(&key, bytes));
        assert_one_spelling(&sealed(&key, &noise), |bytes| respell_row(&key, bytes));
        prop_assert_eq!(respell_record(5, std::slice::from_ref(&noise)), None);
        let mut noise = noise;
        with_checksum(&mut noise);
        assert_one_spelling(&noise, respell_mark);
        assert_one_spelling(&noise, respell_meta);
    }
}
