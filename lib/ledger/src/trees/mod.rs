//! The Merkle trees that make answers provable: over a list, over all blocks, over the movements of a block, and over
//! the state.

pub mod blinding;
pub mod log_tree;
pub mod merkle;
pub mod movement_tree;
pub mod smt;
