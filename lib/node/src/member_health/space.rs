//! Members that are out of disk space.
//!
//! Such a member can look healthy for a long time, because a quiet ledger writes little. But it exits at the first
//! write that does not fit, and it cannot start again. Each node measures its own disk, and tells its peers in its
//! beacons and in its answers to probes.

use raftbank_api::Finding;
use raftbank_api::member_health::{Condition, LeaderReport};
use raftbank_consensus::NodeId;

use crate::node::Node;

impl Node {
    /// Records a new measurement of this node's disk, and tells the peers at once.
    pub(crate) fn space_changed(&mut self, is_out_of_space: bool, is_short: bool) {
        self.cx.set_space(is_out_of_space, is_short);
        self.peers.announce(self.standing(), self.announced_log_end(), &mut self.cx);
    }

    /// Returns what a member has last said about its disk. The member may be this node.
    pub(crate) fn is_out_of_space(&self, id: NodeId) -> bool {
        if id == self.cx.id() {
            return self.cx.is_out_of_space();
        }
        self.peers.get(id).is_some_and(|peer| peer.is_out_of_space)
    }

    /// Names a successor for a leader that stops, if consensus might otherwise choose one that is out of space. Even
    /// that one is better than none, since an election would choose among the same voters.
    pub(crate) fn successor_with_space(&self) -> Option<NodeId> {
        let engine = self.engine.status();
        let voters = || engine.peers.iter().filter(|peer| self.cx.is_voter(peer.id));
        if !voters().any(|peer| self.is_out_of_space(peer.id)) {
            return None;
        }
        let working = voters().filter(|peer| peer.active && self.condition(peer.id, &engine) == Condition::Working);
        working.max_by_key(|peer| peer.matched).map(|peer| peer.id)
    }

    /// Reports the other members that are out of space or short of it. This node's own disk has a finding with the figures.
    pub(crate) fn members_out_of_space(&self, report: Option<&LeaderReport>) -> Option<Finding> {
        let is_full = |id: NodeId| report.and_then(|report| report.member(id.0)).is_some_and(|it| it.is_out_of_space());
        let is_short = |id: NodeId| self.peers.get(id).is_some_and(|peer| peer.is_short_of_space);
        let others = self.cx.members().iter().map(|(number, _)| NodeId(number)).filter(|id| *id != self.cx.id());
        let (full, short): (Vec<_>, Vec<_>) =
            others.filter(|id| is_full(*id) || is_short(*id)).partition(|id| is_full(*id));
        let voter = full.iter().find(|id| self.cx.is_voter(**id));
        let takeover = voter.and_then(|voter| self.takeover_advice(*voter, report)).unwrap_or_default();
        let states = [(full, "out of disk space, and could not restart"), (short, "short of disk space")];
        let clauses = states.into_iter().filter(|(ids, _)| !ids.is_empty()).map(|(ids, state)| {
            format!("{} {} {state}", self.join_names(ids.clone()), if ids.len() == 1 { "is" } else { "are" })
        });
        let message = clauses.reduce(|full, short| format!("{full}; {short}"))?;
        let remedy = format!("free up space there (runbook.md, Full disk){takeover}");
        Some(Finding::warning("cluster.space", message, remedy))
    }
}
