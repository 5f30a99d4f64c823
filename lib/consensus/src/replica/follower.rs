//! A follower: takes records from the leader of its term, and acknowledges what it has verified and made durable.

use super::rules::{self, Merge};
use super::{NUMBER_MAX, Replica, State};
use crate::message::{Append, AppendReply, Body, Conflict};
use crate::{Event, Index, NodeId, Term, Write};

#[derive(Debug, Default)]
pub(super) struct Follower {
    /// The leader of the current term, once it was heard.
    pub leader: Option<NodeId>,
    /// Up to here the log is known to equal that leader's. Not the last index: what lies beyond may be a relic.
    pub verified: Index,
    /// What that leader was last told, or will be told with the next sync.
    told: Option<AppendReply>,
}

/// A record for which this node computed another result than its leader. It was cut off and never acknowledged, as if
/// it had been lost on its way, so it stands in nobody's way: this node may vote and campaign without it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Disputed {
    index: Index,
    term: Term,
    /// Only the leader of this term is told.
    told_in: Term,
}

impl Follower {
    pub fn new(leader: Option<NodeId>) -> Self {
        Self { leader, ..Self::default() }
    }

    /// What it was told last may not have arrived.
    pub fn forget_told(&mut self) {
        self.told = None;
    }
}

impl Replica {
    /// AppendEntries (§3.5).
    pub(super) fn append(&mut self, from: NodeId, term: Term, append: Append) {
        let Some(term) = rules::accepted_term(self.hard.term, term) else {
            return rules::reject_stale_append(self, from, &append);
        };
        if !well_formed(term, &append) {
            return;
        }
        if let Some(what) = self.contradiction(from, term, &append) {
            self.out.events.push(Event::Impossible { from, what });
            return;
        }
        if term > self.hard.term || self.leader() != Some(from) {
            self.become_follower(term, Some(from));
        }
        self.leader_heard = Some(self.now);
        self.reset_election_timer();

        let (round, carries) = (append.round, !append.records.is_empty());
        let committed = self.log.commit();
        match self.log.term_at(append.prev_index) {
            Some(own) if own == append.prev_term => self.take(append),
            _ => {
                let end = self.log.last_not_above(append.prev_index, append.prev_term);
                let conflict = Conflict { refused: append.prev_index, index: end.last_index, term: end.last_term };
                return self.answer_append(from, round, Some(conflict), true, false);
            }
        }
        // A leader also writes when its commit index moves. That asks nothing; records, probes and heartbeats do.
        let asks = carries || self.log.commit() == committed;
        self.answer_append(from, round, None, asks, carries);
    }

    /// What no leader of `term` can have sent if all members are honest and none has lost its memory (§3.2, figure 3.2:
    /// one leader in a term, which only appends to its log and has every committed record). To drop it is always allowed,
    /// and nothing else would be safe; to stop would let one bad member stop all others.
    pub(super) fn contradiction(&self, from: NodeId, term: Term, append: &Append) -> Option<String> {
        let verified = match (&self.state, self.leader()) {
            (_, Some(leader)) if term == self.hard.term && leader != from => {
                return Some(format!("to be the leader of term {term}, which already has a different leader"));
            }
            (State::Follower(follower), Some(_)) if term == self.hard.term => follower.verified,
            _ => 0,
        };
        let previous = (append.prev_index, append.prev_term);
        // Behind a gap nobody knows which members there were before.
        let follows = self.log.term_at(previous.0) == Some(previous.1);
        if follows && let Some(index) = self.lists.first_wrong(previous, &append.records) {
            return Some(format!("an invalid membership change in record {index}"));
        }
        let certain = verified.max(self.log.commit());
        let records = append.records.iter().map(|record| (record.index, record.term));
        let mut named = [(append.prev_index, append.prev_term)].into_iter().chain(records);
        let (index, term) = named.find(|(index, term)| *index <= certain && self.log.term_at(*index) != Some(*term))?;
        let what = if index <= self.log.commit() { "a committed record" } else { "a record that it sent earlier" };
        Some(format!("that record {index} has term {term}, which conflicts with {what}"))
    }

