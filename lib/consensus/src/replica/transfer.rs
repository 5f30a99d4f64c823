//! Leadership transfer (Raft thesis §3.10): a leader hands over to another voter without waiting for an election
//! timeout, either because it is leaving or because its driver prefers that voter.
//!
//! The leader stops accepting proposals, waits until a voter has its whole log durably, and sends it TimeoutNow. That
//! voter campaigns without a pre-vote, with requests that override the leader lease. The rest is an ordinary election,
//! so safety is unaffected if TimeoutNow is lost, delayed or duplicated. A voter that does not take over within half an
//! election timeout, for example because it is ineligible, is skipped for the next, unless it is the requested target.

use super::leader::Leader;
use super::{Replica, RoleState, rules};
use crate::message::{Body, LogEnd};
use crate::{Event, NodeId, Term};

/// A transfer in progress.
#[derive(Debug)]
pub(super) struct LeadershipTransfer {
    /// When the leader gives up.
    until: u64,
    /// The only acceptable successor, if one was requested.
    target: Option<NodeId>,
    /// The current recipient of TimeoutNow, and when it was first sent.
    notified: Option<(NodeId, u64)>,
    /// TimeoutNow is due again, in case it was lost.
    resend: bool,
    /// The voters that got TimeoutNow and did not take over.
    passed_over: Vec<NodeId>,
}

impl LeadershipTransfer {
    /// A heartbeat interval has passed.
    pub fn repeat(&mut self) {
        self.resend = true;
    }
}

impl Replica {
    pub(super) fn is_transferring(&self) -> bool {
        matches!(&self.state, RoleState::Leader(leader) if leader.transfer.is_some())
    }

    /// One round trip brings the successor up to date, and a second one starts its campaign.
    fn transfer_timeout(&self) -> u64 {
        rules::stretched_timers(self.timers, self.round_trip_ticks()).election_ticks_max.into()
    }

    pub(super) fn transfer_leadership(&mut self, target: Option<NodeId>) {
        let until = self.now + self.transfer_timeout();
        if self.is_transferring() {
            return;
        }
        let RoleState::Leader(leader) = &mut self.state else { return };
        leader.transfer =
            Some(LeadershipTransfer { until, target, notified: None, resend: false, passed_over: Vec::new() });
        if self.successors().is_empty() {
            self.transfer_failed();
        }
    }

    /// The candidates for succession: voters heard from within the check-quorum window, most up to date first.
    fn successors(&self) -> Vec<NodeId> {
        let RoleState::Leader(leader) = &self.state else { return Vec::new() };
        let target = leader.transfer.as_ref().and_then(|transfer| transfer.target);
        let voters = self.configs.others();
        let mut peers: Vec<_> = leader
            .peers
            .iter()
            .filter(|(id, peer)| voters.contains(id) && peer.disputed.is_none())
            .filter(|(_, peer)| peer.is_active(self.now, self.timers))
            .filter(|(id, _)| target.is_none_or(|target| target == **id))
            .map(|(id, peer)| (peer.matched, peer.heard, *id))
            .collect();
        // Ties go to the lowest id.
        peers.sort_by_key(|(matched, heard, id)| (std::cmp::Reverse((*matched, *heard)), *id));
        peers.into_iter().map(|(.., id)| id).collect()
    }

    /// Aborts the transfer. This node stays leader, unless it is no longer a voter.
    fn transfer_failed(&mut self) {
        self.out.events.push(Event::TransferFailed);
        if let RoleState::Leader(leader) = &mut self.state {
            leader.transfer = None;
        }
        if !self.configs.may_lead() {
            self.become_follower(self.hard.term, None);
        }
    }

    /// Times out the transfer, or its current recipient.
    pub(super) fn transfer_tick(&mut self) {
        let now = self.now;
        let timeout = self.transfer_timeout().div_ceil(2);
        let RoleState::Leader(leader) = &mut self.state else { return };
        let Some(transfer) = &mut leader.transfer else { return };
        if now >= transfer.until {
            self.transfer_failed();
        } else if let Some((notified, since)) = transfer.notified
            && now - since >= timeout
            && transfer.target.is_none()
        {
            transfer.passed_over.push(notified);
            transfer.notified = None;
        }
    }

    /// Sends TimeoutNow once a successor is caught up, and again with each heartbeat.
    pub(super) fn send_timeout_now(&mut self) {
        if !self.is_transferring() {
            return;
        }
        let end = self.log.end();
        let now = self.now;
        let successors = self.successors();
        let RoleState::Leader(leader) = &mut self.state else { return };
        let Leader { peers, transfer: Some(transfer), .. } = &mut **leader else { return };
        let to = match transfer.notified {
            Some((notified, _)) if transfer.resend => notified,
            Some(_) => return,
            None => {
                let is_ready = |id: &NodeId| peers.get(id).is_some_and(|peer| peer.matched == end.last_index);
                let ready = successors.into_iter().filter(is_ready);
                let Some(next) = ready.into_iter().find(|id| !transfer.passed_over.contains(id)) else { return };
                transfer.notified = Some((next, now));
                self.out.events.push(Event::TransferStarted(next));
                next
            }
        };
        transfer.resend = false;
        self.eager(to, Body::TimeoutNow(end));
    }

    /// TimeoutNow: the leader asks this follower to start an election immediately.
    pub(super) fn handle_timeout_now(&mut self, from: NodeId, term: Term, end: LogEnd) {
        let is_follower = matches!(self.state, RoleState::Follower(_));
        if is_follower && rules::obeys_timeout_now(self, from, term, end) && self.may_campaign() {
            self.campaign(true);
        }
    }
}
