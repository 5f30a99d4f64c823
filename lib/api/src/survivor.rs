//! What `bankctl cluster recover` must know about a member before it makes a new cluster from it.

use serde::{Deserialize, Serialize};

use crate::consensus::Standing;
use crate::{NodeRole, RelayConnection};

/// The last block of a member's log, or of a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEnd {
    /// Its height. A quorum may have acknowledged it, although this member does not know that.
    pub height: u64,
    /// The term in which it was proposed; 0 if that is unknown.
    pub term: u64,
    /// Its time in Unix milliseconds, if that is known.
    pub time_ms: Option<u64>,
    /// The height of the last block that is known to be committed.
    pub committed: u64,
}

impl LogEnd {
    /// The end of a log of which only the committed height is known.
    pub fn at(height: u64) -> Self {
        Self { height, term: 0, time_ms: None, committed: height }
    }

    /// Whether this log may hold acknowledged blocks that `other` lacks. Two logs are never ahead of each other.
    ///
    /// Where neither commit index decides, the rule is that of an election (Raft paper, §5.4.1): the extra blocks of a
    /// deposed leader make its log longer, but not newer.
    pub fn is_ahead_of(&self, other: &Self) -> bool {
        if self.height <= other.committed {
            return false;
        }
        self.committed > other.height || (self.term, self.height) > (other.term, other.height)
    }
}

/// Whether a peer leads or follows a leader, according to its beacon. A member announces the end of its log only while
/// it has no leader.
pub fn has_leader(standing: &Standing, announced: Option<&LogEnd>) -> bool {
    announced.is_none() && matches!(standing.role, NodeRole::Leader | NodeRole::Follower)
}

/// A member's own log, and what it hears of its cluster. A running node sends it in response to `NodeQuery::Survivor`,
/// and `raftbankd --survivor-report` prints it as JSON for a stopped one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SurvivorReport {
    /// The cluster id.
    pub cluster_id: [u8; 32],
    /// The end of its log.
    pub end: LogEnd,
    /// Whether it is the only voter.
    pub is_sole_voter: bool,
    /// Whether it and the voters that it hears are enough for a quorum.
    pub has_quorum: bool,
    /// Who shows that the cluster has a leader, as a clause such as "n2 leads it in term 7".
    pub leader: Option<String>,
    /// Whether it is still a member according to its own chain.
    pub is_member: bool,
    /// Whether any relay admits it. Otherwise it cannot reach any other member.
    pub has_relay: bool,
    /// The relays that refuse it. One may have removed it, or may serve a cluster that was recovered from its own.
    pub refusals: Vec<RelayConnection>,
    /// The other members.
    pub peers: Vec<PeerLog>,
}

/// Another member, as a survivor hears it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerLog {
    /// Its name.
    pub name: String,
    /// Whether it is running and connected now.
    pub is_reachable: bool,
    /// Whether it has committed other blocks than the survivor.
    pub is_forked: bool,
    /// The end of its log when it was last heard, if it ever was.
    pub end: Option<LogEnd>,
}

#[cfg(test)]
mod tests {
    use super::LogEnd;

    fn end(committed: u64, height: u64, term: u64) -> LogEnd {
        LogEnd { height, term, time_ms: Some(9), committed }
    }

    #[test]
    fn log_is_ahead_if_it_may_hold_acknowledged_blocks_that_the_other_lacks() {
        for (ahead, behind, why) in [
            (end(100, 101, 5), end(100, 100, 5), "a stored block may have been acknowledged"),
            (end(101, 101, 6), end(100, 103, 5), "a deposed leader's blocks were replaced"),
            (end(103, 103, 5), end(100, 101, 6), "a later term has committed the older blocks"),
            (LogEnd::at(102), end(100, 101, 5), "a member with a leader tells only its committed height"),
        ] {
            assert!(ahead.is_ahead_of(&behind), "{why}");
            assert!(!behind.is_ahead_of(&ahead), "{why}");
        }
        assert!(!end(101, 101, 5).is_ahead_of(&end(100, 101, 5)), "both have the block");
    }

    #[test]
    fn two_logs_never_send_the_operator_to_each_other() {
        let mut ends = Vec::new();
        for height in 0..4 {
            for committed in 0..=height {
                ends.extend((0..3).map(|term| end(committed, height, term)));
            }
        }
        for one in &ends {
            assert!(ends.iter().all(|other| !(one.is_ahead_of(other) && other.is_ahead_of(one))), "{one:?}");
        }
    }
}
