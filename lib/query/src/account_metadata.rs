//! The metadata of an account: that of the request that opened it, changed by each later annotation.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, Asset, METADATA_PAIRS_MAX, Metadata, Operation, Step};

/// The most pairs that an account keeps. Clients refuse to go beyond [`METADATA_PAIRS_MAX`], but the ledger cannot, so
/// there is room for annotations that race.
pub const ACCOUNT_PAIRS_MAX: usize = 2 * METADATA_PAIRS_MAX;

/// The accounts that a request opens, by its verb or by its steps, with their assets.
pub fn opened_accounts(operation: &Operation) -> impl Iterator<Item = (&Account, Asset)> {
    let (single, steps) = match operation {
        Operation::Open { account, asset, .. } => (Some((account, *asset)), &[][..]),
        Operation::Transaction(transaction) => (None, &transaction.steps[..]),
        _ => (None, &[][..]),
    };
    single.into_iter().chain(steps.iter().filter_map(|step| match step {
        Step::Open { account, asset, .. } => Some((account, *asset)),
        _ => None,
    }))
}

/// Applies an annotation: its keys are set, an empty value removes a key, and other keys stay. New keys are added in
/// order, as long as the account has fewer than [`ACCOUNT_PAIRS_MAX`].
pub fn annotated(current: &Metadata, annotation: &Metadata) -> Metadata {
    let mut pairs: BTreeMap<_, _> = current.iter().filter(|(key, _)| annotation.get(key) != Some("")).collect();
    for (key, value) in annotation.iter().filter(|(_, value)| !value.is_empty()) {
        if pairs.len() < ACCOUNT_PAIRS_MAX || pairs.contains_key(key) {
            pairs.insert(key, value);
        }
    }
    Metadata::merged(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn annotation_sets_and_removes_only_its_keys() {
        let current = Metadata::merged([("blank", ""), ("kyc", "pending"), ("note", "x"), ("tier", "gold")]);
        let annotation = Metadata::merged([("absent", ""), ("kyc", "passed"), ("new", "1"), ("note", "")]);
        let expected = Metadata::merged([("blank", ""), ("kyc", "passed"), ("new", "1"), ("tier", "gold")]);
        assert_eq!(annotated(&current, &annotation), expected);
    }

    #[test]
    fn full_account_loses_no_key_and_takes_new_ones_only_in_place_of_removed_ones() {
        let full = Metadata::merged((0..ACCOUNT_PAIRS_MAX).map(|number| (format!("k{number}"), "old")));
        let after = annotated(&full, &Metadata::merged([("a", "1"), ("b", "2"), ("k1", "new"), ("k2", "")]));
        assert_eq!(after.iter().count(), ACCOUNT_PAIRS_MAX);
        let values = ["a", "b", "k0", "k1", "k2"].map(|key| after.get(key));
        assert_eq!(values, [Some("1"), None, Some("old"), Some("new"), None]);
    }
}
