//! Performs the node's actions: sends frames, persists batches, reads old records, mines and responds to clients.

use std::sync::Arc;
use std::time::Instant;

use raftbank_api::{NodeReply, NodeRequest};
use raftbank_consensus::NodeId;
use raftbank_ledger::Header;
use raftbank_node::driver::{Load, Ports};
use raftbank_node::{Event, GATHER_WINDOW, Lookup, Node, Notice};
use raftbank_service::watchdog::Watchdog;
use raftbank_store::{Batch, SledReader};
use raftbank_wire::link::LinkEvent;
use raftbank_wire::paths::Paths;
use raftbank_wire::server::Incoming;
use tokio::sync::{Semaphore, mpsc};

use super::clients::Clients;
use super::diagnosis::Around;
use super::disk::Disk;
use super::lookups::Lookups;
use super::miner::{self, Miner};
use super::notices::Notices;
use super::supervisor::Status;
use super::{Report, index_lag};

/// Reads of old records for peers at a time; the engine asks for one chunk for each peer.
pub const LOADS_MAX: usize = 6;
/// A frame is known in the log by so many bytes of its end, which no other has.
const FRAME_NAME_BYTES: usize = 16;

/// Everything the loop works with. Made by [`crate::server`].
pub struct Runtime {
    /// The node.
    pub node: Node,
    /// Length of a tick, in milliseconds.
    pub tick_ms: u64,
    /// The store thread.
    pub disk: Disk,
    /// What the disk holds.
    pub reader: SledReader,
    /// How many more may read old records.
    pub loads: Arc<Semaphore>,
    /// Reads of the index for the node.
    pub lookups: Lookups,
    /// Proof-of-work.
    pub miner: Miner,
    /// The turn for which the next block waits, and when to look at who has come.
    pub look: Option<(u64, Instant)>,
    /// The ways to the peers.
    pub paths: Paths,
    /// What comes over them.
    pub link_events: mpsc::Receiver<(usize, LinkEvent)>,
    /// What comes from clients.
    pub incoming: mpsc::Receiver<Incoming<NodeRequest>>,
    /// Who waits for an answer.
    pub clients: Clients,
    /// What the node has said and is not logged yet.
    pub notices: Notices,
    /// What comes from the node's own threads, and the way there.
    pub reports: mpsc::Receiver<Report>,
    /// For those threads.
    pub reporter: mpsc::Sender<Report>,
    /// What the supervisor is told.
    pub status: Status,
    /// What the loop tells the supervisor each time it has gone round.
    pub watchdog: Watchdog,
    /// What a diagnosis needs beside the node.
    pub around: Around,
    /// The origin of the monotonic clock.
    pub started: Instant,
}

impl Ports for Runtime {
    fn send(&mut self, to: NodeId, payload: Vec<u8>) {
        self.paths.send(to.0, payload);
    }

    fn send_again(&mut self, to: NodeId, payload: Vec<u8>) {
        self.paths.send_again(to.0, payload);
    }

    fn says(&mut self, to: NodeId, content: &[u8], sealed: Option<&[u8]>) {
        if let Some(sealed) = sealed.filter(|_| tracing::enabled!(tracing::Level::TRACE)) {
            let end = sealed.len().saturating_sub(FRAME_NAME_BYTES);
            tracing::trace!(
                frame = hex::encode(&sealed[end..]),
                content = hex::encode(content),
                "to {}",
                self.node.name(to)
            );
        }
    }

    fn persist(&mut self, group: Option<u64>, batch: Batch) {
        self.disk.persist(group, batch);
    }

    fn load(&mut self, load: Load) -> bool {
        let Ok(permit) = Arc::clone(&self.loads).try_acquire_owned() else { return false };
        let (reader, reporter) = (self.reader.clone(), self.reporter.clone());
        tokio::task::spawn_blocking(move || {
            let Load { peer, from, bytes_max } = load;
            // Waiting for a lagging indexer would leave the peer with nothing. The engine asks again for the rest.
            let report = match reader.ready_records(from, bytes_max) {
                Ok(records) => Report::Event(Event::Loaded { peer, from, records }),
                Err(error) => Report::ReadFailed(error),
            };
            drop(permit);
            // The loop has ended if nobody listens.
            let _ = reporter.blocking_send(report);
        });
        true
    }

    fn lookup(&mut self, lookup: Lookup) -> Option<Event> {
        self.lookups.lookup(lookup)
    }

    fn reply(&mut self, token: u64, mut reply: NodeReply, last: bool) -> bool {
        if let NodeReply::Upgrade(upgrade) = &mut reply {
            for (relay, software) in upgrade.relays.iter_mut().zip(self.paths.relay_versions()) {
                relay.software = software;
            }
        }
        if let NodeReply::Status(status) = &mut reply {
            status.findings.extend(index_lag::finding(self.reader.index().lag()));
        }
        if let NodeReply::Diagnosis(mut diagnosis) = reply {
            diagnosis.findings.extend(index_lag::finding(self.reader.index().lag()));
            diagnosis.round_trips_us = self.paths.round_trips_us();
            let Some(responder) = self.clients.take(token) else { return false };
            self.around.answer(diagnosis, self.disk.sync_figures(), responder);
            return true;
        }
        self.clients.reply(token, reply, last)
    }

    fn mine(&mut self, job: u64, header: Header) -> Option<Event> {
        if header.difficulty <= miner::INLINE_DIFFICULTY_MAX {
            return Some(Event::Mined { job, nonce: miner::search(&header, || true) });
        }
        let reporter = self.reporter.clone();
        // The loop has ended if nobody listens.
        self.miner.mine(job, header, move |nonce| {
            let _ = reporter.blocking_send(Report::Event(Event::Mined { job, nonce }));
        });
        None
    }

    fn cancel_mine(&mut self, job: u64) {
        self.miner.cancel(job);
    }

    fn gather(&mut self, turn: u64) {
        self.look = Some((turn, Instant::now() + GATHER_WINDOW));
    }

    fn notice(&mut self, notice: Notice) {
        self.notices.add(notice);
    }
}
