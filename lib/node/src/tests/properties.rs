//! Property tests: random programs for the fuzz harness, and the decoding of corrupted messages.

use proptest::collection::vec;
use proptest::prelude::*;
use raftbank_api::{Consistency, NodeRequest, StateQuery, Write};
use raftbank_codec::hostile::{assert_one_spelling, assert_survives_damage};

use crate::fuzzing;
use crate::message::{Body, CallId, Envelope, FRAME_BYTES_MAX};

fn reencode(bytes: &[u8]) -> Option<Vec<u8>> {
    raftbank_codec::decode::<Envelope>(bytes, FRAME_BYTES_MAX).ok().map(|envelope| raftbank_codec::encode(&envelope))
}

fn any_body() -> impl Strategy<Value = Body> {
    let call = || (any::<u64>(), any::<u64>()).prop_map(|(process, ticket)| CallId { process, ticket });
    let request = prop_oneof![
        (vec(any::<u8>(), 0..30), "\\PC{0,9}", any::<u32>())
            .prop_map(
                |(request, by, timeout_ms)| NodeRequest::from(Write { by, ..Write::one(request) }).within(timeout_ms)
            ),
        ("\\PC{0,9}", any::<bool>(), any::<u32>()).prop_map(|(account, local, timeout_ms)| NodeRequest::read(
            StateQuery::Account { account, with_metadata: false },
            if local { Consistency::Local } else { Consistency::Linearizable }
        )
        .within(timeout_ms)),
        Just(NodeRequest::STATUS),
    ];
    let reply = raftbank_api::NodeReply::End { count: 7 };
    prop_oneof![
        (call(), request).prop_map(|(call, request)| Body::Forward { call, request }),
        (call(), any::<bool>()).prop_map(move |(call, some)| Body::Answer { call, reply: some.then(|| reply.clone()) }),
        (any::<u64>(), "\\PC{0,99}").prop_map(|(height, software)| Body::Beacon(Box::new(crate::message::Beacon {
            software,
            members: height,
            ..crate::testing::beacon(height)
        }))),
        any::<(u64, [u8; 32], [u8; 32])>().prop_map(|(size, root, key)| Body::SignHead { size, root, key }),
        any::<(u64, [u8; 32], [u8; 32])>().prop_map(|(size, root, key)| Body::HaveHead { size, root, key }),
        (any::<(u64, [u8; 32])>(), vec(any::<u8>(), 0..80)).prop_map(|((size, key), signature)| Body::HeadSigned {
            size,
            key,
            signature
        }),
        "\\PC{0,99}".prop_map(|note| Body::Head { note }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(48)))]

    #[test]
    fn message_round_trips_and_survives_corruption(
        incarnation in any::<u64>(),
        wall_ms in any::<u64>(),
        body in any_body(),
    ) {
        let bytes = raftbank_codec::encode(&Envelope { incarnation, wall_ms, body });
        assert_survives_damage(&bytes, reencode);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(2_000)))]

    #[test]
    fn noise_after_a_header_is_rejected_or_canonical(
        kind in 0_u32..9,
        raft in 0_u32..8,
        noise in vec(prop_oneof![3 => Just(0_u8), 1 => 0_u8..4, 1 => any::<u8>()], 0..150),
    ) {
        let head = [&[7_u8; 16][..], &kind.to_le_bytes()].concat();
        assert_one_spelling(&[&head[..], &noise].concat(), reencode);
        let head = [&[7_u8; 16][..], &[0; 4], &[5; 8], &raft.to_le_bytes()].concat();
        assert_one_spelling(&[&head[..], &noise].concat(), reencode);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(300)))]

    #[test]
    fn any_program_keeps_the_invariants(program in vec(any::<u8>(), 0..500)) {
        fuzzing::run(&program);
    }

    #[test]
    fn any_program_after_an_election_keeps_the_invariants(
        setup in 0_u8..16,
        program in vec(any::<u8>(), 0..500),
    ) {
        // Setup, then 63 ticks with all frames delivered.
        fuzzing::run(&[&[setup, 0, 0, 63], &program[..]].concat());
    }

    #[test]
    fn honest_program_keeps_all_nodes_in_agreement(setup in 0_u8..16, program in vec(any::<u8>(), 0..500)) {
        fuzzing::run_honest(&[&[setup, 0, 0, 63], &program[..]].concat());
    }
}
