//! What was given back of payments. The state tree has a leaf for each payment of which something was.

use crate::asset::Money;
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::names::RequestId;
use crate::request::{Operation, STEPS_MAX};

const RETURNED_DOMAIN: &[u8] = b"raftbank/returned/1\n";

/// What was given back of a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// In the smallest unit; of a linked transfer that was refunded in one piece, the number of its legs; otherwise 0
    /// if there are `parts`.
    pub amount: u64,
    /// The last request that gave something back.
    pub by: RequestId,
    /// What transactions have refunded of each step or leg, up to the last that has any. Posts count under their holds.
    pub parts: Vec<u64>,
}

impl Returned {
    /// What was refunded of the step or leg at `place`, or of a payment that has none. `whole` is its amount.
    pub fn of(&self, place: Option<usize>, whole: u64) -> u64 {
        match place {
            None => self.amount,
            Some(_) if self.amount > 0 => whole,
            Some(place) => self.parts.get(place).copied().unwrap_or(0),
        }
    }

    /// The totals after one more refund.
    pub(crate) fn after(before: Option<Self>, place: Option<usize>, units: u64, by: &RequestId) -> Self {
        let (mut amount, mut parts) = before.map_or((0, Vec::new()), |before| (before.amount, before.parts));
        match place {
            None => amount += units,
            Some(place) => {
                parts.resize(parts.len().max(place + 1), 0);
                parts[place] += units;
            }
        }
        Self { amount, by: by.clone(), parts }
    }

    /// Canonical bytes, the value in the state tree: amount, id of the last reversal, parts.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = self.amount.to_be_bytes().to_vec();
        put_text8(&mut out, self.by.as_str());
        self.parts.iter().for_each(|part| out.extend_from_slice(&part.to_be_bytes()));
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
        let mut parts = Vec::new();
        while !reader.0.is_empty() && parts.len() < STEPS_MAX {
            parts.push(reader.u64("part")?);
        }
        reader.end()?;
        if parts.last() == Some(&0) {
            return Err(DecodeError::field("part", "the last one must not be 0"));
        }
        Ok(Self { amount, by, parts })
    }
}

/// The key in the state tree of what was given back of a payment.
pub fn returned_key(id: &RequestId) -> Hash {
    Hash::of(&[RETURNED_DOMAIN, id.as_str().as_bytes()])
}

/// What a reversal counts for: the amount, or all transfers of a linked one.
pub(crate) fn part(original: &Operation, amount: Option<Money>) -> u64 {
    match original {
        Operation::Linked { legs } => legs.len() as u64,
        _ => amount.map_or(0, |money| money.amount.get()),
    }
}