    /// Merges an append that passed the consistency check into the log, and advances the commit index.
    fn take(&mut self, mut append: Append) {
        self.leave_out_disputed(&mut append);
        let State::Follower(follower) = &mut self.state else { unreachable!("only a follower accepts an append") };
        let Merge { skip, verified } = rules::merge(&self.log, follower.verified, &append);
        follower.verified = verified;
        self.splice(append.records.into_iter().skip(skip).collect());
        if let Some(commit) = rules::follower_commit(&self.log, verified, append.commit) {
            self.commit_to(commit);
        }
    }

    /// Replies to an append. Unless the leader `asks` for a reply, one that repeats the previous reply is suppressed.
    pub(super) fn answer_append(
        &mut self,
        to: NodeId,
        round: u64,
        conflict: Option<Conflict>,
        asks: bool,
        carries_records: bool,
    ) {
        let State::Follower(Follower { verified, .. }) = self.state else { return };
        let reply = AppendReply { verified, acknowledged: verified, round, conflict, disputed: self.disputes() };
        let (delivery, reply) = rules::acknowledge(self, reply, carries_records);
        let State::Follower(follower) = &mut self.state else { return };
        let repeats = |told: &AppendReply| {
            reply.acknowledged <= told.acknowledged
                && AppendReply { acknowledged: told.acknowledged, ..reply.clone() } == *told
        };
        if !asks && follower.told.as_ref().is_some_and(repeats) {
            return;
        }
        follower.told = Some(reply.clone());
        self.send(to, delivery, Body::AppendReply(reply));
    }

    /// The record that the leader of this term is told to be disputed.
    pub(super) fn disputes(&self) -> Option<Index> {
        self.disputed.filter(|disputed| disputed.told_in == self.hard.term).map(|disputed| disputed.index)
    }

    /// The log has a record that this node disputes, and nobody has decided on it.
    pub(super) fn holds_disputed(&self) -> bool {
        let holds = |Disputed { index, term, .. }| index > self.log.commit() && self.log.term_at(index) == Some(term);
        self.disputed.is_some_and(holds)
    }

    /// The driver computed another result for a record than its leader did, and withholds the acknowledgement.
    pub(super) fn dispute(&mut self, index: Index) {
        if index <= self.log.commit() || index > self.log.last_index() {
            return; // decided already (the driver will find out), or cut off meanwhile
        }
        let Some(term) = self.log.term_at(index) else { return };
        if !matches!(self.state, State::Follower(_)) {
            self.become_follower(self.hard.term, None); // it cannot lead with that record
        }
        if index <= self.log.synced() {
            // It may be acknowledged, and what is acknowledged stays: applying it will show who is wrong.
            self.disputed = Some(Disputed { index, term, told_in: 0 });
            return;
        }
        let State::Follower(follower) = &mut self.state else { return };
        follower.verified = follower.verified.min(index - 1);
        let leader = follower.leader;
        self.disputed = Some(Disputed { index, term, told_in: self.hard.term });
        self.cut(index);
        self.out.writes.push(Write::Splice { from: index, records: Vec::new() });
        if let Some(leader) = leader {
            self.answer_append(leader, 0, None, true, false);
        }
    }

    /// Does not take a disputed record again, unless the others have committed it: then it is this node that is wrong,
    /// and applying it will show that.
    pub(super) fn leave_out_disputed(&mut self, append: &mut Append) {
        let Some(disputed) = &mut self.disputed else { return };
        let Some(position) = append.records.iter().position(|record| record.index == disputed.index) else { return };
        if append.records[position].term != disputed.term || append.commit >= disputed.index {
            self.disputed = None; // replaced by another record, or decided
        } else {
            disputed.told_in = self.hard.term;
            append.records.truncate(position);
        }
    }
}

/// What an honest leader of `term` could send.
pub(super) fn well_formed(term: Term, append: &Append) -> bool {
    let mut last = append.prev_term;
    append.prev_index <= NUMBER_MAX
        && append.commit <= NUMBER_MAX
        && (append.prev_index == 0) == (append.prev_term == 0)
        && append.records.iter().zip(append.prev_index + 1..).all(|(record, index)| {
            let fits = record.index == index && record.term >= last && record.term > 0;
            last = record.term;
            fits
        })
        && last <= term
}
