//! Asks the other members what they support and which old clients they serve, for `upgrade` and `upgrade finalize`.
//!
//! Beacons also tell a member's level, but they may be seconds old: the member may have been rolled back since. Only
//! answers given after the question count.

use std::collections::BTreeMap;

use raftbank_api::{OLD_CLIENTS_MAX, OldClient, printable};
use raftbank_consensus::NodeId;
use raftbank_ledger::LEVEL_MIN;

use super::calls::CallId;
use super::context::Context;
use super::message::Body;
use super::peers::Peers;

/// Most questions that wait for the members at a time.
const WAITING_MAX: usize = 256;
/// Longest name of an old client that is kept, in bytes.
const NAME_BYTES_MAX: usize = 160;
/// A member gets at least this long to answer, however quick elections are.
const WAIT_MS_MIN: u64 = 1_000;

/// How long a survey waits for a member that does not answer.
pub(super) fn wait_ms(cx: &Context) -> u64 {
    cx.election_ms().max(WAIT_MS_MIN)
}

/// Who waits for the members' answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Asker {
    /// A client of this node wants the state of the upgrade.
    Status { token: u64 },
    /// This node leads, and a call wants to raise the level.
    Finalize(CallId),
}

/// What a member has answered.
#[derive(Clone, Debug)]
pub(super) struct Answer {
    asked_ms: u64,
    pub level: u32,
    pub old_clients: Vec<OldClient>,
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// Of this node's own socket.
    old_clients: Vec<OldClient>,
    /// With the time of its question.
    waiting: Vec<(Asker, u64)>,
    answers: BTreeMap<NodeId, Answer>,
    sent_ms: u64,
}

impl Survey {
    pub fn set_old_clients(&mut self, old_clients: Vec<OldClient>) {
        self.old_clients = bounded(old_clients);
    }

    pub fn is_at_rest(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Asks the members. False: too many wait already.
    pub fn begin(&mut self, asker: Asker, peers: &Peers, cx: &mut Context) -> bool {
        if self.waiting.len() == WAITING_MAX {
            return false;
        }
        if self.waiting.is_empty() {
            self.answers.clear();
        }
        self.waiting.push((asker, cx.now_ms()));
        self.ask(peers, cx);
        true
    }

    /// Asks again each heartbeat, because frames get lost.
    pub fn tick(&mut self, peers: &Peers, cx: &mut Context) {
        if !self.waiting.is_empty() && cx.since_ms(self.sent_ms) >= cx.heartbeat_ms() {
            self.ask(peers, cx);
        }
    }

    fn ask(&mut self, peers: &Peers, cx: &mut Context) {
        self.sent_ms = cx.now_ms();
        for id in cx.others().into_iter().filter(|id| peers.level(*id) > Some(LEVEL_MIN)) {
            cx.send(id, Body::Survey { asked_ms: self.sent_ms });
        }
    }

    /// Answers a peer's question.
    pub fn answer(&self, peer: NodeId, asked_ms: u64, cx: &mut Context) {
        let (level, old_clients) = (cx.config().level_max, self.old_clients.clone());
        cx.send(peer, Body::Surveyed { asked_ms, level, old_clients });
    }

    /// Takes a peer's answer.
    pub fn answered(&mut self, peer: NodeId, asked_ms: u64, level: u32, old_clients: Vec<OldClient>, cx: &Context) {
        let is_newest = self.answers.get(&peer).is_none_or(|known| known.asked_ms <= asked_ms);
        if is_newest && asked_ms <= cx.now_ms() {
            self.answers.insert(peer, Answer { asked_ms, level, old_clients: bounded(old_clients) });
        }
    }

    /// A member's answer to a question since that time. This node's own is always at hand.
    pub fn answer_of(&self, id: NodeId, since_ms: u64, cx: &Context) -> Option<Answer> {
        if id == cx.id() {
            return Some(Answer {
                asked_ms: since_ms,
                level: cx.config().level_max,
                old_clients: self.old_clients.clone(),
            });
        }
        self.answers.get(&id).filter(|answer| answer.asked_ms >= since_ms).cloned()
    }

    /// Takes those for whom every member has answered, cannot answer, or has had its time.
    pub fn take_done(&mut self, peers: &Peers, cx: &Context) -> Vec<(Asker, u64)> {
        let is_done = |(_, since_ms): &(Asker, u64)| {
            let is_settled =
                |id: NodeId| peers.level(id) == Some(LEVEL_MIN) || self.answer_of(id, *since_ms, cx).is_some();
            cx.members().iter().all(|(number, _)| is_settled(NodeId(number))) || cx.since_ms(*since_ms) >= wait_ms(cx)
        };
        let (done, waiting) = self.waiting.iter().partition(|waiting| is_done(waiting));
        self.waiting = waiting;
        done
    }

    /// Takes all who wait.
    pub fn take_all(&mut self) -> Vec<(Asker, u64)> {
        std::mem::take(&mut self.waiting)
    }

    /// This node leads no more. Returns the calls that wanted to finalize.
    pub fn give_up(&mut self) -> Vec<CallId> {
        let mut calls = Vec::new();
        self.waiting.retain(|(asker, _)| match asker {
            Asker::Status { .. } => true,
            Asker::Finalize(id) => {
                calls.push(*id);
                false
            }
        });
        calls
    }
}

/// Keeps those of the lowest level, since they are the ones that hold up a finalize.
fn bounded(mut clients: Vec<OldClient>) -> Vec<OldClient> {
    clients.sort_unstable();
    clients.dedup();
    clients.truncate(OLD_CLIENTS_MAX);
    clients.into_iter().map(|client| OldClient { name: printable(&client.name, NAME_BYTES_MAX), ..client }).collect()
}
