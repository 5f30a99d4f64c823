//! Block timestamps, and the wall clocks behind them. Nothing else depends on wall time.
//!
//! Every message carries its sender's wall clock. The receiver extrapolates it with its own monotonic clock, so a jump
//! of its own wall clock does not affect its view of the others.
//!
//! - A **leader** stamps a block with its own clock, clamped to within 10 s of the time that a quorum has reached. The
//!   ledger keeps time from going back, so it may stand still for a while; payments continue.
//! - A **follower** rejects a block far ahead of every clock but the leader's, and ignores that leader until the block
//!   commits. If a quorum does so, it elects another leader. If only this node is wrong, the cluster continues without
//!   it, or after an election: a block from an earlier term is never rejected for its timestamp.

use raftbank_consensus::NodeId;

use crate::context::Context;
use crate::peers::table::{Peer, Peers};
use crate::rules;

/// The largest tolerated difference between clocks, and the most by which block time leads a quorum's clocks.
pub(crate) const SKEW_MS_MAX: u64 = 10_000;
/// The most by which a follower lets a block lead the clocks: the leader's allowance, and as much again for message
/// delay.
pub(crate) const AHEAD_MS_MAX: u64 = 2 * SKEW_MS_MAX;

impl Peer {
    /// Estimates its current wall clock, if it was ever heard from.
    pub fn clock_ms(&self, cx: &Context) -> Option<u64> {
        self.last_heard_ms.map(|heard_ms| self.wall_ms.saturating_add(cx.since_ms(heard_ms)))
    }

    /// Returns its clock minus this node's.
    pub fn clock_offset_ms(&self, cx: &Context) -> Option<i64> {
        let ahead = i128::from(self.clock_ms(cx)?) - i128::from(cx.wall_ms());
        Some(i64::try_from(ahead).unwrap_or(if ahead > 0 { i64::MAX } else { i64::MIN }))
    }
}

impl Peers {
    /// Returns the timestamp for a new block. The ledger raises it to the previous block's if that is later.
    pub fn block_time_ms(&self, cx: &Context) -> u64 {
        rules::block_time_ms(cx.wall_ms(), self.quorum_clock_ms(cx), SKEW_MS_MAX)
    }

    /// Estimates [`Peers::block_time_ms`] at the leader. Without a leader, it is the time that a quorum has reached.
    pub fn expected_block_time_ms(&self, leader: Option<NodeId>, cx: &Context) -> u64 {
        let others = self.reachable(cx).filter_map(|(id, peer)| Some((id, peer.clock_ms(cx)?)));
        // This node may be a learner, whose clock has no say.
        let mut clocks: Vec<_> = others.chain([(cx.id(), cx.wall_ms())]).filter(|(id, _)| cx.is_voter(*id)).collect();
        clocks.sort_unstable_by_key(|(_, clock_ms)| *clock_ms);
        let quorum_ms = clocks.iter().rev().nth(cx.voters() / 2).map(|(_, clock_ms)| *clock_ms);
        let leader_ms = clocks.iter().find(|(id, _)| Some(*id) == leader).map(|(_, clock_ms)| *clock_ms);
        rules::block_time_ms(leader_ms.or(quorum_ms).unwrap_or(0), quorum_ms.or(leader_ms), SKEW_MS_MAX)
    }

    /// Returns the time that a quorum's clocks have reached, or `None` without a reachable quorum.
    pub fn quorum_clock_ms(&self, cx: &Context) -> Option<u64> {
        self.clocks_ms(cx).into_iter().rev().nth(cx.voters() / 2)
    }

    /// Returns the clocks of this node and the reachable voters, in ascending order.
    pub fn clocks_ms(&self, cx: &Context) -> Vec<u64> {
        let others = self.reachable(cx).filter(|(id, _)| cx.is_voter(*id)).filter_map(|(_, peer)| peer.clock_ms(cx));
        let mut clocks: Vec<u64> = others.chain([cx.wall_ms()]).collect();
        clocks.sort_unstable();
        clocks
    }

    /// Returns the latest clock among this node and all voters except `member`.
    pub fn latest_clock_except(&self, member: NodeId, cx: &Context) -> u64 {
        let others = self.all().filter(|(id, _)| *id != member && cx.is_voter(*id));
        others.filter_map(|(_, peer)| peer.clock_ms(cx)).fold(cx.wall_ms(), u64::max)
    }
}
