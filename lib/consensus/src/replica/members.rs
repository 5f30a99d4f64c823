//! Membership changes (Raft thesis, chapter 4).
//!
//! A record can carry a new configuration, which takes effect when it is appended, committed or not. If the record is
//! truncated, the previous one applies again. At most one voter changes at a time, and only after the previous change
//! is committed, so the quorums of consecutive configurations intersect.

use super::leader::Leader;
use super::progress::Progress;
use super::{Replica, RoleState, rules};
use crate::{Index, Members, NodeId, Record, Term};

/// The configurations in this node's log.
#[derive(Debug)]
pub(super) struct Configurations {
    id: NodeId,
    /// Each with the index of its record, in ascending order. Only the first is committed.
    all: Vec<(Index, Members)>,
    /// The quorum size of the current configuration.
    quorum: usize,
}

impl Configurations {
    /// `committed` is the configuration as of `index`, and `tail` the records after it.
    pub fn open(id: NodeId, index: Index, committed: Members, tail: &[Record]) -> Self {
        assert!(
            committed.is_valid(),
            "invalid membership (needs 1 to 7 voters, and sorted, distinct ids): {committed:?}"
        );
        let mut configs = Self { id, all: vec![(index, committed)], quorum: 0 };
        for record in tail {
            configs.push(record);
        }
        configs.update_quorum();
        configs
    }

    fn update_quorum(&mut self) {
        self.quorum = rules::quorum(self.current().voters.len());
    }

    /// The configuration in effect: the latest in the log, committed or not (§4.1).
    pub fn current(&self) -> &Members {
        &self.all.last().expect("the committed membership is always present").1
    }

    /// Tracks an appended record.
    pub fn push(&mut self, record: &Record) {
        if let Some(members) = &record.members {
            self.all.push((record.index, (**members).clone()));
            self.update_quorum();
        }
    }

    /// Tracks a truncation at `from`.
    pub fn cut(&mut self, from: Index) {
        // The committed configuration stays.
        let kept = self.all.iter().skip(1).take_while(|(index, _)| *index < from).count();
        self.all.truncate(1 + kept);
        self.update_quorum();
    }

    /// Tracks a commit up to `index`.
    pub fn commit(&mut self, index: Index) {
        let older = self.all.iter().skip(1).take_while(|(of, _)| *of <= index).count();
        self.all.drain(..older);
        self.update_quorum();
    }

    /// The other voters.
    pub fn others(&self) -> Vec<NodeId> {
        self.current().voters.iter().copied().filter(|id| *id != self.id).collect()
    }

    /// The peers that receive records. A member stays one until its removal is committed, so that it learns of it.
    fn peers(&self) -> Vec<NodeId> {
        let configs = self.all.iter().flat_map(|(_, members)| members.voters.iter().chain(&members.learners));
        let mut peers: Vec<NodeId> = configs.copied().filter(|id| *id != self.id).collect();
        peers.sort_unstable();
        peers.dedup();
        peers
    }

    /// Whether this node is a voter in the current configuration.
    pub fn votes(&self) -> bool {
        self.current().voters.contains(&self.id)
    }

    /// Whether this node may be needed as leader: it is a voter, or was one before an uncommitted change (§4.2.2).
    pub fn may_lead(&self) -> bool {
        self.all.iter().any(|(_, members)| members.voters.contains(&self.id))
    }

    /// Whether `granted` is a quorum, counting this node if `own` is set and it is a voter.
    pub fn is_quorum<'a>(&self, granted: impl Iterator<Item = &'a NodeId>, own: bool) -> bool {
        // Learners do not count (§4.2.1).
        let others = granted.filter(|id| self.current().voters.contains(id)).count();
        others + usize::from(own && self.votes()) >= self.quorum
    }

    /// The highest value that a quorum has reached, where this node is at `own`.
    pub fn reached(&self, leader: &Leader, own: u64, of: impl Fn(&Progress) -> u64) -> u64 {
        let value = |id: &NodeId| if *id == self.id { own } else { leader.peers.get(id).map_or(0, &of) };
        let mut values: Vec<u64> = self.current().voters.iter().map(value).collect();
        values.sort_unstable_by(|a, b| b.cmp(a));
        values[self.quorum - 1]
    }

    /// Finds the first record with an invalid change: of two voters at once, or before its term's no-op. `previous` is
    /// the record before them.
    pub fn first_invalid_change(&self, previous: (Index, Term), records: &[Record]) -> Option<Index> {
        let before = self.all.iter().take_while(|(index, _)| *index <= previous.0).last();
        // If the committed configuration is newer than these records, the log has them already.
        let mut members = before.map(|(_, members)| members);
        let mut term = previous.1;
        for record in records {
            if let Some(next) = &record.members {
                // A refounding jumps to a single voter. Only members that joined later can receive that record.
                let is_refounding = |members: &Members| next.voters.len() == 1 && !members.has(self.id);
                // Otherwise one voter changes at a time, so that the old and new quorums intersect (§4.1).
                let jumps = members.is_some_and(|members| !members.is_single_change(next) && !is_refounding(members));
                if jumps || !rules::change_follows_noop(term, record) || !next.is_valid() {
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
    pub fn is_valid(&self) -> bool {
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

    /// True if the voters differ by at most one.
    pub fn is_single_change(&self, next: &Self) -> bool {
        let missing = |one: &Self, other: &Self| one.voters.iter().filter(|id| !other.voters.contains(id)).count();
        missing(self, next) + missing(next, self) <= 1
    }
}

impl Replica {
    /// Updates the peers after a configuration change.
    pub(super) fn members_changed(&mut self) {
        self.peers = self.configs.peers();
        let next = self.log.last_index() + 1;
        let now = self.now;
        let RoleState::Leader(leader) = &mut self.state else { return };
        leader.peers.retain(|id, _| self.peers.contains(id));
        for id in &self.peers {
            leader.peers.entry(*id).or_insert_with(|| Progress::new(next, now, self.round_trip));
        }
    }

    /// Handles a commit up to `index`, which may commit a configuration change.
    pub(super) fn members_committed(&mut self, index: Index) {
        self.configs.commit(index);
        let peers = self.configs.peers();
        if peers == self.peers {
            return;
        }
        // A removed member gets one last append with the commit index. It learns of its removal if it is caught up.
        for id in self.peers.clone().into_iter().filter(|id| !peers.contains(id)) {
            self.send_append(id, Vec::new());
        }
        self.members_changed();
    }

    /// A removed leader leads until the removal is committed, then transfers leadership (§4.2.2). A candidate that
    /// finds its removal in fetched records gives up.
    pub(super) fn leave_if_removed(&mut self) {
        match self.state {
            _ if self.configs.may_lead() => {}
            RoleState::Leader(_) if !self.is_transferring() => self.transfer_leadership(None),
            RoleState::Candidate(_) => self.become_follower(self.hard.term, None),
            _ => {}
        }
    }
}
