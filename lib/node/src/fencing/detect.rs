//! How a node finds out that it is a copy, and leaves the cluster.

use raftbank_api::fencing::{FenceCause, Incumbent};
use raftbank_api::stored_flags::HAD_SEEN;
use raftbank_consensus::{Input, NodeId, Promise};

use crate::fencing::state::Fence;
use crate::message::Body;
use crate::node::Node;
use crate::rules;

impl Node {
    /// Returns why this node stays out of its cluster. The runtime must then store that, leave the relays to the
    /// genuine member, and call [`Node::set_fence`] at every later start.
    pub fn fence(&self) -> Option<&Fence> {
        self.fencing.fence.as_ref()
    }

    /// Takes this node out of its cluster. It goes on serving `status` and local reads.
    pub fn set_fence(&mut self, fence: Fence) {
        self.fencing.fence.get_or_insert(fence);
        self.peers.is_suspended = true;
        self.inputs.push_back(Input::Eligible(false));
        self.review_service();
    }

    /// Returns whether relays should tell another process of this member that it is a duplicate.
    pub fn is_incumbent(&self) -> bool {
        self.is_in_service() && self.fencing.refusals.is_none()
    }

    /// Returns whether this node works with a peer, and has had a leader within the time that elections take.
    pub(crate) fn is_in_service(&self) -> bool {
        let has_peer = || self.peers.live(&self.cx).any(|(id, _)| self.peers.works_with(id));
        self.fencing.led_ms.is_some_and(|led_ms| self.cx.is_recent(led_ms)) && has_peer()
    }

    /// Runs at each tick.
    pub(crate) fn review_fencing(&mut self) {
        if self.has_leader() {
            self.fencing.led_ms = Some(self.cx.now_ms());
        }
        self.fencing.expire(&self.cx);
        if self.fence().is_none() && self.fencing.refusals.is_none() {
            self.peers.is_suspended = false;
        }
    }

    pub(crate) fn incumbent_found(&mut self, incumbent: Incumbent) {
        self.fencing.record_refusal(incumbent, &self.cx);
        if !rules::may_be_fenced(self.is_in_service()) {
            return;
        }
        // Another relay may admit this node meanwhile.
        self.peers.is_suspended = true;
        if let Some(Incumbent { address, .. }) = self.fencing.confirmed_incumbent() {
            let evidence = format!("{} was already running at {address}", self.cx.name(self.cx.id()));
            self.set_fence(Fence { cause: FenceCause::Duplicate, evidence });
        }
    }

    pub(crate) fn send_promises(&mut self, to: NodeId) {
        let incarnation = self.peers.incarnation(to);
        let Some(check) = self.peers.promises_mut(to) else { return };
        // Acknowledgements are more recent than the peer's own reports.
        check.promised = check.promised.merge(self.engine.promise_of(to).unwrap_or_default());
        let own = check.has_passed.then(|| self.engine.promise());
        self.cx.send(to, Body::Promises { incarnation, yours: check.promised, own });
    }

    /// Asks a peer what it remembers of this node, once per heartbeat until the check has passed.
    pub(crate) fn request_promises(&mut self, from: NodeId) {
        let Some(check) = self.peers.promises_mut(from) else { return };
        let is_due = check.requested_ms.is_none_or(|then_ms| self.cx.since_ms(then_ms) >= self.cx.heartbeat_ms());
        if !check.has_passed && is_due {
            check.requested_ms = Some(self.cx.now_ms());
            self.send_promises(from);
        }
    }

    /// Checks this node against a peer's memory of it, and remembers the peer's promise.
    pub(crate) fn check_promises(&mut self, from: NodeId, remembered: Promise, peers_own: Option<Promise>) {
        let is_in_service = self.is_in_service();
        let Some(check) = self.peers.promises_mut(from) else { return };
        let had_passed = check.has_passed;
        check.has_passed = self.engine.keeps(remembered);
        check.failed_ms = (!check.has_passed).then_some(self.cx.now_ms());
        if !check.has_passed {
            if rules::may_be_fenced(is_in_service) {
                let evidence = self.describe_loss(from, remembered);
                self.set_fence(Fence { cause: FenceCause::OldCopy, evidence });
            }
            return;
        }
        match peers_own {
            // A record that this node lacks may be of a clone's own history, which the original could never show.
            Some(promise) if !self.engine.has_record(promise) => {}
            Some(promise) => check.promised = check.promised.merge(promise),
            None => self.send_promises(from),
        }
        if !had_passed {
            // The peer's consensus messages were dropped until now, and it has dropped this node's checkpoint.
            self.checkpoints.send_latest(from, &mut self.cx);
            self.inputs.push_back(Input::LinkReset(from));
            self.reroute();
        }
    }

    fn describe_loss(&self, peer: NodeId, Promise { term, index, .. }: Promise) -> String {
        let own = self.engine.status();
        format!(
            "{}{HAD_SEEN} store record {index} and reach term {term}, but it was at record {} and term {}",
            self.cx.name(peer),
            own.last_index,
            own.term
        )
    }
}
