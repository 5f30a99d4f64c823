//! A daemon's health report for operators.

use serde::{Deserialize, Serialize};

use crate::Finding;
use crate::relay_problem::RelayRefusal;

/// A node's health.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosis {
    /// The node's id.
    pub node: String,
    /// Name and version, such as `raftbankd/0.1.0`.
    pub software: String,
    /// The cluster id: the hash of block 0, unless `--refound` has replaced it.
    pub cluster_id: [u8; 32],
    /// The findings of `StatusReply`, plus the checks that passed.
    pub findings: Vec<Finding>,
    /// The current leader, if known.
    pub leader: Option<String>,
    /// Uptime in milliseconds.
    pub uptime_ms: u64,
    /// The node's connections to its configured relays.
    pub relays: Vec<RelayConnection>,
    /// Disk sync latency.
    pub syncs: SyncFigures,
    /// Data directory usage; `None` if it could not be read or an earlier scan is still running.
    pub folder: Option<FolderFigures>,
    /// All members in the order of their numbers, this node included.
    pub members: Vec<MemberDiagnosis>,
    /// Number of accounts, including `world` once it has been used.
    pub accounts: u64,
    /// Resident memory of the process in bytes; 0 if unknown.
    pub memory_bytes: u64,
    /// Round-trip time to each of `relays` in microseconds; `None` if unknown.
    pub round_trips_us: Vec<Option<u64>>,
}

/// A node's connection to a relay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayConnection {
    /// `host:port`, as configured.
    pub address: String,
    /// Whether the node is admitted and still connected.
    pub connected: bool,
    /// Why the relay refuses the node or, if connected, why it cannot serve the current members.
    pub refused: Option<RelayRefusal>,
}

/// Sync latency of the data directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncFigures {
    /// Syncs since the node started.
    pub count: u64,
    /// Number of recent syncs that the percentiles cover.
    pub window: u32,
    /// Median in microseconds.
    pub p50_us: u64,
    /// 99th percentile in microseconds.
    pub p99_us: u64,
    /// Maximum in microseconds.
    pub max_us: u64,
}

/// Usage of a node's data directory and its file system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderFigures {
    /// Total size of the directory's files.
    pub used_bytes: u64,
    /// Space available to the node.
    pub free_bytes: u64,
    /// Size of the file system.
    pub total_bytes: u64,
}

/// A member as a node sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberDiagnosis {
    /// The member's name.
    pub id: String,
    /// Whether this is the responding node.
    pub own: bool,
    /// Whether the member was heard from recently.
    pub reachable: bool,
    /// Its last reported height.
    pub height: u64,
    /// Its clock minus the responding node's, in milliseconds; `None` if it has not been heard from.
    pub clock_offset_ms: Option<i64>,
    /// Its reported name and version; `None` if it reported none.
    pub software: Option<String>,
    /// Milliseconds since it was last heard from; `None` if not since this node started.
    pub heard_ms: Option<u64>,
    /// The random id assigned when its data directory was created, if known.
    pub incarnation: Option<u64>,
    /// Why its last frame was rejected; `None` if it was accepted.
    pub refused: Option<Refused>,
    /// Its frames dropped since the responding node started, by reason.
    pub dropped: Vec<Dropped>,
}

/// Frames of a member that were dropped for one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    /// Number of frames.
    pub times: u64,
    /// The reason and the time of the latest occurrence.
    pub refused: Refused,
}

/// Why a peer or frame was rejected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// Machine-readable code, such as `other_cluster`, `other_incarnation` or `other_members`.
    pub code: String,
    /// Human-readable explanation.
    pub message: String,
    /// Milliseconds since it happened.
    pub ago_ms: u64,
}

/// Maximum stored length of another program's name and version, in bytes.
pub const SOFTWARE_BYTES_MAX: usize = 64;

/// Sanitizes untrusted text for display: truncates it and replaces everything but printable ASCII.
pub fn printable(text: &str, bytes_max: usize) -> String {
    text.chars().take(bytes_max).map(|c| if c.is_ascii_graphic() || c == ' ' { c } else { '?' }).collect()
}

#[cfg(test)]
mod tests {
    use super::printable;

    #[test]
    fn untrusted_text_is_truncated_and_printable() {
        assert_eq!(printable("raftbankd/0.1.0", 64), "raftbankd/0.1.0");
        assert_eq!(printable("a\x1b[31m\né", 64), "a?[31m??");
        assert_eq!(printable(&"é".repeat(100), 64).len(), 64);
    }
}
