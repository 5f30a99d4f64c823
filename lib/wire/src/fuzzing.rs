//! Round trips through this crate's private decoders, for tests and fuzz targets.
//!
//! Each `respell_…` decodes bytes and encodes the result again, or returns `None` if they are rejected.

use raftbank_api::{Daemon, Question};
use raftbank_codec::encode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::control::Control;
use crate::envelope::{LAST, MORE, parse_reply, parse_request};
use crate::frame::{Frame, REPLY_BYTES_MAX, REQUEST_BYTES_MAX};
use crate::hello::{ClientHello, Greeting, ServerHello, parse, spell};

fn respell<T: Serialize + DeserializeOwned>(bytes: &[u8], limit: u32) -> Option<Vec<u8>> {
    raftbank_codec::decode::<T>(bytes, limit.into()).ok().map(|value| encode(&value))
}

fn respell_handshake<T: Greeting>(bytes: &[u8]) -> Option<Vec<u8>> {
    parse::<T>(bytes).ok().map(|value| spell(&value))
}

/// Round-trips a request.
pub fn respell_request<Q: Question>(bytes: &[u8]) -> Option<Vec<u8>> {
    respell::<Q>(bytes, REQUEST_BYTES_MAX)
}

/// Round-trips a response.
pub fn respell_reply<Q: Question>(bytes: &[u8]) -> Option<Vec<u8>> {
    respell::<Q::Reply>(bytes, REPLY_BYTES_MAX)
}

/// Decodes a request.
pub fn decode_request<Q: Question>(bytes: &[u8]) -> Option<Q> {
    raftbank_codec::decode(bytes, REQUEST_BYTES_MAX.into()).ok()
}

/// Round-trips a request envelope.
pub fn respell_request_head(bytes: &[u8]) -> Option<Vec<u8>> {
    let (id, kind, body) = parse_request(bytes)?;
    Some(Frame::numbered(id, kind, body.to_vec()).into_bytes()[4..].to_vec())
}

/// Round-trips a response envelope.
pub fn respell_reply_head(bytes: &[u8]) -> Option<Vec<u8>> {
    let (id, last, body) = parse_reply(bytes)?;
    Some(Frame::numbered(id, if last { LAST } else { MORE }, body.to_vec()).into_bytes()[4..].to_vec())
}

/// Round-trips the payload of a control frame.
pub fn respell_control(bytes: &[u8]) -> Option<Vec<u8>> {
    Some(Control::parse(bytes)?.frame().into_bytes()[6..].to_vec())
}

/// Round-trips a client's first frame.
pub fn respell_client_hello(bytes: &[u8]) -> Option<Vec<u8>> {
    respell_handshake::<ClientHello>(bytes)
}

/// Round-trips the server's first frame.
pub fn respell_server_hello(bytes: &[u8]) -> Option<Vec<u8>> {
    respell_handshake::<ServerHello>(bytes)
}

/// Samples of a client's first frame and its two possible responses.
pub fn handshakes() -> [Vec<u8>; 3] {
    let code = "c".to_owned();
    let message = "m".to_owned();
    let software = "s".to_owned();
    let api = |answer| spell(&answer);
    [
        spell(&ClientHello { daemon: Daemon::Node }),
        api(ServerHello::Welcome { software, cluster: None, knows_leader: true, in_flight_max: 5, patience_ms: 6 }),
        api(ServerHello::Refuse { code, message }),
    ]
}
