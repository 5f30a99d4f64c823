//! Leadership transfer (Raft thesis §3.10): a leader that is to leave lets another member take over at once, so that
//! nobody has to wait for an election timeout. So does one whose driver wishes that a certain member leads.
//!
//! It takes no more proposals, waits until a voter holds its whole log durably, and tells that one to campaign
//! ("timeout-now"): without pre-vote, and with vote requests that pass where a leader was heard lately. All else is an
//! ordinary election, so nothing here can harm safety; the word may be lost, late or repeated. Whoever does not take over
//! within half an election timeout (it is told by its driver not to lead, or too old to know the word) is passed over for
//! the next, unless only that one is wished for.

use super::leader::Leader;
use super::{Replica, State, rules};
use crate::message::{Body, LogEnd};
use crate::{Event, NodeId, Term};

/// A transfer under way.
#[derive(Debug)]
pub(super) struct Transfer {
    /// When the leader gives up.
    until: u64,
    /// Nobody else is to take over.
    wish: Option<NodeId>,
    /// Who was told to campaign last, and when first.
    told: Option<(NodeId, u64)>,
    /// Say it again: it may have been lost.
    again: bool,
    /// Told, and did not take over.
    passed_over: Vec<NodeId>,
}

impl Transfer {
    /// A heartbeat interval has passed.
    pub fn repeat(&mut self) {
        self.again = true;
    }
}

impl Replica {
    pub(super) fn is_transferring(&self) -> bool {
        matches!(&self.state, State::Leader(leader) if leader.transfer.is_some())
    }

    pub(super) fn transfer_leadership(&mut self, wish: Option<NodeId>) {
        let until = self.now + u64::from(self.timers.election_ticks_max);
        if self.is_transferring() {
            return;
        }
        let State::Leader(leader) = &mut self.state else { return };
        leader.transfer = Some(Transfer { until, wish, told: None, again: false, passed_over: Vec::new() });
        if self.successors().is_empty() {
            self.transfer_failed();
        }
    }

    /// Who may take over: the voters that this leader has heard within check-quorum's window, the most up-to-date first.
    fn successors(&self) -> Vec<NodeId> {
        let State::Leader(leader) = &self.state else { return Vec::new() };
        let wish = leader.transfer.as_ref().and_then(|transfer| transfer.wish);
        let (window, voters) = (u64::from(self.timers.election_ticks_max), self.lists.others());
        let mut peers: Vec<_> = leader
            .peers
            .iter()
            .filter(|(id, peer)| voters.contains(id) && peer.disputed.is_none() && self.now - peer.heard < window)
            .filter(|(id, _)| wish.is_none_or(|wish| wish == **id))
            .map(|(id, peer)| (peer.matched, peer.heard, *id))
            .collect();
        // Of equals the first member.
        peers.sort_by_key(|(matched, heard, id)| (std::cmp::Reverse((*matched, *heard)), *id));
        peers.into_iter().map(|(.., id)| id).collect()
    }

    /// This node leads on, unless it has no vote any more.
    fn transfer_failed(&mut self) {
        self.out.events.push(Event::TransferFailed);
        if let State::Leader(leader) = &mut self.state {
            leader.transfer = None;
        }
        if !self.lists.may_lead() {
            self.become_follower(self.hard.term, None);
        }
    }

    /// Gives up in time, and passes over a successor that does not take over.
    pub(super) fn transfer_tick(&mut self) {
        let (now, patience) = (self.now, u64::from(self.timers.election_ticks_max.div_ceil(2)));
        let State::Leader(leader) = &mut self.state else { return };
        let Some(transfer) = &mut leader.transfer else { return };
        if now >= transfer.until {
            self.transfer_failed();
        } else if let Some((told, since)) = transfer.told
            && now - since >= patience
            && transfer.wish.is_none()
        {
            transfer.passed_over.push(told);
            transfer.told = None;
        }
    }

    /// Once a successor holds everything, it is told to campaign, and again with each heartbeat.
    pub(super) fn tell_successor(&mut self) {
        if !self.is_transferring() {
            return;
        }
        let (end, now, successors) = (self.log.end(), self.now, self.successors());
        let State::Leader(leader) = &mut self.state else { return };
        let Leader { peers, transfer: Some(transfer), .. } = &mut **leader else { return };
        let to = match transfer.told {
            Some((told, _)) if transfer.again => told,
            Some(_) => return,
            None => {
                let is_ready = |id: &NodeId| peers.get(id).is_some_and(|peer| peer.matched == end.last_index);
                let ready = successors.into_iter().filter(is_ready);
                let Some(next) = ready.into_iter().find(|id| !transfer.passed_over.contains(id)) else { return };
                transfer.told = Some((next, now));
                self.out.events.push(Event::HandingOver(next));
                next
            }
        };
        transfer.again = false;
        self.eager(to, Body::TimeoutNow(end));
    }

    /// TimeoutNow: the leader asks this follower to start an election immediately.
    pub(super) fn told_to_campaign(&mut self, from: NodeId, term: Term, end: LogEnd) {
        let is_follower = matches!(self.state, State::Follower(_));
        if is_follower && rules::obeys_timeout_now(self, from, term, end) && self.may_campaign() {
            self.campaign(true);
        }
    }
}
