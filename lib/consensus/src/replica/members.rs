//! Who takes part, as this node's log has it (Raft thesis, chapter 4).
//!
//! A record can bring a new list of members. It is in force from the moment at which the record is appended, committed or
//! not. If the record is cut off, the list before it is in force again. At most one voter changes at a time, and only after
//! the change before it is committed. So any two majorities, of lists that follow each other, have a voter in common.

use super::leader::Leader;
use super::progress::Progress;
use super::{Replica, State, rules};
use crate::{Index, Members, NodeId, Record, Term};

/// The lists of members that this node's log has.
#[derive(Debug)]
pub(super) struct Lists {
    id: NodeId,
    /// Each with the index of the record that brought it, ascending. The first is committed, the others are not.
    all: Vec<(Index, Members)>,
    /// Voters of the list in force that make a majority.
    quorum: usize,
}

impl Lists {
    /// `committed` is the list as of that record; `tail` are the records behind it.
    pub fn open(id: NodeId, index: Index, committed: Members, tail: &[Record]) -> Self {
        assert!(
            committed.is_possible(),
            "invalid membership (needs 1 to 7 voters, and sorted, distinct ids): {committed:?}"
        );
        let mut lists = Self { id, all: vec![(index, committed)], quorum: 0 };
        tail.iter().for_each(|record| lists.push(record));
        lists.count();
        lists
    }

    fn count(&mut self) {
        self.quorum = rules::quorum(self.now().voters.len());
    }

    /// The list in force.
    pub fn now(&self) -> &Members {
        rules::effective_members(&self.all).expect("the committed membership is always present")
    }

    /// A record is appended.
    pub fn push(&mut self, record: &Record) {
        if let Some(members) = &record.members {
            self.all.push((record.index, (**members).clone()));
            self.count();
        }
    }

    /// The log is cut off from there on.
    pub fn cut(&mut self, from: Index) {
        // What is committed stays.
        let kept = self.all.iter().skip(1).take_while(|(index, _)| *index < from).count();
        self.all.truncate(1 + kept);
        self.count();
    }

    /// Records up to there are committed.
    pub fn commit(&mut self, index: Index) {
        let older = self.all.iter().skip(1).take_while(|(of, _)| *of <= index).count();
        self.all.drain(..older);
        self.count();
    }

    /// The other voters.
    pub fn others(&self) -> Vec<NodeId> {
        self.now().voters.iter().copied().filter(|id| *id != self.id).collect()
    }

    /// All who get records: also whoever leaves with a change that is not committed yet, so that it hears of it.
    fn peers(&self) -> Vec<NodeId> {
        let lists = self.all.iter().flat_map(|(_, members)| members.voters.iter().chain(&members.learners));
        let mut peers: Vec<NodeId> = lists.copied().filter(|id| *id != self.id).collect();
        peers.sort_unstable();
        peers.dedup();
        peers
    }

    /// This node has a vote, by the list in force.
    pub fn votes(&self) -> bool {
        self.now().voters.contains(&self.id)
    }

    /// This node may be needed as a leader: it has a vote, or had one before a change that is not committed yet (§4.2.2).
    pub fn may_lead(&self) -> bool {
        self.all.iter().any(|(_, members)| members.voters.contains(&self.id))
    }

    /// These are a majority together with this node, if it has a vote and `own` is true.
    pub fn are_majority<'a>(&self, granted: impl Iterator<Item = &'a NodeId>, own: bool) -> bool {
        let others = granted.filter(|id| rules::counts_for_quorum(self.now(), **id)).count();
        others + usize::from(own && self.votes()) >= self.quorum
    }

    /// So many are.
    pub fn quorum(&self) -> usize {
        self.quorum
    }

    /// The highest value that a majority of the voters has reached, this node at `own`.
    pub fn reached(&self, leader: &Leader, own: u64, of: impl Fn(&Progress) -> u64) -> u64 {
        let value = |id: &NodeId| if *id == self.id { own } else { leader.peers.get(id).map_or(0, &of) };
        let mut values: Vec<u64> = rules::quorum_members(self.now()).map(value).collect();
        values.sort_unstable_by(|a, b| b.cmp(a));
        values[self.quorum - 1]
    }

    /// The first of these records that brings a change which no leader makes: of two voters at once, or before the no-op of
    /// its term. `previous` is the record before them.
    pub fn first_wrong(&self, previous: (Index, Term), records: &[Record]) -> Option<Index> {
        let before = self.all.iter().take_while(|(index, _)| *index <= previous.0).last();
        // A list that is committed may be younger than these records: they are held already then.
        let (mut members, mut term) = (before.map(|(_, members)| members), previous.1);
        for record in records {
            if let Some(next) = &record.members {
                // A bank that was founded anew has that in its log. Only who comes later can get it.
                let is_past = |members: &Members| next.voters.len() == 1 && !members.has(self.id);
                let leaps = members.is_some_and(|members| !rules::is_single_change(members, next) && !is_past(members));
                if leaps || !rules::change_follows_noop(term, record) || !next.is_possible() {
                    return Some(record.index);
                }
                members = Some(next);
            }
            term = record.term;
        }
        None
    }
}

impl Members {
    /// 1 to 7 voters, each once, and no learner among them.
    pub fn is_possible(&self) -> bool {
        let Self { voters, learners } = self;
        let ascends = |ids: &[NodeId]| ids.is_sorted_by(|one, next| one < next);
        (1..=super::VOTERS_MAX).contains(&voters.len())
            && ascends(voters)
            && ascends(learners)
            && !learners.iter().any(|id| voters.contains(id))
    }

    fn has(&self, id: NodeId) -> bool {
        self.voters.contains(&id) || self.learners.contains(&id)
    }

    /// At most one voter is in only one of the two lists.
    pub fn is_near(&self, next: &Self) -> bool {
        let missing = |one: &Self, other: &Self| one.voters.iter().filter(|id| !other.voters.contains(id)).count();
        missing(self, next) + missing(next, self) <= 1
    }
}

impl Replica {
    /// The lists have changed. Whoever is new gets all records, and who has left gets none.
    pub(super) fn members_changed(&mut self) {
        self.peers = self.lists.peers();
        let (next, now) = (self.log.last_index() + 1, self.now);
        let State::Leader(leader) = &mut self.state else { return };
        leader.peers.retain(|id, _| self.peers.contains(id));
        for id in &self.peers {
            leader.peers.entry(*id).or_insert_with(|| Progress::new(next, now));
        }
    }

    /// Records up to there are committed, and with them perhaps a change of members.
    pub(super) fn members_committed(&mut self, index: Index) {
        self.lists.commit(index);
        let peers = self.lists.peers();
        if peers == self.peers {
            return;
        }
        // Whoever leaves hears of it, if its link is up to date. It is not sent anything after that.
        for id in self.peers.clone().into_iter().filter(|id| !peers.contains(id)) {
            self.send_append(id, Vec::new());
        }
        self.members_changed();
    }

    /// A leader that has no vote any more leads until that is committed, and then hands over (§4.2.2). A candidate that learns
    /// it from the log that it fetches gives up.
    pub(super) fn leave_if_removed(&mut self) {
        match self.state {
            _ if self.lists.may_lead() => {}
            State::Leader(_) if !self.is_transferring() => self.transfer_leadership(None),
            State::Candidate(_) => self.become_follower(self.hard.term, None),
            _ => {}
        }
    }
}
