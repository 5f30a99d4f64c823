//! Each function returns the result of its namesake in `real.rs`, unless an enabled mutant breaks the rule.

use raftbank_consensus::{HardState, Index};
use raftbank_mutants::mutant;

use super::real;

/// Returns true if the stored term and vote are older than the watermark's.
pub fn hard_state_lost(stored: HardState, synced: HardState) -> bool {
    real::hard_state_lost(stored, synced) && !mutant!(MarkNotChecked)
}

/// Returns true if the stored incarnation table is older than the watermark's.
pub fn incarnations_lost(stored_version: u64, synced_version: u64) -> bool {
    real::incarnations_lost(stored_version, synced_version) && !mutant!(MarkNotChecked | MembersNotMarked)
}

/// Returns true if the log ends below the watermark.
pub fn records_lost(stored_last: Index, synced_last: Index) -> bool {
    real::records_lost(stored_last, synced_last) && !mutant!(MarkNotChecked)
}
