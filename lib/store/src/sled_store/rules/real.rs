//! The rules that tell a torn write from corruption and from lost data.

use raftbank_consensus::{HardState, Index, Term};
use raftbank_log::StoreError;

use crate::sled_db::Tree;
use crate::sled_store::log;
use crate::watermark::Watermark;

/// Only a tail above the watermark, with no intact record in it, is a torn write. Anything else is corruption.
pub fn is_torn_tail(tree: &Tree, watermark: &Watermark, from: Index) -> Result<bool, StoreError> {
    Ok(from > watermark.last_index && !log::has_intact(tree, from)?)
}

/// The log must hold everything that the watermark covers, and after a clean shutdown nothing more.
pub fn check_end(
    tree: &Tree,
    watermark: &Watermark,
    hard: HardState,
    last_index: Index,
    last_term: Term,
) -> Result<(), StoreError> {
    let term = hard.term;
    // A start clears `closed` before it writes anything else.
    if watermark.closed && (last_index > watermark.last_index || term > watermark.term) {
        return Err(tree.corrupt(format!(
            "the node stopped cleanly at record {} in term {}, but the log ends at record {last_index} in term \
             {term}: the watermark and the log come from different points in time or different nodes",
            watermark.last_index, watermark.term
        )));
    }
    if last_index < watermark.last_index {
        return Err(tree.corrupt(format!(
            "records up to {} were synced, but the log ends at {last_index}: acknowledged records were lost",
            watermark.last_index
        )));
    }
    if watermark.committed > watermark.last_index {
        return Err(tree.corrupt(format!(
            "the durability watermark says that record {} is committed, but that the log ends at {}",
            watermark.committed, watermark.last_index
        )));
    }
    if log::digest_at(tree, watermark.last_index)? != watermark.last_digest {
        return Err(
            tree.corrupt(format!("record {} differs from the one that was synced at that index", watermark.last_index))
        );
    }
    if last_term > term {
        return Err(tree.corrupt(format!("the last record has term {last_term}, but the node's own term is {term}")));
    }
    Ok(())
}
