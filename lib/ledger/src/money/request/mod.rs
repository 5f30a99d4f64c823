//! A request: an operation with its idempotency key, author and value date.

mod amount_limit;
mod cost;
mod encoding;
mod limits;
mod metadata;
mod operation;
mod refundable;
mod refunded_parts;
mod single_refund;
mod single_verb;
mod step;
mod transaction;
mod transaction_encoding;
mod transaction_limits;

pub use self::amount_limit::AmountLimit;
pub use self::limits::{KEY_BYTES_MAX, LEGS_MAX, LEGS_MIN, MEMO_BYTES_MAX, TIMEOUT_MS_MAX, VALUE_BYTES_MAX};
pub use self::metadata::{METADATA_KEY_BYTES_MAX, METADATA_PAIRS_MAX, METADATA_VALUE_BYTES_MAX, Metadata};
pub use self::operation::{Leg, Operation, Original};
pub use self::refundable::{HoldShare, RefundBalance, RefundCap, Refundable};
pub use self::refunded_parts::RefundedParts;
pub use self::single_refund::{SingleRefund, Unrefundable};
pub use self::single_verb::Form;
pub use self::step::{SOURCES_MAX, Step};
pub use self::transaction::{Effect, Failure, STEPS_MAX, TRANSACTION_BYTES_MAX, Transaction};

use self::encoding::{leg, metadata, request_id, verb};
use super::totals::{Attestation, Totals};
use super::verb::{METADATA_LEVEL, Privilege, Verb, WALLET_LEVEL};
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::day::Day;
use crate::hash::{Hash, Messages};
use crate::names::{Author, RequestId};

const DIGEST_DOMAIN: &[u8; 19] = b"raftbank/request/1\n";
/// Enough for the digested bytes of most transfers.
const CONTENT_BYTES_USUAL: usize = 96;

/// A write, permanently identified by its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The idempotency key, unique across all verbs.
    pub id: RequestId,
    /// The author, set by the receiving node. The same request from another author is still a duplicate.
    pub by: Option<Author>,
    /// The value date; defaults to the date of its block.
    pub date: Option<Day>,
    /// Application-defined key-value pairs. Needs feature level 2 unless empty.
    pub metadata: Metadata,
    /// The operation to execute.
    pub operation: Operation,
    /// Bounds what a post or a transaction moves without stating the amount. Needs feature level 3.
    pub limit: Option<Box<AmountLimit>>,
}

impl Request {
    /// Creates a request, checking the limits that its types do not enforce.
    ///
    /// # Errors
    /// A memo, key or value of the wrong length.
    pub fn new(id: RequestId, operation: Operation) -> Result<Self, DecodeError> {
        operation.check()?;
        let request = Self { id, by: None, date: None, metadata: Metadata::default(), operation, limit: None };
        request.check_transaction()?;
        Ok(request)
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

    /// Sets the metadata.
    ///
    /// # Errors
    /// The operation takes none, or a transaction becomes too large.
    pub fn with_metadata(self, metadata: Metadata) -> Result<Self, DecodeError> {
        self.operation.check_metadata(&metadata)?;
        let request = Self { metadata, ..self };
        request.check_transaction()?;
        Ok(request)
    }

    /// Sets the limit.
    ///
    /// # Errors
    /// The operation is neither a post nor a transaction, or a transaction becomes too large.
    pub fn with_limit(self, limit: AmountLimit) -> Result<Self, DecodeError> {
        if !self.takes_limit() {
            return Err(DecodeError::field("limit", format!("{} requests cannot have a limit", self.verb())));
        }
        let request = Self { limit: Some(Box::new(limit)), ..self };
        request.check_transaction()?;
        Ok(request)
    }

    fn takes_limit(&self) -> bool {
        matches!(self.operation, Operation::Post { .. } | Operation::Transaction(_))
    }

    /// The privilege that an encoded request requires. Only a transaction and a `put` have to be decoded for that.
    /// `None` if the bytes are invalid.
    pub fn privilege_of(request: &[u8]) -> Option<Privilege> {
        match Verb::of(request)? {
            Verb::Transaction | Verb::Put => Some(Self::decode(request).ok()?.operation.privilege()),
            verb => Some(verb.privilege()),
        }
    }

    /// The lowest feature level at which a chain may contain it.
    pub fn level(&self) -> u32 {
        let refunds_metadata =
            matches!(&self.operation, Operation::Reverse { original, .. } if !original.metadata.is_empty());
        let level = if self.limit.is_some() { WALLET_LEVEL } else { self.operation.level() };
        if self.metadata.is_empty() && !refunds_metadata { level } else { level.max(METADATA_LEVEL) }
    }

    /// The transaction, if it is one.
    pub fn transaction(&self) -> Option<&Transaction> {
        if let Operation::Transaction(transaction) = &self.operation { Some(transaction) } else { None }
    }

    /// The attestation, if it is one.
    pub fn attestation(&self) -> Option<&Attestation> {
        if let Operation::Attest(attestation) = &self.operation { Some(attestation) } else { None }
    }

    /// The maximum number of bytes that execution adds to the encoding. A request with a result cannot be batched,
    /// because a block is sized by the bytes of its batches.
    pub fn result_bytes_max(&self) -> usize {
        match &self.operation {
            Operation::Transaction(transaction) => transaction.result_bytes_max(),
            Operation::Attest(_) => Totals::BYTES_MAX,
            _ => 0,
        }
    }

    /// Whether it places the hold `id` if it commits.
    pub fn places_hold(&self, id: &RequestId) -> bool {
        match &self.operation {
            Operation::Pending { .. } => self.id == *id,
            Operation::Transaction(transaction) => transaction.hold_ids().any(|own| own == id),
            _ => false,
        }
    }

    /// The verb, as `bankctl` spells it.
    pub fn verb(&self) -> &'static str {
        self.operation.verb()
    }

