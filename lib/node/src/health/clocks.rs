//! Health checks of the wall clocks.

use raftbank_api::Finding;
use raftbank_ledger::Day;

use crate::context::Context;
use crate::peers::clock::SKEW_MS_MAX;
use crate::peers::table::Peers;

/// How long a jump is reported that no other clock can confirm.
const JUMP_REPORTED_MS: u64 = 3_600_000;

impl Peers {
    /// Reports ledger time that is ahead of the members' clocks.
    pub fn ledger_time_frozen(&self, time_ms: u64, cx: &Context) -> Option<Finding> {
        let ahead_ms = time_ms.saturating_sub(self.quorum_clock_ms(cx)?);
        let message = format!(
            "ledger time is {} ahead of the members' clocks and stands still at {} (UTC) until they catch up, so holds \
             do not expire",
            format_duration(ahead_ms),
            Day::of(time_ms)
        );
        let remedy = "check the clocks with timedatectl status. If they are correct, wait out a short lead, and undo a long \
             lead with a restore (runbook.md, Ledger time is in the future)";
        (ahead_ms > SKEW_MS_MAX).then(|| Finding::problem("clock.block_time", message, remedy))
    }

    /// Reports a clock that is far from the median. An even number of clocks has two medians, which may disagree.
    pub fn clocks_apart(&self, cx: &Context) -> Option<Finding> {
        let clocks = self.clocks_ms(cx);
        let own = cx.wall_ms();
        let low = clocks[(clocks.len() - 1) / 2];
        let high = clocks[clocks.len() / 2];
        let is_split = high - low > SKEW_MS_MAX;
        let others = self.reachable(cx).filter_map(|(id, peer)| Some((cx.name(id), peer.clock_ms(cx)?)));
        let own_name = cx.name(cx.id());
        let all = others.chain([(own_name, own)]);
        let from = if is_split { own } else { low };
        let (name, clock) = all.max_by_key(|(_, clock)| clock.abs_diff(from))?;
        let who = if name == own_name { "this node" } else { name };
        let blamed = [name].into_iter().chain(is_split.then_some(own_name));
        let apart = format_duration(clock.abs_diff(from));
        let message = match clock < from {
            _ if is_split => {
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
        (clock.abs_diff(from) > SKEW_MS_MAX).then(|| Finding::problem("clock.offset", message, remedy).about(blamed))
    }
}

/// Detects jumps of the wall clock in a single-node cluster, by comparison with the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct ClockJumpDetector {
    /// The wall clock minus the monotonic clock, at the last check.
    ahead_ms: Option<i128>,
    /// When the wall clock last jumped, and how far.
    jump: Option<(u64, i128)>,
}

impl ClockJumpDetector {
    pub fn jumped(&mut self, cx: &Context) -> Option<Finding> {
        if cx.contacts().len() > 1 {
            return None;
        }
        let ahead_ms = i128::from(cx.wall_ms()) - i128::from(cx.now_ms());
        let jump_ms = ahead_ms - self.ahead_ms.replace(ahead_ms).unwrap_or(ahead_ms);
        if jump_ms.unsigned_abs() > u128::from(SKEW_MS_MAX) {
            self.jump = Some((cx.now_ms(), jump_ms));
        }
        let (_, jump_ms) = self.jump.filter(|(when_ms, _)| cx.since_ms(*when_ms) < JUMP_REPORTED_MS)?;
        let distance = format_duration(u64::try_from(jump_ms.unsigned_abs()).unwrap_or(u64::MAX));
        let direction = if jump_ms < 0 { "back" } else { "ahead" };
        let message = format!(
            "this machine's clock has jumped {distance} {direction}. A single-node cluster has no other clock to compare with, \
             so ledger time follows it, but never goes back"
        );
        Some(Finding::warning("clock.jump", message, "check the clock: timedatectl status"))
    }
}

/// Formats a duration in its largest unit.
pub(crate) fn format_duration(ms: u64) -> String {
    match ms / 1_000 {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    }
}
