//! Queries the members' feature levels and outdated clients, for `upgrade` and `upgrade finalize`.
//!
//! Beacons also carry a member's level, but they may be seconds old, and the member may have been rolled back since.
//! Only responses to a query sent after the request count.

use std::collections::BTreeMap;

use raftbank_api::{OLD_CLIENTS_MAX, OldClient, printable};
use raftbank_consensus::NodeId;
use raftbank_ledger::LEVEL_MIN;

use crate::context::Context;
use crate::message::Body;
use crate::peers::table::Peers;
use crate::requests::tracked::Ticket;

/// The most requests that wait for a survey at a time.
const WAITING_MAX: usize = 256;
/// Client names are truncated to this length.
const NAME_BYTES_MAX: usize = 160;
/// A member gets at least this long to respond, however short the election timeout is.
const TIMEOUT_MS_MIN: u64 = 1_000;

/// Returns how long a survey waits for a silent member.
pub(crate) fn survey_timeout_ms(cx: &Context) -> u64 {
    cx.election_ms().max(TIMEOUT_MS_MIN)
}

/// A request that waits for a survey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    /// A client of this node wants the upgrade status.
    Status { token: u64 },
    /// On the leader, a request to raise the feature level.
    Finalize(Ticket),
}

#[derive(Clone, Debug)]
pub(crate) struct SurveyResponse {
    asked_ms: u64,
    pub level: u32,
    pub old_clients: Vec<OldClient>,
}

#[derive(Debug, Default)]
pub(crate) struct Survey {
    /// The outdated clients connected to this node.
    old_clients: Vec<OldClient>,
    /// Each requester, with the time of its request.
    waiting: Vec<(Requester, u64)>,
    responses: BTreeMap<NodeId, SurveyResponse>,
    sent_ms: u64,
}

impl Survey {
    pub fn set_old_clients(&mut self, old_clients: Vec<OldClient>) {
        self.old_clients = bounded(old_clients);
    }

    pub fn is_idle(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Starts a survey. Returns false if too many are waiting.
    pub fn begin(&mut self, requester: Requester, peers: &Peers, cx: &mut Context) -> bool {
        if self.waiting.len() == WAITING_MAX {
            return false;
        }
        if self.waiting.is_empty() {
            self.responses.clear();
        }
        self.waiting.push((requester, cx.now_ms()));
        self.send(peers, cx);
        true
    }

    /// Repeats the query once per heartbeat, because frames get lost.
    pub fn tick(&mut self, peers: &Peers, cx: &mut Context) {
        if !self.waiting.is_empty() && cx.since_ms(self.sent_ms) >= cx.heartbeat_ms() {
            self.send(peers, cx);
        }
    }

    fn send(&mut self, peers: &Peers, cx: &mut Context) {
        self.sent_ms = cx.now_ms();
        for id in cx.others().into_iter().filter(|id| peers.level(*id) > Some(LEVEL_MIN)) {
            cx.send(id, Body::Survey { asked_ms: self.sent_ms });
        }
    }

    pub fn respond(&self, peer: NodeId, asked_ms: u64, cx: &mut Context) {
        let level = cx.config().level_max;
        let old_clients = self.old_clients.clone();
        cx.send(peer, Body::Surveyed { asked_ms, level, old_clients });
    }

    pub fn record(&mut self, peer: NodeId, asked_ms: u64, level: u32, old_clients: Vec<OldClient>, cx: &Context) {
        let is_newest = self.responses.get(&peer).is_none_or(|known| known.asked_ms <= asked_ms);
        if is_newest && asked_ms <= cx.now_ms() {
            self.responses.insert(peer, SurveyResponse { asked_ms, level, old_clients: bounded(old_clients) });
        }
    }

    /// Returns a member's response to a query sent at or after `since_ms`. This node's own is always available.
    pub fn response_of(&self, id: NodeId, since_ms: u64, cx: &Context) -> Option<SurveyResponse> {
        if id == cx.id() {
            return Some(SurveyResponse {
                asked_ms: since_ms,
                level: cx.config().level_max,
                old_clients: self.old_clients.clone(),
            });
        }
        self.responses.get(&id).filter(|response| response.asked_ms >= since_ms).cloned()
    }

    /// Takes the requesters for which every member has responded, is too old to respond, or has timed out. A request
    /// to finalize waits as long for the signatures of the last change.
    pub fn take_done(&mut self, peers: &Peers, cx: &Context) -> Vec<(Requester, u64)> {
        let is_done = |(requester, since_ms): &(Requester, u64)| {
            let is_settled =
                |id: NodeId| peers.level(id) == Some(LEVEL_MIN) || self.response_of(id, *since_ms, cx).is_some();
            let awaits_signatures = matches!(requester, Requester::Finalize(_)) && cx.members().unsigned().is_some();
            let is_complete = !awaits_signatures && cx.members().iter().all(|(number, _)| is_settled(NodeId(number)));
            is_complete || cx.since_ms(*since_ms) >= survey_timeout_ms(cx)
        };
        let (done, waiting) = self.waiting.iter().partition(|waiting| is_done(waiting));
        self.waiting = waiting;
        done
    }

    pub fn take_all(&mut self) -> Vec<(Requester, u64)> {
        std::mem::take(&mut self.waiting)
    }

    /// On losing leadership, returns the waiting requests to finalize.
    pub fn abandon(&mut self) -> Vec<Ticket> {
        let mut tickets = Vec::new();
        self.waiting.retain(|(requester, _)| match requester {
            Requester::Status { .. } => true,
            Requester::Finalize(ticket) => {
                tickets.push(*ticket);
                false
            }
        });
        tickets
    }
}

/// Keeps the clients of the lowest levels, since those are the ones that block a finalize.
fn bounded(mut clients: Vec<OldClient>) -> Vec<OldClient> {
    clients.sort_unstable();
    clients.dedup();
    clients.truncate(OLD_CLIENTS_MAX);
    clients.into_iter().map(|client| OldClient { name: printable(&client.name, NAME_BYTES_MAX), ..client }).collect()
}
