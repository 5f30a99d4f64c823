//! Carries relay reports between the members, for their [`RelayPolicy`](crate::relay_list::RelayPolicy).

use std::collections::BTreeMap;

use raftbank_api::relay_list::{LISTED_MAX, OLD_RELAYS_MAX, RelayReport};
use raftbank_consensus::NodeId;

use crate::context::Context;
use crate::message::Body;

/// The most addresses that a node dials.
const ROUTES_MAX: usize = 4 * LISTED_MAX;

#[derive(Debug, Default)]
pub(crate) struct RelayReports {
    own: Option<RelayReport>,
    /// When each peer was last sent `own`.
    sent_ms: BTreeMap<NodeId, u64>,
    pub received: BTreeMap<NodeId, RelayReport>,
    /// Increases whenever `received` changes.
    pub version: u64,
}

impl RelayReports {
    /// Replaces this node's report, and sends it at once to the peers that got the previous one.
    pub fn publish(&mut self, report: RelayReport, cx: &mut Context) {
        self.own = Some(report);
        for peer in std::mem::take(&mut self.sent_ms).into_keys() {
            self.repeat(peer, cx);
        }
    }

    /// Sends the report unless the peer got it recently. Repetition replaces acknowledgements.
    pub fn repeat(&mut self, to: NodeId, cx: &mut Context) {
        let is_due = !self.sent_ms.get(&to).is_some_and(|sent_ms| cx.is_recent(*sent_ms));
        if let Some(own) = self.own.as_ref().filter(|_| is_due && cx.contacts().contains_key(&to)) {
            self.sent_ms.insert(to, cx.now_ms());
            cx.send(to, Body::Relays(own.clone()));
        }
    }

    /// Returns a member's last report. The member may be this node.
    pub fn of(&self, id: NodeId, cx: &Context) -> Option<&RelayReport> {
        if id == cx.id() { self.own.as_ref() } else { self.received.get(&id) }
    }

    /// The peer may have restarted, so its next beacon is answered.
    pub fn link_reset(&mut self, peer: NodeId) {
        self.sent_ms.remove(&peer);
    }

    pub fn receive(&mut self, from: NodeId, report: RelayReport, cx: &mut Context) {
        let is_bounded = report.list.relays.len() <= LISTED_MAX
            && report.routes.len() <= ROUTES_MAX
            && report.old_relays.len() <= OLD_RELAYS_MAX;
        if !is_bounded || self.received.get(&from) == Some(&report) {
            return;
        }
        self.version += 1;
        self.received.retain(|peer, _| cx.contacts().contains_key(peer));
        let previous = self.received.insert(from, report);
        // At first contact, the peer dropped this node's messages until it had stored the incarnation.
        if previous.is_none() {
            self.link_reset(from);
            self.repeat(from, cx);
        }
    }
}
