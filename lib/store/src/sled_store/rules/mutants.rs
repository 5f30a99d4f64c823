//! Each function returns the result of its namesake in `real.rs`, unless an enabled mutant breaks the rule.

use raftbank_consensus::{HardState, Index, Term};
use raftbank_log::StoreError;
use raftbank_mutants::mutant;

use super::real;
use crate::sled_db::Tree;
use crate::watermark::Watermark;

pub fn is_torn_tail(tree: &Tree, watermark: &Watermark, from: Index) -> Result<bool, StoreError> {
    Ok(real::is_torn_tail(tree, watermark, from)? || mutant!(DamageTakenForTornTail))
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
    real::check_end(tree, watermark, hard, last_index, last_term)
}
