//! Waiting a moment for clients that were answered just now: those that have one request under way each ask again as soon
//! as they can, and a block that waits for them serves all with one sync. Without that, those who have just been answered
//! and those who wait would take turns, in blocks of half the size.
//!
//! Not all clients come back in time: some are done, some ask when they please, and some have a long way. So a turn lasts a
//! moment at most, and the next ones wait for as many as came back this time. If it was the first that failed, they wait for
//! half of them at least: a busy machine may have held them up. Every [`TRY_EVERY`]th turn waits for all of them again.
//!
//! Behind a gateway clients come back one after the other, and need a long turn. That pays only if they are in step: hardly
//! anybody asked while the last block was under way. So a turn is long while they are in step and all come back. The turn
//! that waits for all of them again is long too: it can bring them into step.

/// What [`NodeConfig::gather_calls_min`](super::NodeConfig) should be: one client alone shares a block with nobody.
pub const GATHER_CALLS_MIN: usize = 2;

/// A share is counted in so many parts of the whole.
const ALL: usize = 16;
/// How long a short turn lasts.
const WAIT_US_MIN: u64 = 500;
/// A long turn lasts so long for each client that it waits for.
const WAIT_EACH_US: u64 = 250;
const WAIT_US_MAX: u64 = 12_000;
/// Clients are in step if so many were answered for each that waits.
const IN_STEP: usize = 8;
/// Turns from one that waits for everybody in vain to the next that does.
const TRY_EVERY: u32 = 8;

/// What is known of the clients, and the turn under way.
#[derive(Debug)]
pub(super) struct Gathering {
    turn: Option<Turn>,
    next: u64,
    /// So many of [`ALL`] clients that were answered are waited for.
    share: usize,
    /// Calls of [`Gathering::begin`] since somebody was waited for in vain.
    since: u32,
}

#[derive(Clone, Copy, Debug)]
struct Turn {
    number: u64,
    /// Clients that were answered.
    answered: usize,
    /// Calls that waited when it began.
    waiting: usize,
    /// It is over when so many wait.
    enough: usize,
    is_long: bool,
}

impl Default for Gathering {
    fn default() -> Self {
        Self { turn: None, next: 1, share: ALL, since: 0 }
    }
}

impl Gathering {
    /// So many clients were answered, and so many calls wait, of which `max` can share a block. Returns the turn that
    /// begins, if one does.
    pub(super) fn begin(&mut self, answered: usize, waiting: usize, max: usize) -> Option<u64> {
        let mut is_long = self.share == ALL && waiting * IN_STEP <= answered;
        if self.share < ALL {
            self.since += 1;
            if self.since == TRY_EVERY {
                self.share = ALL;
                is_long = true;
            }
        }
        let enough = (waiting + (answered * self.share).div_ceil(ALL)).min(max);
        if enough <= waiting {
            return None;
        }
        let number = self.next;
        self.next += 1;
        self.turn = Some(Turn { number, answered, waiting, enough, is_long });
        Some(number)
    }

    /// The turn under way.
    pub(super) fn turn(&self) -> Option<u64> {
        self.turn.map(|turn| turn.number)
    }

    /// How long the turn under way may last, in microseconds.
    pub(super) fn wait_us(&self) -> u64 {
        let missing = self.turn.filter(|turn| turn.is_long).map_or(0, |turn| turn.enough - turn.waiting);
        (missing as u64 * WAIT_EACH_US).clamp(WAIT_US_MIN, WAIT_US_MAX)
    }

    /// Whether the next block waits for more calls than these.
    pub(super) fn waits(&self, waiting: usize) -> bool {
        self.turn.is_some_and(|turn| waiting < turn.enough)
    }

    /// A block is made of what waits, or this node leads no more.
    pub(super) fn end(&mut self) {
        self.turn = None;
    }

