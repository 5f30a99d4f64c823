//! Paces attestations. Each scans every account on the node's own thread, on the leader and then on each follower.
//!
//! They wait here instead of in the batcher's queue, where they would delay payments. One is admitted at a time, which
//! also keeps the ledger's limit of one per block, and a pause proportional to the accounts follows it.

use std::collections::VecDeque;

use crate::requests::tracked::Ticket;

/// The pause after a scan is 1 ms per this many accounts: about 30 times as long as the scan.
const ACCOUNTS_PER_PAUSE_MS: usize = 3_000;

#[derive(Debug, Default)]
pub(crate) struct AttestationPacer {
    waiting: VecDeque<Ticket>,
    /// The admitted attestation, until it has its response.
    running: Option<Ticket>,
    next_ms: u64,
    /// Dry runs are paced separately, so that they cannot starve an attestation.
    next_dry_run_ms: u64,
}

impl AttestationPacer {
    /// Queues an attestation. One whose block was lost keeps its turn.
    pub fn add(&mut self, ticket: Ticket) {
        match self.running.take_if(|running| *running == ticket) {
            Some(_) => self.waiting.push_front(ticket),
            None => self.waiting.push_back(ticket),
        }
    }

    /// Returns the attestation that may go into a block now. `is_open` tells whether a request is still tracked.
    pub fn next(&mut self, now_ms: u64, accounts: usize, is_open: impl Fn(Ticket) -> bool) -> Option<Ticket> {
        if self.running.is_some_and(|ticket| !is_open(ticket)) {
            self.running = None;
            self.next_ms = now_ms + pause_ms(accounts);
        }
        while self.waiting.front().is_some_and(|ticket| !is_open(*ticket)) {
            self.waiting.pop_front();
        }
        if self.running.is_some() || now_ms < self.next_ms {
            return None;
        }
        self.running = self.waiting.pop_front();
        self.running
    }

    /// Returns whether a dry run may scan now, and if so starts the pause before the next.
    pub fn admits_dry_run(&mut self, now_ms: u64, accounts: usize) -> bool {
        let admits = now_ms >= self.next_dry_run_ms;
        if admits {
            self.next_dry_run_ms = now_ms + pause_ms(accounts);
        }
        admits
    }

    /// On losing leadership, returns the waiting attestations.
    pub fn abandon(&mut self) -> VecDeque<Ticket> {
        self.running = None;
        std::mem::take(&mut self.waiting)
    }
}

fn pause_ms(accounts: usize) -> u64 {
    (accounts / ACCOUNTS_PER_PAUSE_MS) as u64
}

#[cfg(test)]
mod tests {
    use super::AttestationPacer;

    const ACCOUNTS: usize = 3_000_000;

    #[test]
    fn attestations_run_one_at_a_time_with_a_pause() {
        let mut pacer = AttestationPacer::default();
        for ticket in 1..=4 {
            pacer.add(ticket);
        }
        assert_eq!(pacer.next(0, ACCOUNTS, |_| true), Some(1));
        assert_eq!(pacer.next(5_000, ACCOUNTS, |_| true), None, "the first has not ended");
        // The first is answered, and the second expires.
        assert_eq!(pacer.next(5_000, ACCOUNTS, |ticket| ticket > 2), None);
        assert_eq!(pacer.next(5_999, ACCOUNTS, |ticket| ticket > 2), None);
        assert_eq!(pacer.next(6_000, ACCOUNTS, |ticket| ticket > 2), Some(3));
        pacer.add(3);
        assert_eq!(pacer.next(6_000, ACCOUNTS, |ticket| ticket > 2), Some(3), "a requeued attestation keeps its turn");
        assert_eq!(pacer.abandon(), [4]);
    }

    #[test]
    fn dry_runs_are_paced_separately() {
        let mut pacer = AttestationPacer::default();
        let admitted: Vec<_> = (0..2_500).filter(|now_ms| pacer.admits_dry_run(*now_ms, ACCOUNTS)).collect();
        assert_eq!(admitted, [0, 1_000, 2_000]);
        pacer.add(1);
        assert_eq!(pacer.next(2_500, ACCOUNTS, |_| true), Some(1));
        assert!((0..3).all(|_| pacer.admits_dry_run(3_000, 100)), "a small ledger needs no pause");
    }
}
