//! Batch encoding: a sequence of requests, each prefixed with its length as a big-endian `u32`.

use thiserror::Error;

use crate::REQUEST_BYTES_MAX;

/// Maximum number of requests in a batch.
pub const MANY_REQUESTS_MAX: usize = 8_192;
/// Maximum batch size including length prefixes: a client frame minus room for its header.
pub const MANY_BYTES_MAX: usize = REQUEST_BYTES_MAX as usize - 64;
/// Size of each length prefix.
const LENGTH_BYTES: usize = 4;

/// Why a batch is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ManyError {
    /// The batch is empty.
    #[error("a batch must contain at least one request")]
    Empty,
    /// More than [`MANY_REQUESTS_MAX`].
    #[error("a batch can contain at most {MANY_REQUESTS_MAX} requests; split it")]
    TooMany,
    /// More than [`MANY_BYTES_MAX`].
    #[error("the batch is {0} bytes, above the limit of {MANY_BYTES_MAX}; split it")]
    TooLong(usize),
    /// A length prefix points past the end.
    #[error("the batch is truncated in request {0} (counting from 0)")]
    Torn(usize),
}

/// Builds a batch.
#[derive(Clone, Debug, Default)]
pub struct Many {
    bytes: Vec<u8>,
    count: usize,
}

impl Many {
    /// Appends a request. Returns false, leaving the batch unchanged, if it does not fit.
    pub fn push(&mut self, request: &[u8]) -> bool {
        let fits = self.count < MANY_REQUESTS_MAX && self.bytes.len() + LENGTH_BYTES + request.len() <= MANY_BYTES_MAX;
        if fits {
            // Below MANY_BYTES_MAX.
            self.bytes.extend_from_slice(&(request.len() as u32).to_be_bytes());
            self.bytes.extend_from_slice(request);
            self.count += 1;
        }
        fits
    }

    /// Number of requests.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether the batch is empty.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The encoded batch.
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}

/// Splits a batch into its requests.
///
/// # Errors
/// Any input that [`Many`] would not produce. Length prefixes are never trusted for allocation.
pub fn unpack(bytes: &[u8]) -> Result<Vec<&[u8]>, ManyError> {
    if bytes.len() > MANY_BYTES_MAX {
        return Err(ManyError::TooLong(bytes.len()));
    }
    let mut requests = Vec::new();
    let mut rest = bytes;
    while !rest.is_empty() {
        if requests.len() == MANY_REQUESTS_MAX {
            return Err(ManyError::TooMany);
        }
        let request = rest.split_first_chunk::<LENGTH_BYTES>().and_then(|(length, rest)| {
            let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
            rest.split_at_checked(length)
        });
        let (request, after) = request.ok_or(ManyError::Torn(requests.len()))?;
        requests.push(request);
        rest = after;
    }
    if requests.is_empty() { Err(ManyError::Empty) } else { Ok(requests) }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn batch(requests: &[&[u8]]) -> Many {
        let mut many = Many::default();
        assert!(requests.iter().all(|request| many.push(request)));
        many
    }

    #[test]
    fn packed_batch_unpacks_to_its_requests() {
        let requests: [&[u8]; 3] = [b"one", b"", b"three"];
        let many = batch(&requests);
        assert_eq!((many.len(), many.is_empty()), (3, false));
        let bytes = many.into_bytes();
        assert_eq!(bytes, b"\0\0\0\x03one\0\0\0\0\0\0\0\x05three");
        assert_eq!(unpack(&bytes).unwrap(), requests);
    }

    #[test]
    fn packing_and_unpacking_enforce_the_limits() {
        let mut many = Many::default();
        assert_eq!(unpack(&[]), Err(ManyError::Empty));
        while many.push(b"") {}
        assert_eq!(many.len(), MANY_REQUESTS_MAX);
        let mut bytes = many.into_bytes();
        assert_eq!(unpack(&bytes).unwrap().len(), MANY_REQUESTS_MAX);
        bytes.extend([0; 4]);
        assert_eq!(unpack(&bytes), Err(ManyError::TooMany));

        let mut many = Many::default();
        assert!(!many.push(&vec![7; MANY_BYTES_MAX - 3]));
        assert!(many.push(&vec![7; MANY_BYTES_MAX - 4]));
        assert!(!many.push(b""));
        let mut bytes = many.into_bytes();
        assert_eq!(unpack(&bytes).unwrap().len(), 1);
        bytes.push(0);
        assert_eq!(unpack(&bytes), Err(ManyError::TooLong(MANY_BYTES_MAX + 1)));
    }

    #[test]
    fn truncated_batch_is_rejected() {
        let bytes = batch(&[b"one", b"two"]).into_bytes();
        for length in 1..bytes.len() {
            let result = unpack(&bytes[..length]);
            assert_eq!(result.is_ok(), length == 7, "{length}: {result:?}");
        }
        assert_eq!(unpack(&[255; 4]), Err(ManyError::Torn(0)));
    }
}
