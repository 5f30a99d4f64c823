//! The response to a write.

use std::collections::BTreeMap;

use raftbank_api::Written;
use raftbank_ledger::{Effect, Entry, Step};

use super::{EffectBody, TotalBody};
use crate::{AccountAfter, WriteReport};

bodies! {
    /// A committed write.
    struct WrittenBody {
        /// Request id.
        id: String,
        /// Always `committed`.
        outcome: String,
        /// Height of the block.
        height: u64,
        /// Zero-based index of the request in its block.
        index: u32,
        /// True if this is a retry of a request that had already committed.
        duplicate: bool,
        ;
        /// Current balances of the accounts involved.
        balances: BTreeMap<String, String>,
        /// True if nothing was recorded: this is what the write would do. The position is then that of the next block.
        dry_run: bool,
        /// What the draws, posts, adjustments, voids and refunds did, and what a hold on several accounts reserves of
        /// each. Empty for a sweep of nothing.
        effects: Vec<EffectBody>,
        /// Remarks for people, such as that the write changes nothing.
        warnings: Vec<String>,
        /// For an attestation: the start of the names of the accounts that were summed.
        prefix: String,
        /// For an attestation: the height whose state was summed.
        as_of: u64,
        /// For an attestation: the recorded sums.
        totals: Vec<TotalBody>,
    }
}

impl WrittenBody {
    /// Builds the body of a committed write.
    pub fn new(id: &str, written: &Written, balances: &[AccountAfter]) -> Self {
        let balance = |after: &AccountAfter| (after.name.to_string(), after.state.asset.show(after.state.balance));
        let Written { height, index, duplicate, .. } = *written;
        let balances = (!balances.is_empty()).then(|| balances.iter().map(balance).collect());
        Self {
            id: id.to_owned(),
            outcome: "committed".to_owned(),
            height,
            index,
            duplicate,
            balances,
            dry_run: None,
            effects: None,
            warnings: None,
            prefix: None,
            as_of: None,
            totals: None,
        }
    }

    /// Adds the effects or the totals that an entry records. That of a single post or void lacks them.
    #[must_use]
    pub fn with_effects(self, entry: &Entry) -> Self {
        if let Some(attestation) = entry.request.attestation() {
            let totals = Some(attestation.totals.rows().iter().map(Into::into).collect());
            return Self {
                prefix: Some(attestation.prefix.to_string()),
                as_of: Some(attestation.as_of),
                totals,
                ..self
            };
        }
        let effects = if entry.request.operation.has_effects() { entry.effects(&BTreeMap::new()) } else { None };
        Self { effects: effects.map(|effects| effect_bodies(entry, &effects)), ..self }
    }
}

impl From<&WriteReport> for WrittenBody {
    /// For a write that commits.
    fn from(report: &WriteReport) -> Self {
        let body = Self::new(report.id.as_str(), &report.written, &report.balances);
        let body = if let Some(entry) = &report.entry { body.with_effects(entry) } else { body };
        let warnings = Some(report.warnings.clone()).filter(|warnings| !warnings.is_empty());
        let effects = body.effects.or_else(|| Some(effect_bodies(report.entry.as_ref()?, report.effects.as_ref()?)));
        Self { dry_run: report.is_dry_run.then_some(true), warnings, effects, ..body }
    }
}

fn effect_bodies(entry: &Entry, effects: &[Effect]) -> Vec<EffectBody> {
    let steps = entry.request.transaction().map_or(&[][..], |transaction| &transaction.steps);
    let body = |Effect { step, part, from, to, amount }: &Effect| {
        let from = from.to_string();
        let to = to.to_string();
        let asset = super::code(amount.asset);
        let forced = steps.get(usize::from(*step)).is_some_and(Step::is_forced).then_some(true);
        EffectBody { step: *step, part: *part, from, to, amount: amount.number(), asset, forced }
    };
    // A caller who adds up the effects of a capture must get what was paid.
    let is_release =
        |effect: &Effect| steps.get(usize::from(effect.step)).is_some_and(|step| effect.is_release_by(step));
    effects.iter().filter(|effect| !is_release(effect)).map(body).collect()
}
