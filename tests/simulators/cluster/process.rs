//! Starting and ending simulated processes, and their disk writes.

use raftbank_api::{Interest, NodeQuery, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_store::{Store, StoreError};

use super::event::Event;
use super::machine::TICK_MS;
use super::world::World;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::Simulation;

impl World {
    /// Writes the queued batches and schedules the end of their fsync, unless one is in progress.
    pub(super) fn write(&mut self, node: NodeId) -> Result<(), Violation> {
        let machine = &mut self.machines[node.position()];
        let epoch = machine.epoch;
        let sync_us = machine.sync_us;
        let Some(process) = machine.process.as_mut() else { return Ok(()) };
        match process.begin_sync() {
            Ok(true) => {
                let delay_us = self.kernel.rng.range(sync_us.0, sync_us.1);
                self.later(delay_us, Event::SyncDone { node, epoch });
                Ok(())
            }
            Ok(false) => Ok(()),
            Err(error) => self.disk_failed(node, &error),
        }
    }

    pub(super) fn sync_done(&mut self, node: NodeId) -> Result<(), Violation> {
        let machine = self.machine(node);
        if machine.is_disk_hung {
            self.later(100_000, Event::SyncDone { node, epoch: machine.epoch });
            return Ok(());
        }
        let Some(process) = self.machine_mut(node).process.as_mut() else { return Ok(()) };
        if let Err(error) = process.sync(u64::MAX) {
            return self.disk_failed(node, &error);
        }
        self.write(node)?;
        self.turn_soon(node);
        Ok(())
    }

    pub(super) fn disk_failed(&mut self, node: NodeId, error: &StoreError) -> Result<(), Violation> {
        self.kernel.line(format_args!("{node:?} exits: {error}"));
        if error.exit_code() != 7 {
            violated!("{node:?} exits with {}: {error}", error.exit_code());
        }
        self.counts.sync_errors += 1;
        // Any prefix of the unsynced writes may survive.
        self.power_cut(node);
        let delay_us = self.kernel.rng.range(1_000, 500_000);
        self.later(delay_us, Event::Start(node));
        Ok(())
    }

    /// Handles a node's own exit.
    pub(super) fn ended(&mut self, node: NodeId, exit_code: u8, reason: &str) -> Result<(), Violation> {
        let machine = self.machine_mut(node);
        let Some(process) = machine.process.as_mut() else { return Ok(()) };
        let flipped = machine.tainted;
        let stopping = process.stopping;
        match exit_code {
            0 if stopping => {
                let failed =
                    process.write_all().err().or(process.store.sync().err()).or(process.store.sync_watermark().err());
                if let Some(error) = failed {
                    return self.disk_failed(node, &error);
                }
                self.counts.terminated += 1;
                self.process_gone(node);
                let delay_us = self.kernel.rng.range(1_000, 500_000);
                self.later(delay_us, Event::Start(node));
            }
            // A quorum rightly disputes the records that were forged under a leader's name.
            6 if flipped || self.traitor == Some(node) => {
                self.counts.flips_found += u64::from(flipped);
                self.process_gone(node);
                self.refuse(node);
            }
            _ => violated!("{node:?} exits with {exit_code}: {reason}"),
        }
        Ok(())
    }

    /// Removes a process. Its disk keeps the unsynced writes, as the page cache would.
    pub(super) fn process_gone(&mut self, node: NodeId) {
        self.counts.pipelines_crashed += u64::from(self.has_pipeline(node));
        let machine = self.machine_mut(node);
        let Some(process) = machine.process.take() else { return };
        machine.epoch += 1;
        if process.flipped {
            self.flipped_us = Some(self.kernel.now_us);
        }
        let machine = self.machine_mut(node);
        drop(process.host);
        machine.disk.kill();
        let waiting: Vec<usize> = process.tokens.values().map(|(client, _)| *client).collect();
        for client in waiting {
            if let Some((copy, ..)) = self.clients.get(client).and_then(|client| client.token) {
                self.later(20, Event::Broken { client, copy });
            }
        }
        for event in process.paused.into_iter().flatten() {
            if let Event::Request { client, copy, .. } = event {
                self.later(20, Event::Broken { client, copy });
            }
        }
        self.peers_lost(node);
    }

    pub(super) fn start(&mut self, node: NodeId) -> Result<(), Violation> {
        let seed = self.kernel.rng.any();
        let now_us = self.kernel.now_us;
        let machine = &mut self.machines[node.position()];
        if machine.process.is_some() || machine.gone || machine.is_disk_full {
            return Ok(());
        }
        match machine.start(&self.spec, self.relays.len(), seed, now_us) {
            Ok(()) => {}
            Err(error) if error.exit_code() == 6 && machine.rolled_back => {
                self.counts.rolled_back += 1;
                self.kernel.line(format_args!("{node:?} refuses its disk: {error}"));
                self.refuse(node);
                return Ok(());
            }
            Err(error) => violated!("{node:?} does not start: {error}"),
        }
        if machine.rolled_back {
            violated!("{node:?} starts on a disk that was rolled back");
        }
        let epoch = machine.epoch;
        self.counts.snapshot_starts += u64::from(machine.archive.is_some());
        self.kernel.line(format_args!("{node:?} starts"));
        self.flush_later(node);
        self.observer.record_start(node, now_us);
        let phase_us = self.kernel.rng.below(TICK_MS * 1_000);
        self.later(phase_us, Event::Tick { node, epoch });
        self.later(1_000_000, Event::MarkDue { node, epoch });
        self.start_links(node);
        if self.kernel.rng.chance(200) {
            self.later(
                1_000,
                Event::Request {
                    node,
                    epoch,
                    client: usize::MAX,
                    copy: 0,
                    request: NodeRequest::from(NodeQuery::Watch(Interest::Balances)),
                },
            );
        }
        self.turn(node)
    }

    /// Delivers a paused process's queued events. Missed ticks are not made up.
    pub(super) fn resume(&mut self, node: NodeId) {
        let now_us = self.kernel.now_us;
        let Some(process) = self.machine_mut(node).process.as_mut() else { return };
        let Some(waiting) = process.paused.take() else { return };
        self.kernel.line(format_args!("{node:?} resumes"));
        self.observer.record_start(node, now_us);
        for (delay_us, event) in waiting.into_iter().enumerate() {
            self.later(delay_us as u64, event);
        }
    }
}
