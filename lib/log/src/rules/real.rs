//! The durability rules. `synced` is always the value in the watermark.

use raftbank_consensus::{HardState, Index};

/// A node that has lost its term or vote could vote twice in one term.
pub fn hard_state_lost(stored: HardState, synced: HardState) -> bool {
    let vote_lost = stored.term == synced.term && synced.vote.is_some() && stored.vote != synced.vote;
    stored.term < synced.term || vote_lost
}

/// A node that has lost a peer's incarnation would not notice that the peer's data directory was replaced.
pub fn incarnations_lost(stored_version: u64, synced_version: u64) -> bool {
    stored_version < synced_version
}

/// A synced record may have been acknowledged, and counted towards a quorum.
pub fn records_lost(stored_last: Index, synced_last: Index) -> bool {
    stored_last < synced_last
}
