//! The I/O that a node performs for its engine: syncs, and reads of old records.

use raftbank_consensus::{Index, Input, NodeId, Write};

use super::world::{Event, World};
use crate::rules::Violation;
use crate::simulators::kernel::Simulation;

impl World {
    pub(super) fn sync(&mut self, node: NodeId) {
        let server = self.server_mut(node);
        let epoch = server.epoch;
        let (min, max) = server.sync_us;
        if server.disk.begin_sync() {
            let delay_us = self.kernel.rng.range(min, max);
            self.later(delay_us, Event::SyncDone { node, epoch });
        }
    }

    pub(super) fn sync_done(&mut self, node: NodeId) -> Result<(), Violation> {
        let items = self.server_mut(node).disk.end_sync();
        for item in &items {
            for write in &item.writes {
                if let Write::Splice { records, .. } = write {
                    for record in records {
                        self.checker.durable(node, record.index, record.term);
                    }
                }
            }
        }
        for item in items {
            for (to, message) in item.gated {
                self.send(node, to, message)?;
            }
            if let Some(group) = item.group {
                self.step(node, Input::Synced(group))?;
            }
        }
        self.sync(node);
        Ok(())
    }

    pub(super) fn load(&mut self, node: NodeId, peer: NodeId, from: Index, bytes_max: usize) -> Result<(), Violation> {
        let mut records = Vec::new();
        let mut bytes = 0;
        if !self.kernel.rng.chance(if self.faults.is_some() { 100 } else { 0 }) {
            let server = self.server(node);
            for record in server.disk.visible.records.iter().skip(from as usize - 1) {
                bytes += record.entry.as_ref().map_or(0, |entry| entry.len());
                if bytes > bytes_max && !records.is_empty() {
                    break;
                }
                records.push(record.clone());
            }
            self.counts.chunks_loaded += u64::from(!records.is_empty());
        }
        self.step(node, Input::Loaded { peer, from, records })
    }
}
