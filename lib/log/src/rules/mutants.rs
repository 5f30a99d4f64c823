//! The mutants that both stores share. Each function follows its plain rule, unless the mutation suite has enabled a
//! mutant that breaks it. In a shipped build `mutant!` is the constant `false`.

use raftbank_consensus::{HardState, Index};
use raftbank_mutants::mutant;

use super::plain;
use crate::error::StoreError;

/// Runs `fsync`.
///
/// # Errors
/// That of `fsync`.
pub fn sync(fsync: impl FnOnce() -> Result<(), StoreError>) -> Result<(), StoreError> {
    if mutant!(SyncDoesNothing) { Ok(()) } else { fsync() }
}

/// Returns the last record to replay at startup, given the watermark's commit index.
pub fn replay_end(committed: Index) -> Index {
    if mutant!(ReplaySkipped) { 0 } else { plain::replay_end(committed) }
}

/// Returns true if the stored term and vote are older than the watermark's.
pub fn hard_state_lost(stored: HardState, synced: HardState) -> bool {
    plain::hard_state_lost(stored, synced) && !mutant!(MarkNotChecked)
}

/// Returns true if the stored incarnation table is older than the watermark's.
pub fn incarnations_lost(stored_version: u64, synced_version: u64) -> bool {
    plain::incarnations_lost(stored_version, synced_version) && !mutant!(MarkNotChecked | MembersNotMarked)
}

/// Returns true if the log ends below the watermark.
pub fn records_lost(stored_last: Index, synced_last: Index) -> bool {
    plain::records_lost(stored_last, synced_last) && !mutant!(MarkNotChecked)
}
