//! What a leader says and this node does not believe.
//!
//! A leader that sends a record which this node cannot take is not heard any more in its term, or its heartbeats would keep
//! it in office while nothing can be committed. If a majority has the same trouble with it, they elect another one. If not,
//! the record is committed without this node, and then the leader is heard again.
//!
//! A leader may also call a record committed for which this node computes another result. Either this node's state is
//! damaged, or the leader's is, or the leader lies: one member's word decides nothing. So this node does not take the
//! record, stands still, says so, and asks the other members whether they have that block. Once another one signs the head
//! that the chain has with it, two members say what this node alone denies, and it stops with exit code 6. If nobody does,
//! it goes on as soon as a leader has something else to say.

use raftbank_consensus::{Index, NodeId, Term};
use raftbank_ledger::Member;
use raftbank_proofs::Head;

use super::clock::AHEAD_MS_MAX;
use super::context::Context;
use super::message::Body;

/// A leader that is not heard.
#[derive(Clone, Copy, Debug)]
struct Unheard {
    leader: NodeId,
    term: Term,
    /// Of the record that this node cannot take.
    index: Index,
    /// It can, once this time is not far ahead of all clocks.
    time_ms: Option<u64>,
}

/// A record that this node denies.
#[derive(Debug)]
struct Denied {
    index: Index,
    /// The head of the chain with its block.
    head: Head,
    why: String,
    /// The leader that calls it committed.
    by: Option<NodeId>,
    asked_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Doubts {
    unheard: Option<Unheard>,
    denied: Option<Denied>,
}

impl Doubts {
    /// Whether a leader is heard that calls so much committed.
    pub fn hears(&mut self, leader: NodeId, term: Term, commit: Index) -> bool {
        let lasts = |unheard: &Unheard| unheard.term == term && (unheard.leader != leader || commit < unheard.index);
        self.unheard = self.unheard.filter(lasts);
        self.unheard.is_none_or(|unheard| unheard.leader != leader || unheard.time_ms.is_some())
    }

    /// The leader of this term has sent a record that no leader can have.
    pub fn wrong_record(&mut self, leader: NodeId, term: Term, index: Index) {
        self.unheard = Some(Unheard { leader, term, index, time_ms: None });
    }

    /// Whether a leader is not heard because of a block's time, and by how much that is ahead of the newest clock. `step`: it
    /// sends a block whose time is later than that of the block before.
    pub fn ahead_of_time(
        &mut self,
        leader: NodeId,
        term: Term,
        step: Option<(Index, u64)>,
        newest_ms: u64,
    ) -> Option<u64> {
        if let Some((index, time_ms)) = step {
            self.unheard = Some(Unheard { leader, term, index, time_ms: Some(time_ms) });
        }
        let ahead_ms = self.unheard.filter(|unheard| unheard.leader == leader)?.time_ms?.saturating_sub(newest_ms);
        if ahead_ms <= AHEAD_MS_MAX || planted!(TimeNotChecked) {
            self.unheard = None;
            return None;
        }
        Some(ahead_ms)
    }

    /// This node computes another result for a record than its leader. `by`: the leader, if it calls that committed. Returns
    /// whether another leader has done so before.
    pub fn deny(&mut self, index: Index, head: Head, why: String, by: Option<NodeId>) -> bool {
        let earlier = self.denied.take().filter(|denied| denied.head == head).and_then(|denied| denied.by);
        self.denied = Some(Denied { index, head, why, by: earlier.or(by), asked_ms: None });
        earlier.is_some() && by.is_some() && earlier != by
    }

    /// The record that this node denies, if there is one.
    pub fn denied(&self) -> Option<Index> {
        self.denied.as_ref().map(|denied| denied.index)
    }

    /// This node does not take what its leader calls committed.
    pub fn stands_still(&self) -> bool {
        self.denied.as_ref().is_some_and(|denied| denied.by.is_some())
    }

    /// The record that this node denied is replaced by another one.
    pub fn settled(&mut self) {
        self.denied = None;
    }

    /// Asks the other members about the denied record, each heartbeat. `by`: the leader, if it calls that committed.
    pub fn ask(&mut self, by: Option<NodeId>, cx: &mut Context) {
        let Some(denied) = &mut self.denied else { return };
        denied.by = denied.by.or(by);
        let is_due = denied.asked_ms.is_none_or(|asked_ms| cx.since_ms(asked_ms) >= cx.heartbeat_ms());
        if denied.by.is_some() && is_due {
            denied.asked_ms = Some(cx.now_ms());
            let (size, root) = (denied.head.size, denied.head.root.0);
            let key = |(number, member): (u16, &Member)| (NodeId(number), member.key.0);
            let is_asked = |(id, _): &(NodeId, _)| *id != cx.id() && Some(*id) != denied.by;
            let others: Vec<_> = cx.members().voters().map(key).filter(is_asked).collect();
            for (peer, key) in others {
                cx.send(peer, Body::HaveHead { size, root, key });
            }
        }
    }

    /// A peer has signed a head. True: it is the one that this node denies.
    pub fn are_refuted(&self, from: NodeId, size: u64, signature: &[u8], cx: &Context) -> bool {
        let Some(denied) = &self.denied else { return false };
        let is_it = cx.is_voter(from) && denied.by.is_some_and(|by| by != from) && denied.head.size == size;
        let key = cx.members().get(from.0).filter(|_| is_it).and_then(|member| cx.verifier(member));
        key.is_some_and(|key| key.verify(&denied.head.text(), signature))
    }

    /// Another member has the denied block, too. Returns what there is to say when this node stops.
    pub fn outvoted(&mut self, other: NodeId, cx: &Context) -> Option<String> {
        let Denied { head, why, by, .. } = self.denied.take()?;
        let (height, by, other) = (head.size - 1, cx.name(by?), cx.name(other));
        Some(format!(
            "compare with the other nodes first: run `bankctl block {height}` on each. {by} and {other} have a \
             block {height} that conflicts with this node's state ({why}). If all other nodes agree, this node's \
             state is corrupt; `raftbankd --verify` shows whether its data directory is too"
        ))
    }
}
