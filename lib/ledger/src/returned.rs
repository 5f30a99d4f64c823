//! What was given back of payments. The state tree has a leaf for each payment of which something was.

use std::collections::BTreeMap;

use crate::asset::Money;
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::names::RequestId;
use crate::request::Operation;

const RETURNED_DOMAIN: &[u8] = b"raftbank/returned/1\n";

/// What was given back of a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// In the smallest unit; of linked transfers, how many.
    pub amount: u64,
    /// The last request that gave something back.
    pub by: RequestId,
}

impl Returned {
    /// Canonical bytes, the value in the state tree: amount, id of the last reversal.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = self.amount.to_be_bytes().to_vec();
        put_text8(&mut out, self.by.as_str());
        out
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Returned::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let amount = reader.u64("amount")?;
        let by = RequestId::parse(reader.text8("refund")?).map_err(|error| DecodeError::field("refund", error))?;
        reader.end()?;
        Ok(Self { amount, by })
    }
}

/// The key in the state tree of what was given back of a payment.
pub fn returned_key(id: &RequestId) -> Hash {
    Hash::of(&[RETURNED_DOMAIN, id.as_str().as_bytes()])
}

/// The leaves of the state tree for these.
pub(crate) fn leaves(rows: &BTreeMap<RequestId, Returned>) -> impl Iterator<Item = (Hash, Hash)> {
    rows.iter().map(|(id, returned)| (returned_key(id), Hash::of(&[&returned.encode()])))
}

/// What a reversal counts for: the amount, or all transfers of a linked one.
pub(crate) fn part(original: &Operation, amount: Option<Money>) -> u64 {
    match original {
        Operation::Linked { legs } => legs.len() as u64,
        _ => amount.map_or(0, |money| money.amount.get()),
    }
}
