//! Remembers that a node of another protocol version has tried to connect.
//!
//! Such a node is running, but the relay can neither forward its frames nor learn which members it has met. Whoever
//! checks that nobody is there, before it creates a member or recovers the cluster, must be told.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use raftbank_api::relay_problem::RelayRefusal;
use raftbank_wire::admission::other_version;

/// A node tries again at least every two seconds, so after this time it has been stopped or upgraded.
const REMEMBERED: Duration = Duration::from_secs(10);

/// A recent attempt of a node with another protocol version.
#[derive(Clone, Copy, Debug)]
pub struct OtherVersion {
    /// Where the node connected from.
    pub address: IpAddr,
    /// Its protocol version.
    pub version: u16,
    /// When it connected.
    pub seen: Instant,
}

impl OtherVersion {
    /// Whether another attempt is recorded. The nodes are told of each, so a flood of attempts must not reach them.
    pub fn is_due(&self, now: Instant) -> bool {
        now.duration_since(self.seen) >= Duration::from_secs(1)
    }

    /// The answer to a probe, as long as the node may still be running.
    pub fn refusal(&self, now: Instant) -> Option<RelayRefusal> {
        if now.duration_since(self.seen) >= REMEMBERED {
            return None;
        }
        Some(other_version(&format!("a node at {}", self.address), self.version))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_has_stopped_trying_is_forgotten() {
        let node = OtherVersion { address: IpAddr::from([10, 0, 0, 2]), version: 1, seen: Instant::now() };
        assert!(node.refusal(node.seen + REMEMBERED / 2).is_some_and(|refusal| refusal.message.contains("10.0.0.2")));
        assert_eq!(node.refusal(node.seen + REMEMBERED), None);
    }
}