    /// The moment of this turn is over, and so many calls wait. Nothing happens if another turn is under way.
    pub(super) fn over(&mut self, number: u64, waiting: usize) {
        let Some(turn) = self.turn.take_if(|turn| turn.number == number) else { return };
        let came = waiting.saturating_sub(turn.waiting);
        let least = if self.share == ALL { ALL / 2 } else { 0 };
        self.share = (came * ALL / turn.answered.max(1)).clamp(least, ALL);
        self.since = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::{Gathering, TRY_EVERY};

    const MAX: usize = 1_000;

    #[test]
    fn many_clients_get_more_time_than_few_but_not_much() {
        let wait_us = |answered| {
            let mut gathering = Gathering::default();
            gathering.begin(answered, 0, MAX).expect("a turn");
            gathering.wait_us()
        };
        assert_eq!([2, 25, 900].map(wait_us), [500, 6_250, 12_000]);
    }

    #[test]
    fn clients_that_are_out_of_step_seldom_get_more_than_a_moment() {
        let mut gathering = Gathering::default();
        let turn = gathering.begin(32, 32, MAX).expect("a turn");
        assert_eq!(gathering.wait_us(), 500);
        gathering.over(turn, 48);
        let mut wait_us = |answered, waiting| {
            gathering.begin(answered, waiting, MAX).expect("a turn");
            gathering.wait_us()
        };
        assert_eq!(wait_us(64, 0), 500, "nobody else asks, but not all came back");
        for _ in 2..TRY_EVERY {
            assert_eq!(wait_us(32, 32), 500);
        }
        assert_eq!(wait_us(32, 32), 8_000, "a chance to get into step");
        assert_eq!(wait_us(64, 0), 12_000, "they took it");
        assert_eq!(wait_us(64, 32), 500, "others ask meanwhile");
    }

    #[test]
    fn everybody_is_waited_for_until_the_moment_is_over() {
        let mut gathering = Gathering::default();
        let turn = gathering.begin(10, 3, MAX).expect("a turn");
        assert!(gathering.waits(12) && !gathering.waits(13));
        gathering.end();
        assert!(!gathering.waits(0));
        let next = gathering.begin(10, 3, MAX).expect("a turn");
        assert_ne!(turn, next);
        gathering.over(turn, 5);
        assert!(gathering.waits(5), "another turn is under way");
        gathering.over(next, 5);
        assert!(!gathering.waits(5) && gathering.turn().is_none());
    }

    #[test]
    fn a_block_holds_no_more() {
        let mut gathering = Gathering::default();
        gathering.begin(10, 95, 100).expect("a turn");
        assert!(gathering.waits(99) && !gathering.waits(100));
        assert_eq!(Gathering::default().begin(10, 100, 100), None);
    }

    #[test]
    fn who_does_not_come_back_is_waited_for_seldom() {
        let mut gathering = Gathering::default();
        let mut turn = gathering.begin(64, 0, MAX).expect("a turn");
        // 60 of 64 come, again and again.
        for _ in 0..3 {
            gathering.over(turn, 60);
            for _ in 1..TRY_EVERY {
                gathering.begin(64, 0, MAX).expect("a turn");
                assert!(gathering.waits(59) && !gathering.waits(60));
                gathering.end();
            }
            turn = gathering.begin(64, 0, MAX).expect("a turn");
            assert!(gathering.waits(63) && !gathering.waits(64), "all of them once more");
        }
        // Nobody comes. Perhaps they were held up: half of them have another chance.
        gathering.over(turn, 0);
        turn = gathering.begin(64, 0, MAX).expect("a turn");
        assert!(gathering.waits(31) && !gathering.waits(32));
        gathering.over(turn, 0);
        for _ in 1..TRY_EVERY {
            assert_eq!(gathering.begin(64, 7, MAX), None);
        }
        gathering.begin(64, 7, MAX).expect("a turn");
        assert!(gathering.waits(70) && !gathering.waits(71));
        // All do now, and from then on all are waited for.
        gathering.end();
        for _ in 0..2 * TRY_EVERY {
            gathering.begin(64, 0, MAX).expect("a turn");
            assert!(gathering.waits(63));
            gathering.end();
        }
    }
}
