//! Refund totals. The state tree has a leaf for each payment that was refunded in part or in full.

use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::names::RequestId;
use crate::request::STEPS_MAX;

const RETURNED_DOMAIN: &[u8] = b"raftbank/returned/1\n";

/// The refund total of a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// The refunded amount in minor units. For a linked transfer that was refunded whole, the number of its legs.
    /// Otherwise 0 if there are `parts`.
    pub amount: u64,
    /// The latest refund.
    pub by: RequestId,
    /// The amount that transactions have refunded of each step or leg, without trailing zeros. A post counts under its
    /// hold.
    pub parts: Vec<u64>,
}

impl Returned {
    /// Returns the refunded amount of the step or leg at `position`, or of a payment without parts. `whole` is the
    /// original amount.
    pub fn of(&self, position: Option<usize>, whole: u64) -> u64 {
        match position {
            None => self.amount,
            Some(_) if self.amount > 0 => whole,
            Some(position) => self.parts.get(position).copied().unwrap_or(0),
        }
    }

    /// The totals after one more refund.
    pub(crate) fn after(before: Option<Self>, position: Option<usize>, units: u64, by: &RequestId) -> Self {
        let (mut amount, mut parts) = before.map_or((0, Vec::new()), |before| (before.amount, before.parts));
        match position {
            None => amount += units,
            Some(position) => {
                parts.resize(parts.len().max(position + 1), 0);
                parts[position] += units;
            }
        }
        Self { amount, by: by.clone(), parts }
    }

    /// Canonical bytes, the value in the state tree: amount, id of the latest refund, parts.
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

/// Returns the state tree key of a payment's refund total.
pub fn returned_key(id: &RequestId) -> Hash {
    Hash::of(&[RETURNED_DOMAIN, id.as_str().as_bytes()])
}
