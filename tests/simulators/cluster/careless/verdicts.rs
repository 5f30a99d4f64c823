//! The operator takes the verdict of one random node, as `bankctl status` would on that machine, and relies on it.

use raftbank_api::{NodeReply, NodeRequest};
use raftbank_client::availability::Verdict;
use raftbank_consensus::NodeId;

use crate::rules::{Violation, violated};
use crate::simulators::cluster::world::World;
use crate::simulators::kernel::Simulation;

/// The verdict must be true this long after the last fault and a payment.
const VERDICT_US: u64 = 5_000_000;

impl World {
    pub(super) fn believe_verdict(&mut self) -> Result<(), Violation> {
        let faults = self.kernel.rng.pick(&[0, 1, 1, 1, 2, 3]);
        self.begin_lasting_faults(faults)?;
        self.run_for(1_000_000)?;
        let due_us = self.kernel.now_us + VERDICT_US;
        let Some(leader) = self.leader() else { return Ok(()) };
        self.pay_through(leader)?;
        self.run_for(due_us - self.kernel.now_us)?;

        let running: Vec<_> = self.member_machines().filter(|it| it.runs()).map(|machine| machine.id).collect();
        let asked = self.kernel.rng.pick(&running);
        let verdict = self.verdict_of(asked)?;
        self.kernel.line(format_args!("{asked:?} says {verdict:?}"));
        let voters = self.voters();
        // The relays of a run with relay lists may stay behind firewalls.
        if faults == 0 && self.relay_lists.is_none() && verdict.spare_voters != Some((voters.len() - 1) / 2) {
            violated!("{asked:?} raises a false alarm in a healthy cluster: {verdict:?}");
        }
        let Some(tolerance) = verdict.spare_voters else { return Ok(()) };
        // Stopping a voter that has failed already would prove nothing.
        let mut candidates: Vec<_> = voters.into_iter().filter(|node| self.truly_works(*node)).collect();
        let mut stopped = Vec::new();
        while stopped.len() < tolerance && !candidates.is_empty() {
            let node = candidates.swap_remove(self.kernel.rng.below(candidates.len() as u64) as usize);
            self.process_gone(node);
            stopped.push(node);
        }
        // Without a voter to spare, the verdict promises nothing beyond the present.
        if tolerance > 0 {
            self.exhaust_full_disks();
        }
        self.counts.verdicts_tested += 1;
        self.require_payment(&format!("{asked:?} said {:?}, and only {stopped:?} were stopped", verdict.explanation))
    }

    fn verdict_of(&mut self, node: NodeId) -> Result<Verdict, Violation> {
        match self.ask(node, NodeRequest::STATUS)? {
            Some(NodeReply::Status(status)) => Ok(Verdict::of(&[*status], &[])),
            other => violated!("{node:?} answers a request for its status with {other:?}"),
        }
    }
}
