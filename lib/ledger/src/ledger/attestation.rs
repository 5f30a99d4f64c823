//! Executes an attestation. It describes the state before its block, so it does not depend on its place in the block.

use std::collections::BTreeSet;

use super::{Executed, Ledger};
use crate::totals::{Attestation, Prefix};

impl Ledger {
    /// The attestation that the block at `height` records. `under` are executed and not yet adopted.
    #[cold]
    pub(super) fn attest(&self, prefix: &Prefix, under: &[&Executed], height: u64) -> Attestation {
        let accounts = &self.registry.accounts;
        let (mut totals, mut seen) = (accounts.totals(prefix), BTreeSet::new());
        let under = if planted!(AttestationIgnoresUncommitted) { &[] } else { under };
        for (account, _, after) in under.iter().rev().flat_map(|below| below.effects.changed()) {
            if prefix.matches(account) && seen.insert(account) {
                accounts.get(account).into_iter().for_each(|adopted| totals.remove(adopted));
                totals.add(after);
            }
        }
        Attestation { prefix: prefix.clone(), as_of: height.saturating_sub(1), totals }
    }
}
