//! Refund totals. The state tree has a leaf for each payment that was refunded in part or in full.
//!
//! A refund quotes only a transaction's steps, which do not say what its draws took, so that is kept here too. Until
//! the first refund it has no leaf and, like a finished hold, takes no memory once it is archived.

use crate::asset::Money;
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::names::RequestId;
use crate::request::STEPS_MAX;

const RETURNED_DOMAIN: &[u8] = b"raftbank/returned/1\n";
/// Starts the encoding of a total that has draws. No amount is that large.
const HAS_DRAWN: [u8; 8] = [0xff; 8];

/// The refund total of a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// The refunded amount in minor units. For a linked transfer that was refunded whole, the number of its legs.
    /// Otherwise 0 if there are `parts`.
    pub amount: u64,
    /// The latest refund. Before the first, the payment itself.
    pub by: RequestId,
    /// The amount that transactions have refunded of each step or leg, without trailing zeros. The only capture of a
    /// hold counts under that hold alone.
    pub parts: Vec<u64>,
    /// What the transaction's draws took, in order.
    pub drawn: Vec<Drawn>,
}

/// Money that a draw took from one source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drawn {
    /// The step, from 0.
    pub step: u8,
    /// The position of the source, from 0.
    pub source: u8,
    /// The amount.
    pub amount: Money,
}

impl Returned {
    /// False if it only records draws.
    pub fn is_refunded(&self) -> bool {
        self.amount > 0 || !self.parts.is_empty()
    }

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
        let (mut amount, mut parts, drawn) =
            before.map_or_else(Default::default, |before| (before.amount, before.parts, before.drawn));
        match position {
            None => amount += units,
            Some(position) => {
                parts.resize(parts.len().max(position + 1), 0);
                parts[position] += units;
            }
        }
        Self { amount, by: by.clone(), parts, drawn }
    }

    /// Canonical bytes, the value in the state tree: draws if any, amount, id of the latest refund, parts.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        if !self.drawn.is_empty() {
            out.extend_from_slice(&HAS_DRAWN);
            out.extend_from_slice(&u16::try_from(self.drawn.len()).expect("bounded by the steps").to_be_bytes());
        }
        for Drawn { step, source, amount } in &self.drawn {
            out.extend_from_slice(&[*step, *source]);
            amount.encode_into(&mut out);
        }
        out.extend_from_slice(&self.amount.to_be_bytes());
        put_text8(&mut out, self.by.as_str());
        self.parts.iter().for_each(|part| out.extend_from_slice(&part.to_be_bytes()));
        out
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Returned::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (mut reader, mut drawn) = (Reader(bytes), Vec::new());
        if let Some(rest) = bytes.strip_prefix(&HAS_DRAWN) {
            reader = Reader(rest);
            for _ in 0..reader.u16("draws")? {
                let [step, source] = reader.array("draw")?;
                drawn.push(Drawn { step, source, amount: Money::read(&mut reader)? });
            }
            if drawn.is_empty() {
                return Err(DecodeError::field("draws", "must not be 0"));
            }
        }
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
        Ok(Self { amount, by, parts, drawn })
    }
}

/// Returns the state tree key of a payment's refund total.
pub fn returned_key(id: &RequestId) -> Hash {
    Hash::of(&[RETURNED_DOMAIN, id.as_str().as_bytes()])
}
