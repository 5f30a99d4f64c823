//! Requests, responses and their envelopes.

use std::fmt::Debug;

use proptest::prelude::*;
use raftbank_api::{
    Command, Consistency, DaemonRequest, IndexQuery, LeaderRequest, Listing, NodeQuery, NodeReply, NodeRequest, Query,
    RelayReply, RelayRequest, StateQuery,
};
use raftbank_codec::hostile::{assert_one_spelling, assert_survives_damage, each_variant};
use raftbank_codec::{decode, encode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::envelope::{self, KIND_REQUEST};
use crate::frame::{Frame, REPLY_BYTES_MAX};
use crate::fuzzing::{respell_reply, respell_reply_head, respell_request, respell_request_head};

/// Random bytes that usually start with a valid variant index.
fn noise() -> impl Strategy<Value = Vec<u8>> {
    (0_u32..48, prop::collection::vec(prop_oneof![3 => Just(0_u8), 1 => 0_u8..4, 2 => any::<u8>()], 0..120))
        .prop_map(|(variant, rest)| [&variant.to_le_bytes()[..], &rest].concat())
}

#[test]
fn every_request_round_trips_and_corruption_is_detected() {
    let read = |query: Query| NodeRequest::read(query, Consistency::AtLeast(7));
    let mut requests: Vec<NodeRequest> = each_variant::<Command>().into_iter().map(NodeRequest::from).collect();
    requests.extend(each_variant::<LeaderRequest>().into_iter().map(NodeRequest::from));
    requests.extend(each_variant::<NodeQuery>().into_iter().map(NodeRequest::from));
    requests.extend(each_variant::<DaemonRequest>().into_iter().map(NodeRequest::from));
    requests.extend(each_variant::<Query>().into_iter().map(read));
    requests.extend(each_variant::<StateQuery>().into_iter().map(Query::from).map(read));
    requests.extend(each_variant::<IndexQuery>().into_iter().map(Query::from).map(read));
    requests.extend(each_variant::<Listing>().into_iter().map(Query::from).map(read));
    assert!(requests.len() > 40);
    for request in requests {
        assert_round_trip(&request, respell_request::<NodeRequest>);
    }
    for request in each_variant::<RelayRequest>() {
        assert_round_trip(&request, respell_request::<RelayRequest>);
    }
}

#[test]
fn every_response_round_trips_and_corruption_is_detected() {
    let replies = each_variant::<NodeReply>();
    assert!(matches!(replies.last(), Some(NodeReply::RelaysProbed { .. })), "each variant has a sample");
    for reply in replies {
        assert_round_trip(&reply, respell_reply::<NodeRequest>);
    }
    for reply in each_variant::<RelayReply>() {
        assert_round_trip(&reply, respell_reply::<RelayRequest>);
    }
}

fn assert_round_trip<T: Serialize + DeserializeOwned + Debug + PartialEq>(
    value: &T,
    respell: fn(&[u8]) -> Option<Vec<u8>>,
) {
    let bytes = encode(value);
    assert_eq!(decode::<T>(&bytes, REPLY_BYTES_MAX.into()).unwrap(), *value);
    assert_survives_damage(&bytes, respell);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(4_000)))]

    #[test]
    fn noise_is_rejected_or_canonical(bytes in noise()) {
        assert_one_spelling(&bytes, respell_request::<NodeRequest>);
        assert_one_spelling(&bytes, respell_reply::<NodeRequest>);
        assert_one_spelling(&bytes, respell_request::<RelayRequest>);
        assert_one_spelling(&bytes, respell_reply::<RelayRequest>);
    }

    #[test]
    fn envelopes_are_canonical(
        head in prop::collection::vec(prop_oneof![2 => 0_u8..4, 1 => any::<u8>()], 0..14),
    ) {
        assert_one_spelling(&head, respell_request_head);
        assert_one_spelling(&head, respell_reply_head);
        if let Some((id, ..)) = envelope::parse_request(&head) {
            prop_assert_ne!(id, envelope::CONNECTION_ID, "no client may use the connection's own id");
        }
    }

    #[test]
    fn envelope_round_trips(id in 1_u64.., body in prop::collection::vec(any::<u8>(), 0..40)) {
        let bytes = Frame::numbered(id, KIND_REQUEST, body.clone()).into_bytes();
        prop_assert_eq!(envelope::parse_request(&bytes[4..]), Some((id, KIND_REQUEST, &body[..])));
    }
}
