//! A node's part in consensus, for `NodeRequest::Consensus`.

use serde::{Deserialize, Serialize};

use crate::causes::{UNLINKED, unlinked_voters};
use crate::{NodeRole, StatusReply};

/// The number of records in [`ConsensusReply::log`], unless the log is shorter.
pub const LOG_RECORDS_MAX: u64 = 8;

const STANDING_MARKER: &str = "standing=";

/// The finding about voters that a node hears, but that cannot work with its leader.
#[doc(hidden)]
pub const CHECK_LINK: &str = "cluster.link";

/// The message of [`CHECK_LINK`]. A status cannot gain a field, so [`is_unlinked`] reads the names back from it.
#[doc(hidden)]
pub fn describe_unlinked(voters: &[&str]) -> String {
    format!("{UNLINKED}{}", voters.join(", "))
}

/// Whether a status names this voter in its finding [`CHECK_LINK`].
#[doc(hidden)]
pub fn is_unlinked(status: &StatusReply, voter: &str) -> bool {
    let finding = status.findings.iter().find(|finding| finding.check == CHECK_LINK);
    finding.is_some_and(|finding| unlinked_voters(finding).contains(&voter))
}

/// A node's status together with its vote and the end of its log, all from one state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConsensusReply {
    /// The response to `NodeRequest::Status`.
    pub status: StatusReply,
    /// `raft` or `paxos`.
    pub engine: String,
    /// The member that has the node's vote in its current term, once that vote is on disk.
    pub vote: Option<String>,
    /// What each peer last said about itself, and how many milliseconds ago. Peers before 0.7.0 are left out.
    pub peers: Vec<(String, Standing, u64)>,
    /// The newest records, oldest first, if they were asked for.
    pub log: Option<Vec<LogRecord>>,
    /// The peers that are running, and have committed other blocks than this node.
    pub forked: Vec<String>,
}

impl ConsensusReply {
    /// A reply without vote, peers and log.
    pub fn new(status: StatusReply, engine: String) -> Self {
        Self { status, engine, vote: None, peers: Vec::new(), log: None, forked: Vec::new() }
    }
}

/// A record of the replicated log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LogRecord {
    /// Its log index. Each term begins with a no-op record, so this is above its block's height.
    pub index: u64,
    /// The term of the leader that created it.
    pub term: u64,
    /// The height and hash of its block; `None` for a no-op.
    pub block: Option<(u64, [u8; 32])>,
    /// Whether the node knows it to be committed. Until then, a later leader may replace it.
    pub is_committed: bool,
}

/// What a member says about itself in each beacon. Consensus does not depend on it: it is displayed, and
/// `raftbankd --refound` reads it to find a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Standing {
    /// Its role.
    pub role: NodeRole,
    /// Its term.
    pub term: u64,
    /// The height of its last block.
    pub height: u64,
    /// The hash of that block.
    pub head: [u8; 32],
}

impl Standing {
    /// Creates a standing.
    pub fn new(role: NodeRole, term: u64, height: u64, head: [u8; 32]) -> Self {
        Self { role, term, height, head }
    }

    /// The word for a beacon's announcement. A beacon cannot gain a field, and already has the height.
    pub fn announce(&self) -> String {
        format!("{STANDING_MARKER}{},{},{}", self.role.as_str(), self.term, hex::encode(self.head))
    }

    /// Reads the announcement of a beacon with this height.
    pub fn announced(text: &str, height: u64) -> Option<Self> {
        let word = text.split(' ').find_map(|word| word.strip_prefix(STANDING_MARKER))?;
        let mut fields = word.split(',');
        let name = fields.next()?;
        let roles = [NodeRole::Leader, NodeRole::Follower, NodeRole::Candidate, NodeRole::Learner];
        let role = roles.into_iter().find(|role| role.as_str() == name)?;
        let term = fields.next()?.parse().ok()?;
        let mut head = [0; 32];
        hex::decode_to_slice(fields.next()?, &mut head).ok()?;
        Some(Self { role, term, height, head })
    }
}

#[cfg(test)]
mod tests {
    use super::{NodeRole, Standing};
    use crate::software::Software;

    #[test]
    fn standing_travels_in_an_announcement_without_changing_it() {
        let standing = Standing::new(NodeRole::Candidate, 7, 12, [0xab; 32]);
        let text = format!("raftbankd/0.7.0 level=5 promises {}", standing.announce());
        assert!(text.ends_with(&format!(" standing=candidate,7,{}", "ab".repeat(32))), "{text}");
        assert_eq!(Standing::announced(&text, 12), Some(standing));
        assert_eq!(Standing::announced(&format!("{text},later"), 12), Some(standing));
        assert_eq!(Software::parse(&text), Software { name: "raftbankd/0.7.0".to_owned(), level: 5 });
        for cut in 0..text.len() {
            assert_eq!(Standing::announced(&text[..cut], 12), None);
        }
    }
}
