//! Charges the refunds that name a hold to its captures, oldest first, without a list of the captures.
//!
//! Lay the captures end to end, so that each starts at the sum of the earlier ones: its **offset**. Refunds by the
//! hold's id use up that line from its start, and a refund by a capture's id uses up that capture from its end.
//!
//! The hold does not know where the second kind has left gaps. So it also keeps the exact remainder of the captures
//! that its refunds may have reached. Those share whatever fell into a gap, and later captures are never charged.

use crate::bytes::{DecodeError, Reader, put_text8};
use crate::names::RequestId;

/// The captures that refunds by their hold's id have covered. Only a hold with partial captures has this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Covered {
    /// Everything before this offset is refunded.
    pub start: u64,
    /// No refund by the hold's id has touched anything from this offset on. It is the end of a capture.
    pub end: u64,
    /// What is left to refund between the two, in minor units.
    pub left: u64,
    /// The latest refund by the hold's id.
    pub by: RequestId,
}

impl Covered {
    /// After a refund of `units` by the hold's id. The hold has captured `posted`, and `left` of that now remains.
    pub(super) fn after(before: Option<&Self>, units: u64, (posted, left): (u64, u64), by: &RequestId) -> Self {
        let by = by.clone();
        match before {
            Some(before) if units <= before.left => {
                Self { start: before.start + units, end: before.end, left: before.left - units, by }
            }
            Some(before) => Self { start: before.end + (units - before.left), end: posted, left, by },
            None => Self { start: units, end: posted, left, by },
        }
    }

    /// Whether the capture at this offset is among them.
    pub fn includes(&self, offset: u64) -> bool {
        offset < self.end
    }

    pub(super) fn encode_into(&self, out: &mut Vec<u8>) {
        for units in &[self.start, self.end, self.left] {
            out.extend_from_slice(&units.to_be_bytes());
        }
        put_text8(out, self.by.as_str());
    }

    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let start = reader.u64("start")?;
        let end = reader.u64("end")?;
        let left = reader.u64("left")?;
        if start == 0 || start.checked_add(left).is_none_or(|used| used > end) {
            return Err(DecodeError::field("covered", "the remainder does not fit between start and end"));
        }
        let by = RequestId::parse(reader.text8("refund")?).map_err(|error| DecodeError::field("refund", error))?;
        Ok(Self { start, end, left, by })
    }
}
