//! Transactions: steps that commit together or not at all.
//!
//! Only the steps are bound to the request id. The other two parts are hashed into the block, but not into the digest:
//!
//! - The **originals** are the payments that steps refund. The client supplies them, and the ledger checks each against
//!   the digest of its id, so execution never reads an old block.
//! - The **result** is filled in by execution. It records the amounts and accounts that depend on the state, so that a
//!   block or a receipt can be read on its own.

use std::collections::{BTreeMap, BTreeSet};

use super::{Original, Refundable, RefundedParts, SOURCES_MAX, Step};
use crate::money::asset::Money;
use crate::money::lines::LineKind;
use crate::names::{Account, RequestId};

/// Maximum number of steps. The minimum is 1.
pub const STEPS_MAX: usize = 128;
/// Maximum size of an encoded transaction, with the originals and the room that its result may take.
pub const TRANSACTION_BYTES_MAX: usize = 192 << 10;
/// An upper bound on an encoded [`Effect`], and on an encoded [`Failure`].
pub(super) const EFFECT_BYTES_MAX: usize = 2 + 2 * 65 + 32;

/// Steps under one id, executed in order, all or none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// 1 to [`STEPS_MAX`].
    pub steps: Vec<Step>,
    /// The payments that steps refund, sorted by id. A hold needs none.
    pub originals: Vec<Original>,
    /// In a committed entry: the results of all steps but transfers, opens and holds on one account, in order. Ignored
    /// in a request.
    pub effects: Vec<Effect>,
    /// In a refused entry: the step to blame, unless the transaction was refused as a whole. Ignored in a request.
    pub failure: Option<Failure>,
}

/// Money that a post, draw or refund moved, that a void released, or that a hold now reserves, for one account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    /// The step, from 0.
    pub step: u8,
    /// For a refund, the step or leg of the original that it refunds. For a draw, the position of the source. 1 for a
    /// partial post that left nothing held, and [`Effect::RELEASED`] for a release. Otherwise 0.
    pub part: u8,
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount.
    pub amount: Money,
}

impl Effect {
    /// The part of a **release**: a post or an adjustment has given up all of one payer's money. It is recorded only if
    /// an earlier step has stated that money as held, which that payer's receipt would otherwise go on saying.
    pub const RELEASED: u8 = 2;

    /// Whether it is a release by this step.
    pub fn is_release_by(&self, step: &Step) -> bool {
        self.part == Self::RELEASED && matches!(step, Step::Post { .. } | Step::Adjust { .. })
    }
}

/// The step at which a transaction was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The step, from 0.
    pub step: u8,
    /// The account that the refusal is about, if it is about one.
    pub account: Option<Account>,
}

impl Transaction {
    /// A transaction that has not been executed. The originals may come in any order, and repeat.
    pub fn new(steps: Vec<Step>, mut originals: Vec<Original>) -> Self {
        originals.sort_by(|one, other| one.id.cmp(&other.id));
        originals.dedup_by(|one, other| one.id == other.id);
        Self { steps, originals, effects: Vec::new(), failure: None }
    }

    /// The original with this id.
    pub fn original(&self, id: &RequestId) -> Option<&Original> {
        self.originals.binary_search_by(|original| original.id.cmp(id)).ok().map(|at| &self.originals[at])
    }

    /// The parts that a refund step refunds, in order, each with its number in the original. Without an original,
    /// `request` is taken for a hold. For all steps, use [`Transaction::refunded_parts`].
    pub fn refunded<'a>(&'a self, request: &'a RequestId, step: Option<u8>) -> Vec<(u8, Refundable<'a>)> {
        match self.original(request) {
            Some(original) => original.refundable(step),
            None => Vec::from_iter(step.is_none_or(|step| step == 0).then_some((0, Refundable::Hold(request)))),
        }
    }

    /// The ids of the holds that it creates.
    pub fn hold_ids(&self) -> impl Iterator<Item = &RequestId> {
        self.steps.iter().filter_map(|step| if let Step::Hold { id, .. } = step { Some(id) } else { None })
    }

    /// The steps that create holds, by their ids. A refused transaction may repeat an id; the first counts.
    pub(crate) fn placed_holds(&self) -> BTreeMap<&RequestId, &Step> {
        let mut placed = BTreeMap::new();
        for step in &self.steps {
            let Step::Hold { id, .. } = step else { continue };
            placed.entry(id).or_insert(step);
        }
        placed
    }

    /// The holds that its steps void or post for the last time.
    pub fn ended_holds(&self) -> impl Iterator<Item = &RequestId> {
        self.steps.iter().map(Step::summary).filter(|step| step.kind.ends_hold()).filter_map(|step| step.related)
    }

    /// The holds that its steps post in part or in full, void or adjust.
    pub fn used_holds(&self) -> impl Iterator<Item = &RequestId> {
        let steps = self.steps.iter().map(Step::summary);
        steps.filter(|step| !matches!(step.kind, LineKind::Hold | LineKind::Refund)).filter_map(|step| step.related)
    }

    /// The effects of one step.
    pub fn effects_of(&self, step: usize) -> &[Effect] {
        let from = |step| self.effects.partition_point(|effect| usize::from(effect.step) < step);
        &self.effects[from(step)..from(step + 1)]
    }

    /// The payments that its steps refund, and the holds behind the posts among them, each once.
    pub fn refunded_ids(&self) -> Vec<&RequestId> {
        let parts = self.refunded_parts();
        let mut ids = Vec::new();
        let mut seen = BTreeSet::new();
        for step in &self.steps {
            let Step::Refund { request, step, .. } = step else { continue };
            let holds = parts.of(request, *step).iter().filter_map(|(_, part)| part.hold());
            ids.extend([request].into_iter().chain(holds).filter(|id| seen.insert(*id)));
        }
        ids
    }

    /// The most bytes that execution adds to its encoding.
    pub fn result_bytes_max(&self) -> usize {
        (self.effects_max(&self.refunded_parts(), SOURCES_MAX) * EFFECT_BYTES_MAX).min(TRANSACTION_BYTES_MAX)
    }

    /// The effects for which every valid transaction has room: all of them, unless a hold has several payers.
    pub(crate) fn effects_expected<'a>(&'a self, parts: &RefundedParts<'a>) -> usize {
        self.effects_max(parts, 1)
    }

    /// At least 1, because a failure takes as much room.
    pub(super) fn effects_max<'a>(&'a self, parts: &RefundedParts<'a>, payers: usize) -> usize {
        self.steps.iter().map(|step| parts.effects_max(step, payers)).sum::<usize>().max(1)
    }
}
