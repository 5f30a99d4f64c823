//! The holds that lines depend on. They are all that an entry does not carry itself: a refund quotes its payment.

use crate::chain::block::Entry;
use crate::money::holds::Pending;
use crate::money::outcome::Outcome;
use crate::money::payers::Payers;
use crate::money::request::{Metadata, Step};
use crate::names::{Account, RequestId};

/// A hold with the texts that its capture, void and refunds inherit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelatedHold {
    /// The hold's id.
    pub id: RequestId,
    /// Its accounts, amount and terms. Lines do not depend on its status.
    pub pending: Pending,
    /// Its memo.
    pub memo: String,
    /// The metadata of the request that placed it.
    pub metadata: Metadata,
    /// The metadata of the request that captured it. Only refunds inherit it.
    pub capture_metadata: Metadata,
}

/// A borrowed [`RelatedHold`], in which all but the [`Pending`] may be unknown.
#[derive(Clone, Copy, Debug)]
pub struct HoldRef<'a> {
    /// Its accounts, amount and terms.
    pub pending: &'a Pending,
    pub(super) memo: &'a str,
    pub(super) metadata: Option<&'a Metadata>,
    pub(super) capture_metadata: Option<&'a Metadata>,
}

impl RelatedHold {
    /// A hold with no memo and no metadata.
    pub fn new(id: RequestId, pending: Pending) -> Self {
        let (metadata, capture_metadata) = Default::default();
        Self { id, pending, memo: String::new(), metadata, capture_metadata }
    }

    /// The hold `id` as `entry` placed it, in a block with this time. `None` if the entry placed no such hold.
    pub fn placed_by(entry: &Entry, id: &RequestId, time_ms: u64) -> Option<Self> {
        let request = &entry.request;
        if entry.outcome != Outcome::Committed {
            return None;
        }
        let steps = request.steps();
        let number = steps.iter().position(|step| matches!(step, Step::Hold { id: own, .. } if own == id))?;
        let Step::Hold { from, to, amount, memo, timeout_ms, four_eyes, .. } = &steps[number] else { return None };
        let effects = request.transaction().map_or(&[][..], |transaction| transaction.effects_of(number));
        let share = |payer: &Account| effects.iter().find(|effect| effect.from == *payer);
        let shares: Vec<_> =
            from.iter().map(|payer| share(payer).map_or(0, |effect| effect.amount.amount.get())).collect();
        // A redacted step may have lost all of its sources.
        from.first()?;
        let pending =
            Pending::of_payers(Payers::new(from, &shares), to.clone(), *amount, time_ms.saturating_add(*timeout_ms));
        let pending = Pending { not_by: request.by.clone().filter(|_| *four_eyes), ..pending };
        let memo = memo.clone();
        Some(Self { memo, metadata: request.metadata.clone(), ..Self::new(id.clone(), pending) })
    }

    /// Looks a hold up in a list.
    pub fn find<'a>(holds: &'a [Self], id: &RequestId) -> Option<HoldRef<'a>> {
        holds.iter().find(|hold| hold.id == *id).map(HoldRef::from)
    }
}

impl<'a> From<&'a RelatedHold> for HoldRef<'a> {
    fn from(RelatedHold { pending, memo, metadata, capture_metadata, .. }: &'a RelatedHold) -> Self {
        Self { pending, memo, metadata: Some(metadata), capture_metadata: Some(capture_metadata) }
    }
}

impl<'a> From<&'a Pending> for HoldRef<'a> {
    fn from(pending: &'a Pending) -> Self {
        Self { pending, memo: "", metadata: None, capture_metadata: None }
    }
}

/// A hold and its memo.
impl<'a> From<&'a (Pending, String)> for HoldRef<'a> {
    fn from((pending, memo): &'a (Pending, String)) -> Self {
        Self { memo, ..pending.into() }
    }
}
