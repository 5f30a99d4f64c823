//! The chain's feature level, and what the members support.

use serde::{Deserialize, Serialize};

use crate::MemberPart;

/// Error code: the node does not know a verb or step of the request.
pub const UNSUPPORTED: &str = "unsupported";
/// Error code: the request needs a feature level that the chain, or a member, does not have yet.
pub const UPGRADE_REQUIRED: &str = "upgrade_required";
/// Error code: the chain has that level already.
pub const ALREADY_FINALIZED: &str = "already_finalized";
/// Error code: a block, receipt or export uses something that this build does not know.
pub const NEWER_VERSION: &str = "newer_version";

/// The chain's feature level, and what each member supports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpgradeReply {
    /// The chain's level, as applied by the queried node.
    pub level: u32,
    /// The highest level that every member is known to support.
    pub supported: u32,
    /// All members in the order of their numbers, learners included.
    pub members: Vec<MemberVersion>,
    /// The queried node's configured relays.
    pub relays: Vec<RelayVersion>,
}

/// A member's software and feature level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberVersion {
    /// The member's name.
    pub id: String,
    /// Whether it votes.
    pub part: MemberPart,
    /// Whether it responded.
    pub reachable: bool,
    /// Its last reported name and version; `None` if it was never heard from.
    pub software: Option<String>,
    /// The highest level that it supported then.
    pub supported: Option<u32>,
}

/// A relay's software.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayVersion {
    /// Its address.
    pub address: String,
    /// Whether the node is connected to it.
    pub connected: bool,
    /// Name and version; `None` unless the node is connected to it.
    pub software: Option<String>,
}
