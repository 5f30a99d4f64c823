//! Client, peer and relay messages: input is refused or round-trips.
#![no_main]

use libfuzzer_sys::fuzz_target;
use raftbank_api::{NodeRequest, RelayRequest};
use raftbank_codec::hostile::assert_one_spelling;
use raftbank_codec::{decode, encode};
use raftbank_node::message::Envelope;
use raftbank_wire::admission::{Answer, Hello};
use raftbank_wire::frame::ADMISSION_BYTES_MAX;
use raftbank_wire::fuzzing::{
    respell_client_hello, respell_control, respell_reply, respell_reply_head, respell_request, respell_request_head,
    respell_server_hello,
};

fuzz_target!(|bytes: &[u8]| {
    for respell in [
        respell_request_head,
        respell_request::<NodeRequest>,
        respell_request::<RelayRequest>,
        respell_reply_head,
        respell_reply::<NodeRequest>,
        respell_reply::<RelayRequest>,
        respell_control,
        |bytes: &[u8]| Some(encode(&decode::<Hello>(bytes, ADMISSION_BYTES_MAX.into()).ok()?)),
        |bytes: &[u8]| Some(encode(&decode::<Answer>(bytes, ADMISSION_BYTES_MAX.into()).ok()?)),
        |bytes: &[u8]| Some(Envelope::decode(bytes).ok()?.encode()),
    ] {
        assert_one_spelling(bytes, respell);
    }
    // These end with a checksum. It is fixed up, or the parser would never be reached.
    if let Some((content, _)) = bytes.split_last_chunk::<4>() {
        let hello = [content, &crc32fast::hash(content).to_le_bytes()].concat();
        assert_one_spelling(&hello, respell_client_hello);
        assert_one_spelling(&hello, respell_server_hello);
    }
});
