//! What nodes and relays tell each other about copies of a member.

use serde::{Deserialize, Serialize};

/// The longest IP address in text.
pub const ADDRESS_BYTES_MAX: usize = 45;

/// Why a node is fenced, which means that it takes no part in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceCause {
    /// It lacks what its member has acknowledged.
    OldCopy,
    /// Another process serves as its member.
    Duplicate,
}

impl FenceCause {
    /// The stable name on disk.
    pub fn code(self) -> &'static str {
        match self {
            Self::OldCopy => "old_copy",
            Self::Duplicate => "duplicate",
        }
    }

    /// Reads a [`FenceCause::code`].
    pub fn from_code(code: &str) -> Option<Self> {
        [Self::OldCopy, Self::Duplicate].into_iter().find(|cause| cause.code() == code)
    }
}

/// A fenced node that has contacted a relay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencedNode {
    /// The number of the member that it is a copy of.
    pub member: u16,
    /// Its IP address, as the relay sees it.
    pub address: String,
    /// Its own diagnosis.
    pub cause: FenceCause,
}

/// The process that serves as a member at a relay, which therefore refuses another connection of that member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incumbent {
    /// A random number, drawn when it started.
    pub process: u64,
    /// Its IP address, as the relay sees it.
    pub address: String,
}
