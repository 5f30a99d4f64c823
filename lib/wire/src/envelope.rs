//! The envelope of a request or response: an id (`u64`, big-endian), one byte, and the encoded body.
//!
//! The client chooses ids above 0 and never reuses one on a connection; the server echoes them. In a request the byte
//! is its kind. In a response it tells whether more follow.

/// The id of a response about the connection itself, which is then closed.
pub const CONNECTION_ID: u64 = 0;
/// A request follows.
pub const KIND_REQUEST: u8 = 0;
/// Cancels the stream with this id. Has no body.
pub const KIND_CANCEL: u8 = 1;
/// A request with several responses. Only these can be cancelled.
pub const KIND_STREAM: u8 = 2;
/// More replies with this id will come.
pub const MORE: u8 = 0;
/// This is the last reply with this id.
pub const LAST: u8 = 1;
/// The size of the envelope.
pub const HEAD_BYTES: usize = 9;

/// Splits a client's frame into id, kind and body.
pub fn parse_request(bytes: &[u8]) -> Option<(u64, u8, &[u8])> {
    let (head, body) = bytes.split_first_chunk::<HEAD_BYTES>()?;
    let id = u64::from_be_bytes(*head.first_chunk()?);
    let kind = head[8];
    let known = matches!(kind, KIND_REQUEST | KIND_STREAM) || (kind == KIND_CANCEL && body.is_empty());
    (known && id != CONNECTION_ID).then_some((id, kind, body))
}

/// Splits a server's frame into id, last flag and body.
pub fn parse_reply(bytes: &[u8]) -> Option<(u64, bool, &[u8])> {
    let (head, body) = bytes.split_first_chunk::<HEAD_BYTES>()?;
    let last = match head[8] {
        MORE => false,
        LAST => true,
        _ => return None,
    };
    Some((u64::from_be_bytes(*head.first_chunk()?), last, body))
}

#[cfg(test)]
mod tests {
    use super::{parse_reply, parse_request};

    #[test]
    fn golden_bytes() {
        assert_eq!(parse_request(&[0, 0, 0, 0, 0, 0, 1, 2, 0, 7]), Some((0x0102, 0, &[7][..])));
        assert_eq!(parse_request(&[0, 0, 0, 0, 0, 0, 1, 2, 1]), Some((0x0102, 1, &[][..])));
        assert_eq!(parse_reply(&[0, 0, 0, 0, 0, 0, 0, 0, 1, 7]), Some((0, true, &[7][..])));
        assert_eq!(parse_reply(&[0, 0, 0, 0, 0, 0, 0, 3, 0]), Some((3, false, &[][..])));
        for bad in [&[][..], &[0; 8], &[0; 9], &[0, 0, 0, 0, 0, 0, 0, 1, 3], &[0, 0, 0, 0, 0, 0, 0, 1, 1, 1]] {
            assert_eq!(parse_request(bad), None);
        }
        assert_eq!(parse_reply(&[0, 0, 0, 0, 0, 0, 0, 1, 2]), None);
    }
}
