//! Serves the cluster's settings from the applied state.

use raftbank_api::NodeReply;
use raftbank_api::settings::{PAGE_BYTES, Setting, SettingsReply};
use raftbank_ledger::SETTINGS_PREFIX;

use crate::node::Node;

impl Node {
    /// Their version and the calendar, and with a cursor also a page of them.
    pub(crate) fn settings(&self, after: Option<&[u8]>) -> NodeReply {
        let state = self.chain.state();
        let leader = self.leadership.leader().and_then(|leader| self.peers.get(leader));
        let is_current = self.has_leader()
            && self.refusal().is_none()
            && leader.is_none_or(|leader| leader.height <= self.chain.height());
        let mut reply = SettingsReply {
            level: state.level(),
            version: self.chain.settings_version(),
            is_current,
            rows: Vec::new(),
            has_more: false,
            calendar: self.calendar(),
        };
        if after.is_none() {
            return NodeReply::Settings(reply);
        }
        let mut bytes = 0;
        for (key, value) in state.values_under(SETTINGS_PREFIX, after) {
            if bytes > PAGE_BYTES {
                reply.has_more = true;
                break;
            }
            bytes += key.len() + value.len();
            reply.rows.push(Setting::new(key, value));
        }
        NodeReply::Settings(reply)
    }
}
