//! Block time, and the wall clocks that it rests on. Nothing else depends on wall time.
//!
//! Every frame tells its sender's wall clock. A node carries that on by its own monotonic clock, so it knows what each
//! clock says now, and no jump of its own wall clock changes that. With it:
//!
//! - A **leader** stamps a block with its own clock, but keeps within 10 s of what a majority's clocks have reached. So no
//!   single clock moves the bank's time. Time never falls (the ledger sees to that), so it may stand still for a while,
//!   and payments go on.
//! - A **follower** does not take a block whose time is far ahead of every clock but that leader's: no honest leader makes
//!   one. Until that block is committed, it is as if the leader could not be heard. So a majority elects another leader.
//!   And if only this node is wrong, the bank goes on without it, or after an election: what an older term has left is
//!   never refused for its time.

use raftbank_api::Finding;
use raftbank_consensus::NodeId;

use super::context::Context;
use super::findings::span;
use super::peers::{Peer, Peers};

/// Clocks that are further apart do not both tell the time. Block time is ahead of a majority's clocks by this at most.
const SKEW_MS_MAX: u64 = 10_000;
/// A follower takes no block whose time is further ahead of the clocks: what a leader may do, and as much again for the
/// time that a clock's word was on its way.
pub(super) const AHEAD_MS_MAX: u64 = 2 * SKEW_MS_MAX;

/// How long a jump that no other clock can confirm is told.
const JUMP_TOLD_MS: u64 = 3_600_000;

impl Peer {
    /// What its clock says now, as far as this node has ever heard it.
    fn clock_ms(&self, cx: &Context) -> Option<u64> {
        self.last_heard_ms.map(|heard_ms| self.wall_ms.saturating_add(cx.since_ms(heard_ms)))
    }

    /// Its clock minus this node's.
    pub fn clock_offset_ms(&self, cx: &Context) -> Option<i64> {
        let ahead = i128::from(self.clock_ms(cx)?) - i128::from(cx.wall_ms());
        Some(i64::try_from(ahead).unwrap_or(if ahead > 0 { i64::MAX } else { i64::MIN }))
    }
}

impl Peers {
    /// The time of a block that is built now, unless the block before is later.
    pub fn block_time_ms(&self, cx: &Context) -> u64 {
        if planted!(ClockNotCompared) {
            return cx.wall_ms();
        }
        self.majority_clock_ms(cx).map_or(0, |reached| {
            cx.wall_ms().clamp(reached.saturating_sub(SKEW_MS_MAX), reached.saturating_add(SKEW_MS_MAX))
        })
    }

    /// What a majority's clocks have reached; `None` if fewer are heard.
    fn majority_clock_ms(&self, cx: &Context) -> Option<u64> {
        self.clocks_ms(cx).into_iter().rev().nth(cx.voters() / 2)
    }

    /// What this node's clock and those of the voters that it hears say now, ascending.
    fn clocks_ms(&self, cx: &Context) -> Vec<u64> {
        let others = self.reachable(cx).filter(|(id, _)| cx.is_voter(*id)).filter_map(|(_, peer)| peer.clock_ms(cx));
        let mut clocks: Vec<u64> = others.chain([cx.wall_ms()]).collect();
        clocks.sort_unstable();
        clocks
    }

    /// The newest clock of all but this member.
    pub fn newest_clock_but(&self, member: NodeId, cx: &Context) -> u64 {
        let others = self.all().filter(|(id, _)| *id != member && cx.is_voter(*id));
        others.filter_map(|(_, peer)| peer.clock_ms(cx)).fold(cx.wall_ms(), u64::max)
    }

    /// The bank's time is ahead of its members' clocks.
    pub fn time_stands_still(&self, time_ms: u64, cx: &Context) -> Option<Finding> {
        let ahead_ms = time_ms.saturating_sub(self.majority_clock_ms(cx)?);
        let message = format!(
            "ledger time is {} ahead of the members' clocks and is frozen until they catch up: payments continue, \
             but holds do not expire",
            span(ahead_ms)
        );
        let remedy = "check the clocks with timedatectl status. If they are correct, wait; bankctl void releases a hold \
             manually";
        (ahead_ms > SKEW_MS_MAX).then(|| Finding::problem("clock.block_time", message, remedy))
    }

    /// One clock is far from those in the middle; of an even number there are two of these.
    pub fn clocks_apart(&self, cx: &Context) -> Option<Finding> {
        let (clocks, own) = (self.clocks_ms(cx), cx.wall_ms());
        let (low, high) = (clocks[(clocks.len() - 1) / 2], clocks[clocks.len() / 2]);
        let is_even = high - low > SKEW_MS_MAX;
        let others = self.reachable(cx).filter_map(|(id, peer)| Some((cx.name(id), peer.clock_ms(cx)?)));
        let all = others.chain([("this node", own)]);
        let from = if is_even { own } else { low };
        let (who, clock) = all.max_by_key(|(_, clock)| clock.abs_diff(from))?;
        let apart = span(clock.abs_diff(from));
        let message = match clock < from {
            _ if is_even => {
                format!(
                    "the clocks of this node and {who} are {apart} apart, and there is no quorum to decide which is \
                     correct"
                )
            }
            true => format!("the clock of {who} is {apart} behind the other members'"),
            false => format!("the clock of {who} is {apart} ahead of the other members'"),
        };
        let remedy = "enable time synchronization on all members: timedatectl set-ntp true. The cluster remains available \
             meanwhile";
        (clock.abs_diff(from) > SKEW_MS_MAX).then(|| Finding::problem("clock.offset", message, remedy))
    }
}

/// The clock of a bank of one. Only the monotonic clock can show a jump of it.
#[derive(Debug, Default)]
pub(super) struct LoneClock {
    /// The wall clock minus the monotonic clock, at the last look.
    ahead_ms: Option<i128>,
    /// When the wall clock last jumped, and how far.
    jump: Option<(u64, i128)>,
}

impl LoneClock {
    /// Looks at the clock.
    pub fn jumped(&mut self, cx: &Context) -> Option<Finding> {
        if cx.known().len() > 1 {
            return None;
        }
        let ahead_ms = i128::from(cx.wall_ms()) - i128::from(cx.now_ms());
        let jump_ms = ahead_ms - self.ahead_ms.replace(ahead_ms).unwrap_or(ahead_ms);
        if jump_ms.unsigned_abs() > u128::from(SKEW_MS_MAX) {
            self.jump = Some((cx.now_ms(), jump_ms));
        }
        let (_, jump_ms) = self.jump.filter(|(when_ms, _)| cx.since_ms(*when_ms) < JUMP_TOLD_MS)?;
        let far = span(u64::try_from(jump_ms.unsigned_abs()).unwrap_or(u64::MAX));
        let way = if jump_ms < 0 { "back" } else { "ahead" };
        let message = format!(
            "this machine's clock has jumped {far} {way}. A single-node cluster has no other clock to compare with, \
             so ledger time follows it"
        );
        Some(Finding::warning("clock.jump", message, "check the clock: timedatectl status"))
    }
}
