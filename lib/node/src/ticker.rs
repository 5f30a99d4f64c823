//! Schedules a node's ticks, so that an idle node can sleep through the quiet ones.
//!
//! An idle node reports how many ticks can wait ([`Driver::quiet_ticks`](crate::driver::Driver::quiet_ticks)), and
//! sleeps until the first that cannot. If a frame wakes it earlier, the elapsed ticks are delivered first; otherwise
//! the frame would appear as old as they are.
//!
//! Ticks missed during a pause (a stopped process, a starved machine) are skipped, or the node would campaign before
//! reading its pending messages. Quiet ticks are always delivered, since they never start an election. A leader
//! is told of the skipped ones, or a busy one would send its heartbeats several times too slowly.

use std::time::Duration;

/// The tick schedule of one node. Times are durations since any fixed origin of a monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct Ticker {
    tick: Duration,
    /// When the next undelivered tick is due.
    next: Duration,
    /// How many ticks from that one on are quiet, unless another event occurs.
    quiet: u32,
}

impl Ticker {
    /// Starts with a tick that is due `now`. `tick` must be above zero.
    pub fn new(tick: Duration, now: Duration) -> Self {
        Self { tick, next: now, quiet: 0 }
    }

    /// Records that the next `quiet` ticks do nothing. Returns the latest time to wake the node.
    pub fn next_wakeup(&mut self, quiet: u32) -> Duration {
        self.quiet = quiet;
        self.next + self.tick * quiet
    }

    /// Returns how many whole ticks have passed beyond those that [`Ticker::take_due`] would deliver.
    pub fn skipped(&self, now: Duration) -> u32 {
        let late = now.saturating_sub(self.next).as_nanos() / self.tick.as_nanos().max(1);
        u32::try_from(late).unwrap_or(u32::MAX).saturating_sub(self.quiet)
    }

    /// Returns how many ticks to deliver now, before any other event. Afterwards no tick counts as quiet.
    pub fn take_due(&mut self, now: Duration) -> u32 {
        let quiet = std::mem::take(&mut self.quiet);
        let Some(late) = now.checked_sub(self.next) else { return 0 };
        let passed = u32::try_from(late.as_nanos() / self.tick.as_nanos().max(1) + 1).unwrap_or(u32::MAX);
        if passed <= quiet.saturating_add(1) {
            self.next += self.tick * passed;
            passed
        } else {
            self.next = now + self.tick;
            quiet.max(1)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::Ticker;

    const TICK: Duration = Duration::from_millis(10);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn busy_node_gets_every_tick_on_time() {
        let mut ticker = Ticker::new(TICK, ms(100));
        let delivered: Vec<u32> = (95..135).step_by(5).map(|now| ticker.take_due(ms(now))).collect();
        assert_eq!(delivered, [0, 1, 0, 1, 0, 1, 0, 1]);
        assert_eq!(ticker.next_wakeup(0), ms(140));
        assert_eq!([135, 149, 150, 185].map(|now| ticker.skipped(ms(now))), [0, 0, 1, 4]);
    }

    #[test]
    fn quiet_ticks_are_delivered_with_the_next_active_tick() {
        let mut ticker = Ticker::new(TICK, ms(100));
        assert_eq!(ticker.next_wakeup(4), ms(140));
        assert_eq!(ticker.take_due(ms(141)), 5);
        assert_eq!((ticker.take_due(ms(142)), ticker.next_wakeup(0)), (0, ms(150)));
    }

    #[test]
    fn early_wakeup_delivers_elapsed_ticks_first() {
        let mut ticker = Ticker::new(TICK, ms(100));
        ticker.next_wakeup(8);
        assert_eq!(ticker.take_due(ms(133)), 4);
        // The event may have made the remaining ticks matter.
        assert_eq!(ticker.next_wakeup(0), ms(140));
        assert_eq!(ticker.take_due(ms(140)), 1);
        // Woken before the first tick: none has elapsed, but the quiet period still ends.
        ticker.next_wakeup(8);
        assert_eq!((ticker.take_due(ms(149)), ticker.take_due(ms(171))), (0, 1));
    }

    #[test]
    fn ticks_missed_in_a_pause_are_skipped() {
        let mut ticker = Ticker::new(TICK, ms(100));
        assert_eq!(ticker.take_due(ms(100)), 1);
        // A busy node gets one tick, as if it had been stopped right before it.
        assert_eq!((ticker.take_due(ms(5_003)), ticker.next_wakeup(0)), (1, ms(5_013)));
        // An idle node gets only the quiet ticks. The next follows after its pending messages are read.
        assert_eq!(ticker.next_wakeup(6), ms(5_073));
        assert_eq!((ticker.take_due(ms(9_000)), ticker.next_wakeup(0)), (6, ms(9_010)));
        // Less than one tick late counts as on time.
        ticker.next_wakeup(6);
        assert_eq!((ticker.take_due(ms(9_079)), ticker.next_wakeup(0)), (7, ms(9_080)));
    }
}
