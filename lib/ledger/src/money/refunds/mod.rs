//! Refund totals. The state tree has a leaf for each payment that was refunded in part or in full.
//!
//! A refund quotes only a transaction's steps, which say neither what its draws and partial posts took from each
//! source nor where those posts lie among their hold's captures, so that is kept here too. Until the first refund it
//! has no leaf and, like a finished hold, takes no memory once it is archived.

mod covered;

pub use self::covered::Covered;
use super::asset::Money;
use super::request::{HoldShare, RefundCap, SOURCES_MAX, STEPS_MAX};
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::names::RequestId;

const RETURNED_DOMAIN: &[u8] = b"raftbank/returned/1\n";
/// Starts the encoding of a total that has draws. No amount is that large.
const HAS_DRAWN: [u8; 8] = [0xff; 8];
/// Likewise for the total of a hold on several accounts, which has no draws.
const HAS_REPAID: [u8; 8] = [0xfe; 8];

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
    /// What the transaction's draws took, and the offsets and shares of its partial posts, in order.
    pub drawn: Vec<Drawn>,
    /// For a hold with partial captures, once a refund has named the hold itself.
    pub covered: Option<Box<Covered>>,
    /// For a hold on several accounts: what each of them got back, in minor units.
    pub repaid: Box<[u64]>,
}

/// Money that a draw or a partial post took from one of several sources, or the offset of a partial post.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Drawn {
    /// The step, from 0.
    pub step: u8,
    /// The position of the source, from 0. For a partial post, 0 marks the offset, and the sources count from 1.
    pub source: u8,
    /// The amount.
    pub amount: Money,
}

impl Drawn {
    /// What earlier captures had taken from the hold of a partial post.
    pub(crate) fn offset(step: u8, amount: Money) -> Self {
        Self { step, source: 0, amount }
    }

    /// What a partial post took from the payer at `position`.
    pub(crate) fn captured(step: u8, position: u8, amount: Money) -> Self {
        Self { step, source: position + 1, amount }
    }
}

impl Returned {
    /// The total of a payment without steps or legs.
    pub fn new(amount: u64, by: RequestId) -> Self {
        Self { amount, by, parts: Vec::new(), drawn: Vec::new(), covered: None, repaid: Box::default() }
    }

    /// False if it has only [`Returned::drawn`].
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

    /// The entries of [`Returned::drawn`] for one step.
    pub(crate) fn drawn_by(&self, step: u8) -> &[Drawn] {
        let rest = &self.drawn[self.drawn.partition_point(|drawn| drawn.step < step)..];
        &rest[..rest.partition_point(|drawn| drawn.step == step)]
    }

    /// The sum of the captures that preceded the partial post at this step.
    pub fn offset(&self, step: u8) -> u64 {
        self.drawn_from(step, 0)
    }

    /// What the partial post at this step took from the payer at `position`, if its hold has several.
    pub(crate) fn captured(&self, step: u8, position: u8) -> u64 {
        self.drawn_from(step, position + 1)
    }

    fn drawn_from(&self, step: u8, source: u8) -> u64 {
        self.drawn_by(step).iter().find(|drawn| drawn.source == source).map_or(0, |drawn| drawn.amount.amount.get())
    }

    /// The total of `cap` after one more refund, of at least 1 and at most what the cap leaves.
    pub(crate) fn after(before: Option<Self>, cap: &RefundCap<'_>, units: u64, by: &RequestId) -> Self {
        let mut total = Self { by: by.clone(), ..before.unwrap_or_else(|| Self::new(0, by.clone())) };
        match cap.position {
            None => total.amount += units,
            Some(position) => {
                total.parts.resize(total.parts.len().max(position + 1), 0);
                total.parts[position] += units;
            }
        }
        match (cap.share, &mut total.covered) {
            (Some(HoldShare::All), covered) => {
                let hold = (cap.whole, cap.whole - total.amount);
                *covered = Some(Box::new(Covered::after(covered.as_deref(), units, hold, by)));
            }
            (Some(HoldShare::Covered), Some(covered)) => covered.left -= units,
            _ => {}
        }
        total
    }

    /// Canonical bytes, the value in the state tree: draws or repayments if any, amount, id of the latest refund, and
    /// then parts or covered captures.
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
        if !self.repaid.is_empty() {
            out.extend_from_slice(&HAS_REPAID);
            out.push(u8::try_from(self.repaid.len()).expect("the sources are bounded"));
        }
        for units in &self.repaid {
            out.extend_from_slice(&units.to_be_bytes());
        }
        out.extend_from_slice(&self.amount.to_be_bytes());
        put_text8(&mut out, self.by.as_str());
        for part in &self.parts {
            out.extend_from_slice(&part.to_be_bytes());
        }
        if let Some(covered) = &self.covered {
            covered.encode_into(&mut out);
        }
        out
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Returned::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let mut drawn = Vec::new();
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
        let mut repaid = Box::default();
        if let Some(rest) = bytes.strip_prefix(&HAS_REPAID) {
            reader = Reader(rest);
            let count = usize::from(reader.u8("sources")?);
            if !(2..=SOURCES_MAX).contains(&count) {
                return Err(DecodeError::field("sources", format!("{count}; 2 to {SOURCES_MAX} are allowed")));
            }
            repaid = (0..count).map(|_| reader.u64("repaid")).collect::<Result<_, _>>()?;
        }
        let amount = reader.u64("amount")?;
        let by = RequestId::parse(reader.text8("refund")?).map_err(|error| DecodeError::field("refund", error))?;
        // A total with parts has no amount.
        let has_covered = amount > 0 && !reader.0.is_empty();
        let covered = if has_covered { Some(Box::new(Covered::read(&mut reader)?)) } else { None };
        let mut parts = Vec::new();
        while amount == 0 && !reader.0.is_empty() && parts.len() < STEPS_MAX {
            parts.push(reader.u64("part")?);
        }
        reader.end()?;
        if parts.last() == Some(&0) {
            return Err(DecodeError::field("part", "the last one must not be 0"));
        }
        Ok(Self { amount, by, parts, drawn, covered, repaid })
    }
}

/// Returns the state tree key of a payment's refund total.
pub fn returned_key(id: &RequestId) -> Hash {
    Hash::of(&[RETURNED_DOMAIN, id.as_str().as_bytes()])
}
