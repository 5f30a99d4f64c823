//! Disagreements with the leader.
//!
//! A leader that sends an invalid record is ignored for the rest of its term. Its heartbeats would otherwise keep it in
//! power while nothing can commit. If a quorum ignores it, they elect another. If not, the record commits without this
//! node, which then listens again.
//!
//! A leader may also report as committed a record for which this node computes a different result. Either node may be
//! corrupt, or the leader may lie, so one member's word decides nothing. This node stalls, reports that, and asks the
//! other voters whether they have the block. Once one of them signs the head that includes it, this node is outvoted
//! and exits with code 6. Otherwise it resumes when a leader replaces the record.
//!
//! Members remember only their last 4,096 roots. A corrupt follower that lags further gets no such signature, and stays
//! stalled until an operator intervenes.

use raftbank_consensus::{Index, NodeId, Term};
use raftbank_ledger::Member;
use raftbank_proofs::Head;

use crate::context::Context;
use crate::message::Body;
use crate::peers::clock::AHEAD_MS_MAX;
use crate::rules;

#[derive(Clone, Copy, Debug)]
struct IgnoredLeader {
    leader: NodeId,
    term: Term,
    /// The index of the rejected record.
    index: Index,
    /// The record's timestamp, if that was the reason. It becomes acceptable once the clocks catch up.
    time_ms: Option<u64>,
}

/// A record whose result this node disputes.
#[derive(Debug)]
struct Dispute {
    index: Index,
    /// The head of the chain with the disputed block.
    head: Head,
    reason: String,
    /// The leader that reports it as committed.
    committed_by: Option<NodeId>,
    queried_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Divergence {
    ignored: Option<IgnoredLeader>,
    dispute: Option<Dispute>,
}

impl Divergence {
    /// Returns whether to accept a message from a leader with this commit index.
    pub fn accepts(&mut self, leader: NodeId, term: Term, commit: Index) -> bool {
        let still_applies =
            |ignored: &IgnoredLeader| ignored.term == term && (ignored.leader != leader || commit < ignored.index);
        self.ignored = self.ignored.filter(still_applies);
        self.ignored.is_none_or(|ignored| ignored.leader != leader || ignored.time_ms.is_some())
    }

    /// Ignores the leader of a term, because it has sent a record that no honest leader can have.
    pub fn ignore_leader(&mut self, leader: NodeId, term: Term, index: Index) {
        self.ignored = Some(IgnoredLeader { leader, term, index, time_ms: None });
    }

    /// Returns how far the leader's uncommitted block is ahead of `latest_ms`, if that is too far to accept its
    /// messages. `advance` is the index and timestamp of a block in this message that advances ledger time.
    pub fn check_time(
        &mut self,
        leader: NodeId,
        term: Term,
        advance: Option<(Index, u64)>,
        latest_ms: u64,
    ) -> Option<u64> {
        if let Some((index, time_ms)) = advance {
            self.ignored = Some(IgnoredLeader { leader, term, index, time_ms: Some(time_ms) });
        }
        let ahead_ms = self.ignored.filter(|ignored| ignored.leader == leader)?.time_ms?.saturating_sub(latest_ms);
        if rules::is_time_plausible(ahead_ms, AHEAD_MS_MAX) {
            self.ignored = None;
            return None;
        }
        Some(ahead_ms)
    }

    /// Records a dispute. Returns whether two different leaders have now reported the record as committed.
    pub fn dispute(&mut self, index: Index, head: Head, reason: String, committed_by: Option<NodeId>) -> bool {
        let earlier =
            self.dispute.take().filter(|dispute| dispute.head == head).and_then(|dispute| dispute.committed_by);
        self.dispute = Some(Dispute { index, head, reason, committed_by: earlier.or(committed_by), queried_ms: None });
        earlier.is_some() && committed_by.is_some() && earlier != committed_by
    }

    pub fn disputed_index(&self) -> Option<Index> {
        self.dispute.as_ref().map(|dispute| dispute.index)
    }

    /// Returns whether this node is refusing a record that its leader reports as committed.
    pub fn is_stalled(&self) -> bool {
        self.dispute.as_ref().is_some_and(|dispute| dispute.committed_by.is_some())
    }

    /// Ends the dispute if a valid record has taken the place of the disputed one.
    pub fn record_passed(&mut self, index: Index) {
        self.dispute.take_if(|dispute| dispute.index == index);
    }

    /// Asks the other voters about the disputed block once per heartbeat, after a leader has reported it as committed.
    pub fn query_peers(&mut self, committed_by: Option<NodeId>, cx: &mut Context) {
        let Some(dispute) = &mut self.dispute else { return };
        dispute.committed_by = dispute.committed_by.or(committed_by);
        let is_due = dispute.queried_ms.is_none_or(|queried_ms| cx.since_ms(queried_ms) >= cx.heartbeat_ms());
        if dispute.committed_by.is_some() && is_due {
            dispute.queried_ms = Some(cx.now_ms());
            let size = dispute.head.size;
            let root = dispute.head.root.0;
            let key = |(number, member): (u16, &Member)| (NodeId(number), member.key.0);
            let is_queried = |(id, _): &(NodeId, _)| *id != cx.id() && Some(*id) != dispute.committed_by;
            let others: Vec<_> = cx.members().voters().map(key).filter(is_queried).collect();
            for (peer, key) in others {
                cx.send(peer, Body::HaveHead { size, root, key });
            }
        }
    }

    /// Returns whether a second voter has signed the head that this node disputes.
    pub fn is_confirmed_by(&self, from: NodeId, size: u64, signature: &[u8], cx: &Context) -> bool {
        let Some(dispute) = &self.dispute else { return false };
        let is_relevant = cx.is_voter(from)
            && dispute.committed_by.is_some_and(|committed_by| committed_by != from)
            && dispute.head.size == size;
        let key = cx.members().get(from.0).filter(|_| is_relevant).and_then(|member| cx.verifier(member));
        key.is_some_and(|key| key.verify(&dispute.head.text(), signature))
    }

    /// Returns the exit message for when `other` has confirmed the disputed block.
    pub fn outvoted(&mut self, other: NodeId, cx: &Context) -> Option<String> {
        let Dispute { head, reason, committed_by, .. } = self.dispute.take()?;
        let height = head.size - 1;
        let committed_by = cx.name(committed_by?);
        let other = cx.name(other);
        Some(format!(
            "compare with the other nodes first: run `bankctl block {height}` on each. {committed_by} and {other} have a \
             block {height} that conflicts with this node's state ({reason}). If all other nodes agree, this node's \
             state is corrupt; `raftbankd --verify` shows whether its data directory is too"
        ))
    }
}