    /// Canonical bytes: verb, id, author, value date, metadata, arguments, result, limit.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        out
    }

    /// Appends the bytes of [`Request::encode`].
    pub fn encode_into(&self, out: &mut Vec<u8>) {
        out.push(self.operation.first_byte(&self.metadata));
        put_text8(out, self.id.as_str());
        put_text8(out, self.by.as_ref().map_or("", Author::as_str));
        Day::put(self.date, out);
        self.metadata.encode_into(out);
        self.operation.put_arguments(out);
        match &self.operation {
            Operation::Transaction(transaction) => transaction.put_trailer(out),
            Operation::Attest(attestation) => attestation.put_result(out),
            _ => {}
        }
        if let Some(limit) = &self.limit {
            limit.encode_into(out);
        }
    }

    /// Decodes canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Request::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::decode_inline(bytes)
    }

    /// [`Request::decode`] for the caller's loop. Moving a request from call to call costs more than decoding it, so a
    /// transfer is read without any.
    #[inline(always)]
    pub(crate) fn decode_inline(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let (verb, has_metadata) = verb(&mut reader, "verb")?;
        let id = request_id(&mut reader, "id")?;
        let by = match reader.text8("author")? {
            "" => None,
            name => Some(Author::parse(name).map_err(|error| DecodeError::field("author", error))?),
        };
        let date = Day::read(&mut reader)?;
        let metadata = metadata(&mut reader, has_metadata)?;
        if verb != Verb::Transfer {
            return Self::read_rest(verb, (id, by, date, metadata), reader);
        }
        // Its only limit is the length of the memo, which this checks.
        let Leg { from, to, amount, memo } = leg(&mut reader)?;
        reader.end()?;
        Ok(Self { id, by, date, metadata, operation: Operation::Transfer { from, to, amount, memo }, limit: None })
    }

    /// The digest that an id is bound to: verb, value date, metadata and arguments, without id and author.
    pub fn digest(&self) -> Hash {
        self.operation.digest(self.date, &self.metadata)
    }

    /// The digests of these requests, in their order.
    pub(crate) fn digests<'a>(requests: impl Iterator<Item = &'a Self>) -> Vec<Hash> {
        let count = requests.size_hint().0;
        let mut contents = Messages::with_capacity(count, CONTENT_BYTES_USUAL);
        let mut digests = Vec::with_capacity(count);
        for request in requests {
            contents.push(|out| request.operation.put_content(request.date, &request.metadata, out));
        }
        contents.hash_all(DIGEST_DOMAIN, &mut digests);
        digests
    }

    /// Reads the arguments and the result, and checks the limits.
    fn read_rest(
        verb: Verb,
        (id, by, date, metadata): (RequestId, Option<Author>, Option<Day>, Metadata),
        mut reader: Reader<'_>,
    ) -> Result<Self, DecodeError> {
        // Built in place: moving the operation costs as much as decoding it.
        let mut request = Self { id, by, date, metadata, operation: Operation::read(verb, &mut reader)?, limit: None };
        match &mut request.operation {
            Operation::Transaction(transaction) => transaction.read_trailer(&mut reader)?,
            Operation::Attest(attestation) => attestation.read_result(&mut reader)?,
            _ => {}
        }
        if request.takes_limit() && !reader.0.is_empty() {
            request.limit = Some(Box::new(AmountLimit::read(&mut reader)?));
        }
        request.operation.check()?;
        request.operation.check_metadata(&request.metadata)?;
        request.check_transaction()?;
        request.operation.check_date(date)?;
        reader.end()?;
        Ok(request)
    }
}
