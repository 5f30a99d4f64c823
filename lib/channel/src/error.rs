//! The reasons for dropping a frame.

use thiserror::Error;

/// Why a frame was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Rejected {
    /// It was modified in transit, or was not created by that peer for this node.
    #[error("the frame was modified in transit or comes from an unauthenticated peer")]
    Damaged,
    /// The two sides disagree about a key or a member. This is routine: member lists differ for a moment after each
    /// change, and a node that has rotated its key initiates with each of its keys in turn.
    #[error("the frame was made with a key or by a member that this node does not know")]
    UnknownKey,
}
