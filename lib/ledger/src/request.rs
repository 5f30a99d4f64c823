//! A request: an operation with its idempotency key, author and value date.

mod encoding;
mod limits;
mod operation;

pub use self::limits::{KEY_BYTES_MAX, LEGS_MAX, LEGS_MIN, MEMO_BYTES_MAX, TIMEOUT_MS_MAX, VALUE_BYTES_MAX};
pub use self::operation::{Leg, Operation, Original};

use self::encoding::{request_id, verb};
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::day::Day;
use crate::hash::Hash;
use crate::names::{Author, RequestId};

const DIGEST_DOMAIN: &[u8] = b"raftbank/request/1\n";

/// A write, permanently identified by its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The idempotency key, unique across all verbs.
    pub id: RequestId,
    /// The author, set by the receiving node. The same request from another author is still a duplicate.
    pub by: Option<Author>,
    /// The value date; defaults to the date of its block.
    pub date: Option<Day>,
    /// The operation to execute.
    pub operation: Operation,
}

impl Request {
    /// Creates a request, checking the limits that its types do not enforce.
    ///
    /// # Errors
    /// A memo, key or value of the wrong length.
    pub fn new(id: RequestId, operation: Operation) -> Result<Self, DecodeError> {
        operation.check()?;
        Ok(Self { id, by: None, date: None, operation })
    }

    /// Sets the author.
    #[must_use]
    pub fn by(self, author: Option<Author>) -> Self {
        Self { by: author, ..self }
    }

    /// Sets the value date.
    ///
    /// # Errors
    /// A date is given for an operation that moves no money.
    pub fn dated(self, date: Option<Day>) -> Result<Self, DecodeError> {
        self.operation.check_date(date)?;
        Ok(Self { date, ..self })
    }

    /// The verb, as `bankctl` spells it.
    pub fn verb(&self) -> &'static str {
        self.operation.verb()
    }

    /// Canonical bytes: verb, id, author, value date, arguments.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        out
    }

    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        out.push(self.operation.kind().byte());
        put_text8(out, self.id.as_str());
        put_text8(out, self.by.as_ref().map_or("", Author::as_str));
        Day::put(self.date, out);
        self.operation.put_arguments(out);
    }

    /// Decodes canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Request::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let request = Self::read(&mut reader)?;
        reader.end()?;
        Ok(request)
    }

    /// The digest that an id is bound to: verb, value date and arguments, without id and author.
    pub fn digest(&self) -> Hash {
        self.operation.digest(self.date)
    }

    /// The digests of these requests, in their order.
    pub(crate) fn digests<'a>(requests: impl Iterator<Item = &'a Self>) -> Vec<Hash> {
        let (mut asked, mut ends) = (Vec::new(), Vec::with_capacity(requests.size_hint().0));
        for request in requests {
            request.operation.put_asked(request.date, &mut asked);
            ends.push(asked.len());
        }
        let mut digests = Vec::with_capacity(ends.len());
        let mut begin = 0;
        let messages = ends.into_iter().map(|end| [DIGEST_DOMAIN, &asked[std::mem::replace(&mut begin, end)..end]]);
        Hash::of_each(messages, &mut digests);
        digests
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let verb = verb(reader, "verb")?;
        let id = request_id(reader, "id")?;
        let by = match reader.text8("author")? {
            "" => None,
            name => Some(Author::parse(name).map_err(|error| DecodeError::field("author", error))?),
        };
        let date = Day::read(reader)?;
        // Built in place: moving the operation costs as much as decoding it.
        let request = Self { id, by, date, operation: Operation::read(verb, reader)? };
        request.operation.check()?;
        request.operation.check_date(date)?;
        Ok(request)
    }
}
