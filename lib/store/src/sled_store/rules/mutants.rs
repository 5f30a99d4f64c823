//! The mutants of the sled store. Each function follows its plain rule, unless the mutation suite has enabled a mutant
//! that breaks it. In a shipped build `mutant!` is the constant `false`.

use raftbank_consensus::{HardState, Index, Term};
use raftbank_log::StoreError;
use raftbank_mutants::mutant;

use super::plain;
use crate::sled_db::Tree;
use crate::watermark::Watermark;

pub fn is_torn_tail(tree: &Tree, watermark: &Watermark, from: Index) -> Result<bool, StoreError> {
    Ok(plain::is_torn_tail(tree, watermark, from)? || mutant!(DamageTakenForTornTail))
}

pub fn check_end(
    tree: &Tree,
    watermark: &Watermark,
    hard: HardState,
    last_index: Index,
    last_term: Term,
) -> Result<(), StoreError> {
    if mutant!(MarkNotChecked | DamageTakenForTornTail) {
        return Ok(());
    }
    plain::check_end(tree, watermark, hard, last_index, last_term)
}

/// Returns the hash that the last committed block must have. The mutants skip this check, which would otherwise mask them.
pub fn expected_head(watermark: &Watermark) -> Option<[u8; 32]> {
    (!mutant!(MarkNotChecked | ReplaySkipped | DamageTakenForTornTail)).then_some(watermark.head)
}
