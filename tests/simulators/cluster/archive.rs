//! Each machine's archive, which stands in for the index. It takes applied blocks at random moments, and its lookups
//! are late, reordered or fail. A process restarts from its snapshot.

use raftbank_consensus::NodeId;
use raftbank_ledger::Fetched;
use raftbank_node::testing::Archive;
use raftbank_node::{self as node, Lookup};
use raftbank_store::Reader;

use super::event::Event;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::{Rng, Simulation};

/// Regression seeds from before archives existed. They run without one, which keeps their schedule.
pub const SEEDS_WITHOUT_ARCHIVE: [u64; 12] =
    [6, 14, 530, 687, 758, 4_909, 5_799, 7_936, 21_744, 12_080, 27_980, 37_071];

/// Separates these choices from all others of a seed.
const SETUP: u64 = 0x6172_6368_0000_0000;

/// How the archives of one seed behave.
#[derive(Clone, Copy, Debug)]
pub struct Archiving {
    /// The mean interval between a machine's flushes.
    every_us: u64,
    /// Lookups that complete within the same turn, per mille.
    inline_per_mille: u64,
    /// Lookups that outlast an election timeout during the fault phase, per mille.
    slow_per_mille: u64,
    /// Lookups that fail during the fault phase, per mille.
    failing_per_mille: u64,
}

impl Archiving {
    /// Four seeds in five have archives. The others draw nothing for them.
    pub fn draw(seed: u64) -> Option<Self> {
        let mut rng = Rng::new(seed ^ SETUP);
        (rng.chance(800) && !SEEDS_WITHOUT_ARCHIVE.contains(&seed)).then(|| Self {
            every_us: rng.pick(&[3_000, 30_000, 30_000, 300_000]),
            inline_per_mille: rng.pick(&[0, 500, 950]),
            slow_per_mille: rng.pick(&[0, 5, 30]),
            failing_per_mille: rng.pick(&[0, 3, 20]),
        })
    }
}

impl World {
    /// Schedules the next flush of a running process.
    pub(super) fn flush_later(&mut self, node: NodeId) {
        let Some(Archiving { every_us, .. }) = self.archiving else { return };
        let epoch = self.machine(node).epoch;
        let delay_us = self.kernel.rng.range(1, 2 * every_us);
        self.later(delay_us, Event::Flush { node, epoch });
    }

    /// The archive takes some of the applied blocks. The node learns of it a little later.
    pub(super) fn flush(&mut self, node: NodeId) -> Result<(), Violation> {
        self.flush_later(node);
        let machine = &mut self.machines[node.position()];
        let Some(process) = &machine.process else { return Ok(()) };
        let (_, blocks) = process.reader.applied();
        let next = machine.archive.as_ref().map_or(0, |archive| archive.height() + 1);
        if next >= blocks {
            return Ok(());
        }
        let height = if self.kernel.rng.chance(500) { blocks - 1 } else { self.kernel.rng.range(next, blocks - 1) };
        let archive = machine.archive.take().map_or_else(|| Archive::new(&self.spec.genesis), Ok);
        match archive.and_then(|mut archive| archive.advance(&process.reader, height).map(|()| archive)) {
            Ok(archive) => machine.archive = Some(archive),
            Err(violation) => violated!("{node:?} cannot archive its blocks up to {height}: {violation}"),
        }
        let epoch = machine.epoch;
        let delay_us = self.kernel.rng.pick(&[0, 0, 500, 20_000]);
        self.kernel.line(format_args!("{node:?} archives up to block {height}"));
        self.counts.flushes += 1;
        self.later(delay_us, Event::Archived { node, epoch, height });
        Ok(())
    }

    /// Reads the archive as it is now. By the time the result arrives, more may have been evicted.
    pub(super) fn look_up(&mut self, node: NodeId, Lookup { job, ids, is_urgent }: Lookup) -> Result<(), Violation> {
        let machine = &self.machines[node.position()];
        let (Some(archiving), Some(archive)) = (self.archiving, &machine.archive) else {
            violated!("{node:?} looks up {ids:?}, and has no archive");
        };
        let epoch = machine.epoch;
        let fetched = archive.fetch(ids);
        self.kernel.line(format_args!("{node:?} looks up {:?} as of block {}", fetched.asked, fetched.as_of));
        self.count_found(node, &fetched, is_urgent);
        let rng = &mut self.kernel.rng;
        let has_faults = self.faults.is_some();
        if has_faults && rng.chance(archiving.failing_per_mille) {
            let delay_us = rng.pick(&[0, 1_000, 100_000]);
            self.later(delay_us, Event::LookupFailed { node, epoch });
        } else if has_faults && rng.chance(archiving.slow_per_mille) {
            let delay_us = rng.range(100_000, 1_500_000);
            self.counts.slow_lookups += 1;
            self.later(delay_us, Event::Fetched { node, epoch, job, fetched });
        } else if !rng.chance(archiving.inline_per_mille) {
            let delay_us = rng.range(20, if is_urgent { 3_000 } else { 10_000 });
            self.later(delay_us, Event::Fetched { node, epoch, job, fetched });
        } else if let Some(process) = self.machine_mut(node).process.as_mut() {
            process.driver.push(node::Event::Fetched { job, fetched });
        }
        Ok(())
    }

    /// A missing id would look unused, so the process exits with 7.
    pub(super) fn lookup_failed(&mut self, node: NodeId) {
        self.kernel.line(format_args!("{node:?} exits with 7: a lookup failed"));
        self.counts.failed_lookups += 1;
        self.process_gone(node);
        let delay_us = self.kernel.rng.range(1_000, 500_000);
        self.later(delay_us, Event::Start(node));
    }

    /// Counts the rows that only the archive has.
    fn count_found(&mut self, node: NodeId, fetched: &Fetched, is_urgent: bool) {
        let Some(process) = &self.machines[node.position()].process else { return };
        let state = process.node.state();
        let counts = &mut self.counts;
        counts.paused_checks += u64::from(is_urgent && process.node.is_paused());
        for (id, row) in fetched.found.iter().filter(|(id, _)| state.request(id).is_none()) {
            if is_urgent {
                counts.evicted_ids += 1;
                counts.evicted_holds += u64::from(row.hold.is_some() && state.pendings().get(id).is_none());
                counts.evicted_refunds += u64::from(row.refund.is_some() && state.returned(id).is_none());
            } else {
                counts.evicted_reads += 1;
            }
        }
    }
}
