//! What a connection needs to know about a node request. Most of it comes from the [table](super::table).

use super::NodeRequest;
use super::table::Effect;
use crate::{Daemon, NodeReply, Question, settings};

impl NodeRequest {
    /// The cheapest read that returns a height. Nodes of every release serve it, and it succeeds although no key matches.
    #[doc(hidden)]
    pub fn height_probe(local: bool) -> Self {
        Self::Keys { prefix: b"raftbank/quorum-probe".to_vec(), after: None, local, timeout_ms: 0 }
    }
}

impl Question for NodeRequest {
    type Reply = NodeReply;
    const DAEMON: Daemon = Daemon::Node;

    fn about_cluster() -> Option<Self> {
        Some(Self::Status)
    }

    fn quorum_probe() -> Option<Self> {
        Some(Self::height_probe(false))
    }

    fn writes(&self) -> bool {
        self.level_and_effect().1 == Effect::Write
    }

    fn has_author(&self) -> bool {
        self.level_and_effect().1 != Effect::Read
    }

    fn level(&self) -> u32 {
        self.level_and_effect().0
    }

    fn set_author(&mut self, name: &str) {
        if let Some(by) = self.author_mut() {
            name.clone_into(by);
        }
    }

    fn unless(self, setting: &[u8], level: u32) -> Self {
        let is_supported = level >= settings::LEVEL;
        match self {
            Self::Execute { request, by, timeout_ms, is_remainder } if is_supported => {
                Self::ExecuteUnless { setting: setting.to_vec(), request, by, timeout_ms, is_remainder }
            }
            Self::ExecuteMany { requests, by, timeout_ms } if is_supported => {
                Self::ExecuteManyUnless { setting: setting.to_vec(), requests, by, timeout_ms }
            }
            // A retry may go to an older node.
            Self::ExecuteUnless { request, by, timeout_ms, is_remainder, .. } if !is_supported => {
                Self::Execute { request, by, timeout_ms, is_remainder }
            }
            Self::ExecuteManyUnless { requests, by, timeout_ms, .. } if !is_supported => {
                Self::ExecuteMany { requests, by, timeout_ms }
            }
            other => other,
        }
    }

    fn set_timeout_ms(&mut self, ms: u32) {
        if let Some(timeout_ms) = self.timeout_ms_mut() {
            *timeout_ms = ms;
        }
    }
}
