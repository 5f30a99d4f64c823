//! Paces attestations. Each one scans every account on the node's own thread, at the leader and then at each follower.
//!
//! So attestations wait here, not in the batcher's queue, where they would hold up payments. One at a time is let
//! through, which also keeps the ledger's rule of one per block, and a pause in proportion to the accounts follows it.

use std::collections::VecDeque;

use super::calls::CallId;

/// The pause after a scan is 1 ms for so many accounts: about 30 times as long as the scan.
const ACCOUNTS_PER_PAUSE_MS: usize = 3_000;

#[derive(Debug, Default)]
pub(super) struct Scans {
    waiting: VecDeque<CallId>,
    /// The call that was let through and has not ended.
    running: Option<CallId>,
    next_ms: u64,
    /// Dry runs are paced apart, so that they cannot keep an attestation waiting.
    next_dry_run_ms: u64,
}

impl Scans {
    /// An attestation arrives, or comes back because its block came to nothing.
    pub fn add(&mut self, id: CallId) {
        match self.running.take_if(|running| *running == id) {
            Some(_) => self.waiting.push_front(id),
            None => self.waiting.push_back(id),
        }
    }

    /// The attestation that may go into a block now. `is_open`: a call has neither been answered nor expired.
    pub fn next(&mut self, now_ms: u64, accounts: usize, is_open: impl Fn(CallId) -> bool) -> Option<CallId> {
        if self.running.take_if(|id| !is_open(*id)).is_some() {
            self.next_ms = now_ms + pause_ms(accounts);
        }
        while self.waiting.front().is_some_and(|id| !is_open(*id)) {
            self.waiting.pop_front();
        }
        if self.running.is_some() || now_ms < self.next_ms {
            return None;
        }
        self.running = self.waiting.pop_front();
        self.running
    }

    /// Whether a dry run may scan now. If so, the next one has to wait.
    pub fn admits_dry_run(&mut self, now_ms: u64, accounts: usize) -> bool {
        let admits = now_ms >= self.next_dry_run_ms;
        if admits {
            self.next_dry_run_ms = now_ms + pause_ms(accounts);
        }
        admits
    }

    /// This node leads no more. Returns the calls that wait here.
    pub fn give_up(&mut self) -> VecDeque<CallId> {
        self.running = None;
        std::mem::take(&mut self.waiting)
    }
}

fn pause_ms(accounts: usize) -> u64 {
    (accounts / ACCOUNTS_PER_PAUSE_MS) as u64
}

#[cfg(test)]
mod tests {
    use super::Scans;

    const ACCOUNTS: usize = 3_000_000;

    #[test]
    fn attestations_go_one_at_a_time_with_a_pause_after_each() {
        let mut scans = Scans::default();
        (1..=4).for_each(|id| scans.add(id));
        assert_eq!(scans.next(0, ACCOUNTS, |_| true), Some(1));
        assert_eq!(scans.next(5_000, ACCOUNTS, |_| true), None, "the first has not ended");
        // The first is answered, and the second expires.
        assert_eq!(scans.next(5_000, ACCOUNTS, |id| id > 2), None);
        assert_eq!(scans.next(5_999, ACCOUNTS, |id| id > 2), None);
        assert_eq!(scans.next(6_000, ACCOUNTS, |id| id > 2), Some(3));
        scans.add(3);
        assert_eq!(scans.next(6_000, ACCOUNTS, |id| id > 2), Some(3), "a call that comes back keeps its turn");
        assert_eq!(scans.give_up(), [4]);
    }

    #[test]
    fn dry_runs_are_paced_and_take_no_turn_from_attestations() {
        let mut scans = Scans::default();
        let admitted = Vec::from_iter((0..2_500).filter(|now_ms| scans.admits_dry_run(*now_ms, ACCOUNTS)));
        assert_eq!(admitted, [0, 1_000, 2_000]);
        scans.add(1);
        assert_eq!(scans.next(2_500, ACCOUNTS, |_| true), Some(1));
        assert!((0..3).all(|_| scans.admits_dry_run(3_000, 100)), "a small ledger needs no pause");
    }
}
